import type { OptionValues } from '../../jobs/options/option.ts';
import type { REQUEST_OPTIONS } from '../../jobs/options/templates.ts';
import { instantOrNull } from '../render.ts';
import { signedPost } from '../webhook-signature.ts';
import type { ProcessorTools, Result } from './processor.ts';

export async function sendByHttp(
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
