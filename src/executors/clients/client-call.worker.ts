/** Loads and calls the client that a job needs, such as Kafka's. Runs on a thread in a child process of the node. */
import { fileURLToPath } from 'node:url';
import { installCommand, isInstalled } from '../../base/process/system-packages.ts';
import { kindOf } from '../../jobs/executor-kinds/executor-kinds.ts';
import { readOptions } from '../../jobs/executor-kinds/read-options.ts';
import { outgoingTrace } from '../../jobs/runs/trace-context.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import type { ClientContext, ClientWork } from './common/client-context.ts';
import { omitIpServerNames } from './common/system-server-name.ts';

// Node hides the deprecation warnings of `node_modules`, but not of bundled libraries. They would become the run's output.
process.noDeprecation ||= true;
omitIpServerNames();

/** Resolves with the result on success. Throws `AttemptFailure` for expected failures that need no stack trace. */
export type RunClient<Options> = (options: Options, context: ClientContext) => Promise<unknown>;

interface FunctionContext extends Pick<ClientContext, 'execution' | 'signal' | 'log' | 'progress'> {}

export async function callClient({ executor, config, call }: ClientWork, context: FunctionContext): Promise<unknown> {
  const read = readOptions(executor, config);
  // The node has already validated the options.
  if (read.type === 'faults') throw new AttemptFailure('bad configuration');
  const { run } = await load(executor);
  const { execution, log, progress } = context;
  const write = (text: string): void => void process.stdout.write(text);
  const { signal } = context;
  const messageId = execution.slice(0, -`-${call.attempt}`.length);
  const headers = outgoingTrace(call);
  try {
    return await run(read.options, { call, headers, execution, messageId, log, write, progress, signal });
  } catch (error) {
    if (error instanceof AttemptFailure && error.how === 'held') throw error;
    // After an abort, the library's connection error would obscure the real cause.
    throw signal.aborted ? new AttemptFailure('stopped') : error;
  }
}

async function load(executor: string): Promise<{ readonly run: RunClient<unknown> }> {
  const file = fileURLToPath(import.meta.url);
  // Check before importing: Node caches failed lookups permanently, and an operator may install the package later.
  const missing = (kindOf(executor)?.needs ?? []).filter((name) => !isInstalled(name, file)).join(' ');
  if (missing === '')
    return (await import(`./${kindOf(executor)?.sameAs ?? executor}-client.js`)) as {
      readonly run: RunClient<unknown>;
    };
  const message = `${executor}: this node lacks the npm package ${missing}: run ${installCommand(missing, file)}`;
  throw new AttemptFailure('package missing', message);
}
