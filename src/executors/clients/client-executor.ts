/**
 * Executors that delegate the work to a message broker, container engine or cluster. Each is a built-in function in
 * `<executor>-client.ts` and runs like a user function: on a thread of a separate process, with a timeout and live
 * output. Client libraries therefore cannot harm the node, and are loaded only when a job needs them.
 */
import { fileURLToPath } from 'node:url';
import { readOptions } from '../../jobs/executor-kinds/read-options.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import type { AttemptSpec } from '../executor.ts';
import { callContextOf, FunctionExecutor } from '../functions/function-executor.ts';
import type { FunctionCall } from '../hosts/host-protocol.ts';
import type { UserWorkOptions } from '../hosts/system-run-host.ts';
import type { ClientWork } from './common/client-context.ts';

/** All clients share one executor and its process. */
export function createClientExecutor(options: Omit<UserWorkOptions, 'inheritEnvironment'>): FunctionExecutor {
  return new FunctionExecutor({
    ...options,
    // The libraries read addresses, certificates and credentials from the environment.
    inheritEnvironment: true,
    name: 'client host',
    directory: fileURLToPath(new URL('.', import.meta.url)),
    callOf,
    threadBytes: THREAD_BYTES,
  });
}

/** The Kubernetes library uses 60 MB per thread. */
const THREAD_BYTES = 64 * 1024 * 1024;

function callOf(spec: AttemptSpec): FunctionCall | string {
  const { executor, config } = spec;
  const read = readOptions(executor, config);
  if (read.type === 'faults') return formatOptionErrors(executor, read.faults, spec.masked);
  const { timeout = null } = read.options as { readonly timeout?: number | null };
  const context = callContextOf(spec);
  const work: ClientWork = { executor, config, call: context };
  return {
    ...context,
    module: 'client-call.worker.js',
    exportName: 'callClient',
    input: JSON.stringify(work),
    timeoutMs: timeout,
    memoryBytesMax: null,
  };
}
