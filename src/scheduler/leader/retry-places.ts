/** Locates the scheduled times of retried runs in their job's history, since `apply` evaluates no schedule. */

import { parseRunId } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import { jobNamed } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import type { RetryPlaces } from '../state/model/command.ts';
import type { Intent } from '../state/model/intent.ts';
import { findRun } from '../state/model/run-lookup.ts';
import { findWorkflow } from '../state/model/workflow-views.ts';
import { backfillPositionOf, fireFinder } from './planning/chain.ts';
import type { Schedules } from './planning/schedules.ts';

type Retry = Extract<Intent, { type: 'settle-failures' | 'act-on-runs' | 'retry-workflow' }>;

export function retryPlaces(schedules: Schedules, state: State, intent: Retry): RetryPlaces {
  const [name, times] = retriedTimes(state, intent);
  const job = times.length === 0 ? undefined : jobNamed(state, name);
  if (job === undefined) return {};
  const fireAt = fireFinder(state, job.uid);
  const newestFirst = times.toSorted((left, right) => right - left);
  const places = newestFirst.flatMap((atMs) => {
    const place = backfillPositionOf(schedules, state, job, atMs, fireAt);
    return place === undefined ? [] : [[atMs, place] as const];
  });
  return places.length === 0 ? {} : { places: Object.fromEntries(places) };
}

function retriedTimes(state: State, intent: Retry): readonly [job: string, times: readonly number[]] {
  if (intent.type === 'retry-workflow') {
    const row = findWorkflow(state, intent.workflow);
    return row === undefined ? ['', []] : [row.job, [row.logicalMs]];
  }
  const ids = intent.action === 'retry' || intent.action === 'replay' ? intent.runs : [];
  const timed = ids.filter((id) => [CAUSE.schedule, CAUSE.backfill].some((cause) => cause === parseRunId(id)?.cause));
  return [intent.name, timed.flatMap((id) => findRun(state, id)?.scheduledAtMs ?? [])];
}
