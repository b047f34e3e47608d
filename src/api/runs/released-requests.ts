/**
 * The oldest stored responses belong to requests that were hashed, and lists of runs that were split, with their payloads as
 * executor options. They last as long as their runs, so a request whose ID seems to be reused is compared in that form too.
 */
import { takesJson } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Job } from '../../jobs/job.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { optionsOfRun } from '../../jobs/runs/payload-options.ts';
import type { WithOverrides } from '../../jobs/runs/stored-names.ts';
import { withEscapedPayload } from '../../jobs/secrets/payload-references.ts';

/** Returns the text that was hashed for a single run. `terms` are its enqueue options as they were written. */
export function releasedBody(job: Job, change: RunOverrides, scheduledAtMs?: number, options: object = {}): string {
  const overrides = Object.keys(change).length === 0 ? undefined : asOptions(job, change);
  const parts = [overrides, scheduledAtMs, ...(Object.keys(options).length === 0 ? [] : [options])];
  return parts.every((part) => part === undefined) ? '' : JSON.stringify(parts);
}

/** Returns the text that was measured for a run or the follow-up of a list. */
export function releasedItem(job: Job, item: WithOverrides): string {
  const { change: overrides } = item;
  if (overrides === undefined) return JSON.stringify(item);
  const options = asOptions(job, withEscapedPayload(job.executor, overrides));
  return JSON.stringify({ ...item, change: { ...options, supplied: suppliedOf(job, overrides) } });
}

function asOptions(job: Job, overrides: RunOverrides): object {
  const { tags, node, targets } = overrides;
  const executorConfig = optionsOfRun(job, overrides);
  const options = Object.keys(executorConfig).length > 0 && { executor: job.executor, executorConfig };
  return { ...options, tags, node, targets };
}

function suppliedOf({ executor }: Job, { payload, inputValues: inputs }: RunOverrides): object | undefined {
  if (takesJson(executor)) return inputs && { inputs, ...(payload === undefined && { isJobInput: true }) };
  if (payload?.startsWith('"') !== true) return undefined;
  try {
    const inner: unknown = JSON.parse(JSON.parse(payload));
    return inner === null || typeof inner === 'string' ? undefined : { isText: true };
  } catch {
    return undefined;
  }
}
