/** Helpers that create executors and run tasks on them. An `Ending` is the result of one attempt. */
import { fileURLToPath } from 'node:url';
import { silentLog } from '../../src/base/telemetry.ts';
import { createClientExecutor } from '../../src/executors/clients/client-executor.ts';
import type { AttemptSpec, Ending, Executor } from '../../src/executors/executor.ts';
import type { FunctionExecutorOptions } from '../../src/executors/functions/function-executor.ts';
import { FunctionExecutor } from '../../src/executors/functions/function-executor.ts';
import { type LauncherName, ShellExecutor } from '../../src/executors/shell/shell-executor.ts';
import type { Json } from '../../src/jobs/job.ts';

let executions = 0;

export function taskOf(config: Readonly<Record<string, Json>>, overrides: Partial<AttemptSpec> = {}): AttemptSpec {
  executions += 1;
  return {
    execution: `0-1-s${executions}-0-1`,
    run: `0-1-s${executions}`,
    job: 'job',
    attempt: 1,
    fence: 7,
    scheduledAtMs: null,
    executor: 'shell',
    config,
    graceMs: 10_000,
    outputBytesMax: 256_000,
    ...overrides,
  };
}

/** Starts a task and waits until it ends. */
export function run(executor: Executor, task: AttemptSpec): Promise<Ending> {
  return new Promise((resolve) => executor.start(task, resolve));
}

export function textOf(result: Ending): string {
  return Buffer.from(result.output).toString('utf8');
}

export function newShell(
  overrides: {
    readonly niceness?: number;
    readonly path?: string;
    readonly inherit?: boolean;
    readonly launcher?: LauncherName;
  } = {},
): ShellExecutor {
  return new ShellExecutor({
    environment: { ...process.env, PATH: overrides.path ?? process.env['PATH'], CARILLON_SECRET: 'hidden' },
    inheritEnvironment: overrides.inherit ?? false,
    ...(overrides.launcher === undefined ? {} : { launcher: overrides.launcher }),
    ...(overrides.niceness === undefined ? {} : { niceness: overrides.niceness }),
    log: silentLog,
  });
}

/** A generous timeout for tests of other limits: a busy CPU can take half a minute to fill a heap. */
export const LONG_TIMEOUT = '3m';

/** Modules of function jobs, compiled beside the tests. */
export const fixtures = fileURLToPath(new URL('./fixtures', import.meta.url));

export function newFunctions(overrides: Partial<FunctionExecutorOptions> = {}): FunctionExecutor {
  return new FunctionExecutor({
    directory: fixtures,
    environment: process.env,
    inheritEnvironment: false,
    threadsMax: 4,
    log: silentLog,
    ...overrides,
  });
}

export function callOf(exportName: string, config: Readonly<Record<string, Json>> = {}): AttemptSpec {
  return taskOf({ module: 'sample.js', export: exportName, ...config }, { executor: 'function', graceMs: 200 });
}

/** The executor for brokers and other built-in clients. Its environment has none of this machine's credentials. */
export function newClients(environment: Readonly<Record<string, string>> = {}): FunctionExecutor {
  return createClientExecutor({ environment: { PATH: process.env['PATH'], ...environment }, log: silentLog });
}
