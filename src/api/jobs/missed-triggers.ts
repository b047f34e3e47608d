/** Describes the work other than scheduled times that a job missed while it did not exist. A stream keeps its messages. */
import type { Job } from '../../jobs/job.ts';
import { shellQuote } from '../../jobs/options/split-words.ts';
import type { Period } from '../../jobs/runs/backfill-rules.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import type { ApiContext } from '../request.ts';

/** Returns clauses that follow a description of the period. `isElsewhere`: the period belongs to another cluster. */
export async function missedTriggers(
  context: ApiContext,
  job: Job,
  period: Period,
  isElsewhere: boolean,
): Promise<readonly string[]> {
  const { isScheduled, parents, webhookSecret, subjects } = triggersOf(job);
  const schedules = (await context.backend.queueSchedules.of(job.name))?.total ?? 0;
  const here = isElsewhere ? ' in this cluster' : '';
  return [
    // A scheduled job only waits for its parents. In another cluster, the parents did not run here either.
    ...(isScheduled || isElsewhere || parents.length === 0 ? [] : await missedParents(context, job, period)),
    ...(schedules > 0 ? [`its queue schedules enqueued no runs${here}: enqueue those that you still need`] : []),
    ...(webhookSecret !== '' ? [`its webhook was refused${here}: have the sender deliver those events again`] : []),
    ...(subjects.length > 0 ? [`its NATS messages started no runs${here}: have their publishers send them again`] : []),
  ];
}

async function missedParents({ backend }: ApiContext, job: Job, { fromMs, toMs }: Period): Promise<readonly string[]> {
  const { parents, ends } = triggersOf(job);
  const active: string[] = [];
  for (const [index, name] of parents.entries()) {
    const parent = (await backend.jobs.get(name))?.job;
    const lastMs = Math.max(parent?.lastSuccessMs ?? 0, parent?.lastErrorMs ?? 0);
    // Misses leave no such time.
    if (lastMs >= fromMs || ends[index] === 'missed' || ends[index] === 'always') active.push(name);
  }
  if (active.length === 0) return [];
  const parent = active.length === 1 ? shellQuote(active.join()) : 'PARENT';
  const list = `carillon run list --job ${parent} --since ${writeInstant(fromMs)} --until ${writeInstant(toMs)}`;
  return [
    `any runs of ${active.join(', ')} did not trigger it; to list them: ${list}; to run the job once: carillon job run ${shellQuote(job.name)}`,
  ];
}
