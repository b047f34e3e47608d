/** Validates the module that `carillon-worker` runs. */

import type { RunAttributes } from '../../jobs/runs/run-attributes.ts';
import { checkOptions } from '../check-options.ts';
import { type Address, withDefaults } from '../client-options.ts';
import type { ConnectOptions } from '../connect-options.ts';
import { type HandledRun, type Middleware, wrapHandler } from '../middleware.ts';
import type { Handler } from '../work/handler.ts';
import { type PoolQueues, poolOf, type QueueHandler } from '../work/pool.ts';
import { durationMs, type WorkOptions } from '../worker.ts';

type Credentials = Pick<ConnectOptions, 'token' | 'cluster' | 'natsCreds'>;
type Capacity = Pick<WorkOptions, 'slots' | 'tags' | 'name'>;

/** The default export of a module for `carillon-worker`. */
export interface WorkerDefinition extends Credentials, Capacity {
  readonly queues: readonly QueueHandler[];
  /** As for `connect`. */
  readonly url?: Address | undefined;
  readonly middleware?: readonly Middleware[];
  /** Kills a process whose event loop has been blocked for this long. Default: never. */
  readonly stallTimeout?: string | number | undefined;
  /** Whether to print every exception of a handler to standard error. Default: true. */
  readonly logErrors?: boolean | undefined;
  /** Called before a process is recycled or shut down, such as to flush telemetry. It has 5 s. */
  readonly onExit?: () => unknown;
}

/** The default export of the module of `--on-crash`. The supervisor calls it, so it must not block. */
export type CrashHook = (error: CrashError, run: CrashedRun) => unknown;

export interface CrashError extends Error {
  /** `process-killed` if the supervisor killed the process, such as after a timeout. */
  readonly code: 'process-killed' | 'process-crashed';
}

type CrashedRun = Required<
  Pick<HandledRun, 'run' | 'job' | 'execution' | 'attempt' | 'headers' | 'payload' | 'isLastAttempt'>
> &
  RunAttributes;

/** The part of a definition that the supervisor needs, as plain data. */
export interface WorkerSettings {
  readonly connection: Credentials & { readonly url: string };
  readonly queues: PoolQueues;
  readonly capacity: Capacity;
  readonly stallMs: number | undefined;
}

export interface LoadedWorker {
  readonly settings: WorkerSettings;
  readonly work: Handler;
  readonly logErrors: boolean;
  readonly onExit: WorkerDefinition['onExit'];
}

const OPTIONS: readonly (keyof WorkerDefinition)[] = [
  'queues',
  'slots',
  'tags',
  'name',
  'middleware',
  'stallTimeout',
  'logErrors',
  'onExit',
  'url',
  'token',
  'cluster',
  'natsCreds',
];

/** Throws a `TypeError` if the definition is invalid. */
export function readDefinition(module: {
  readonly default?: WorkerDefinition & { readonly default?: WorkerDefinition };
}): LoadedWorker {
  // TypeScript that is compiled to CommonJS has its default export one level down.
  const definition = module.default?.default ?? module.default;
  if (definition?.queues === undefined)
    throw new TypeError('the module must have a default export such as { queues: [{ queue, handler }] }');
  checkOptions('the default export', definition, OPTIONS, 'worker');
  const {
    queues: list,
    url,
    token,
    cluster,
    natsCreds,
    middleware = [],
    stallTimeout,
    logErrors = true,
    onExit,
    ...capacity
  } = definition;
  const { slots = 1 } = capacity;
  if (!Number.isInteger(slots) || slots < 1) throw new TypeError('slots must be a positive whole number');
  const { queues, work } = poolOf(list);
  // The defaults are resolved here, since the module may have loaded environment variables from a file.
  const connection = { ...withDefaults(url, token), cluster, natsCreds };
  const settings = { connection, queues, capacity, stallMs: durationMs('stallTimeout', stallTimeout) };
  return { settings, work: wrapHandler(middleware, work), logErrors, onExit };
}
