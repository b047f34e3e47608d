/** Runs `function` jobs on threads of the function host, a child process of the node. */

import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { definedFields } from '../../base/defined-fields.ts';
import { CONNECT_ATTEMPT_MS, trustedFile } from '../../base/net/system-outgoing.ts';
import { jobUsers } from '../../base/process/system-job-users.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { attemptInputBytesMax, readFunctionOptions } from '../../jobs/options/function-options.ts';
import type { AttemptSpec } from '../executor.ts';
import type { CallContext, FunctionCall } from '../hosts/host-protocol.ts';
import { environmentForChildren } from '../hosts/system-environment.ts';
import { RunHost, type UserWorkOptions } from '../hosts/system-run-host.ts';
import { contextOf } from '../run-context.ts';

export interface FunctionExecutorOptions extends UserWorkOptions {
  /** Name for log messages. Default: `function host`. */
  readonly name?: string;
  /** Converts a spec to a call, or returns an error message. Default: read the options of a `function` job. */
  readonly callOf?: (spec: AttemptSpec) => FunctionCall | string;
  /** The directory that contains the modules. If empty, every call fails with an explanation. */
  readonly directory: string;
  /** Maximum concurrent calls. Default: 16 per core, like slots, capped by the host's memory limit. */
  readonly threadsMax?: number;
  /** Memory limit of a call without `mem_limit`. Default 256 MiB. */
  readonly callBytesMax?: number;
  /** Memory limit of the host process. Default 768 MiB, or more if its threads need it. */
  readonly residentBytesMax?: number;
  /** Baseline memory per thread. Default: negligible. */
  readonly threadBytes?: number;
}

const THREADS_PER_CORE = 16;
/** An idle thread uses 8 MB. */
const THREAD_BYTES = 12 * 1024 * 1024;
const CALL_BYTES_MAX = 256 * 1024 * 1024;
const RESIDENT_BYTES_MAX = 768 * 1024 * 1024;
/** The host enforces its own memory limit. The node kills the host only at this multiple of the limit. */
const REPLACE_FACTOR = 1.5;

export class FunctionExecutor extends RunHost<FunctionCall> {
  constructor(options: FunctionExecutorOptions) {
    const directory = options.directory === '' ? '' : resolve(options.directory);
    const { residentBytesMax: givenBytesMax, threadBytes = 0 } = options;
    const threadsMax =
      options.threadsMax ??
      Math.min(
        THREADS_PER_CORE * availableParallelism(),
        Math.floor((givenBytesMax ?? RESIDENT_BYTES_MAX) / THREAD_BYTES),
      );
    const residentBytesMax = givenBytesMax ?? Math.max(RESIDENT_BYTES_MAX, threadsMax * threadBytes);
    const user = jobUsers()?.jobUser ?? null;
    super({
      name: options.name ?? 'function host',
      entry: new URL('./function-host.worker.js', import.meta.url),
      args: [
        options.niceness ?? 0,
        directory,
        threadsMax,
        options.callBytesMax ?? CALL_BYTES_MAX,
        residentBytesMax,
        JSON.stringify(user),
      ],
      isUnprivileged: user !== null,
      // No heap size flag here: it would override each thread's own limit.
      execArgv: [`--network-family-autoselection-attempt-timeout=${CONNECT_ATTEMPT_MS}`],
      environment: {
        NODE_EXTRA_CA_CERTS: trustedFile(options.environment),
        ...environmentForChildren(options.environment, options.inheritEnvironment),
      },
      residentBytesMax: REPLACE_FACTOR * residentBytesMax,
      workOf: (spec) => {
        const call = (options.callOf ?? functionCallOf)(spec);
        if (typeof call === 'string' || directory !== '') return call;
        return 'function: this node has no functions directory: start it with --functions-dir';
      },
      log: options.log,
    });
  }
}

/** Returns an error message if the job's options are invalid. */
export function functionCallOf(spec: AttemptSpec): FunctionCall | string {
  const read = readFunctionOptions(spec.config, attemptInputBytesMax(spec));
  if (read.type === 'faults') return formatOptionErrors('function', read.faults, spec.masked);
  return { ...callContextOf(spec), ...read.options, input: spec.input ?? read.options.input };
}

export function callContextOf(spec: AttemptSpec): CallContext {
  const { execution, run, job, attempt, fence, scheduledAtMs, graceMs, outputBytesMax } = spec;
  const { isTriedAgain, masked, begunAtMs, livesElsewhere } = spec;
  return {
    ...{ execution, run, job, attempt, fence, scheduledAtMs, graceMs, outputBytesMax },
    ...definedFields({ isTriedAgain, masked, begunAtMs, livesElsewhere }),
    ...contextOf(spec),
  };
}
