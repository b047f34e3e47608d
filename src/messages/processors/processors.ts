/** The built-in output processors, which send a finished attempt's output to a log, file or service. */

import type { OptionValues } from '../../jobs/options/option.ts';
import { isProcessor, PROCESSORS, type ProcessorName, readProcessor } from '../../jobs/options/processor-kinds.ts';
import type { REQUEST_OPTIONS } from '../../jobs/options/templates.ts';
import { instantOrNull } from '../render.ts';
import { signedPost } from '../webhook-signature.ts';
import type { Processor, ProcessorTools, Result } from './processor.ts';
import { writeFiles } from './system-files.ts';
import { sendToFluent } from './system-fluent.ts';
import { writeSyslog } from './system-syslog.ts';

type OptionsOf<Name extends ProcessorName> = OptionValues<(typeof PROCESSORS)[Name]['options']>;

type OpenProcessor = (result: Result, tools: ProcessorTools, signal: AbortSignal) => Promise<void>;

const IMPLEMENTATIONS: { readonly [Name in ProcessorName]: Processor<OptionsOf<Name>> } = {
  log: async (_options, { execution, output }, { log }) => {
    const { id, job, node, run, outcome } = execution;
    log.info(`output of ${job.name}`, { job: job.name, run, execution: id, node, outcome, output });
  },
  syslog: writeSyslog,
  files: writeFiles,
  fluent: sendToFluent,
  http: sendByHttp,
};

/** Returns null for an unknown or misconfigured processor, which caused a warning when the job was saved. */
export function openProcessor(name: string, given: Readonly<Record<string, string>>): OpenProcessor | null {
  if (!isProcessor(name)) return null;
  const read = readProcessor(name, PROCESSORS[name], given);
  if (read.type === 'faults') return null;
  // Safe cast: the options and the implementation were looked up by the same name.
  const process = IMPLEMENTATIONS[name] as Processor<unknown>;
  return (...rest) => process(read.options, ...rest);
}

async function sendByHttp(
  options: OptionValues<typeof REQUEST_OPTIONS>,
  result: Result,
  { post, now, secret }: ProcessorTools,
  signal: AbortSignal,
): Promise<void> {
  const { execution, variables } = result;
  const signed = { id: execution.id, atMs: now(), secret };
  await post(
    signedPost(options, variables, () => JSON.stringify(writeResult(result)), signed),
    signal,
  );
}

/** Field names match the API's responses. */
function writeResult({ execution, output }: Result) {
  const { id, job, run, attempt, node, outcome, exitCode, scheduledAtMs, startedMs, finishedMs } = execution;
  return {
    id,
    job_name: job.name,
    metadata: job.labels,
    run,
    attempt,
    node_name: node,
    success: outcome === 'succeeded',
    outcome,
    exit_code: exitCode,
    scheduled_at: instantOrNull(scheduledAtMs),
    started_at: instantOrNull(startedMs),
    finished_at: instantOrNull(finishedMs),
    output,
  };
}
