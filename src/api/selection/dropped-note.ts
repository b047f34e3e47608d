/** Tells the caller of a list, count or search over a period that retention has dropped runs of that period. */

import { DAY_MS } from '../../base/time-units.ts';
import { RUN_STATE_NAMES, type RunEnd } from '../../jobs/run.ts';
import { droppedRunsText } from '../../jobs/runs/search-progress.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { STATISTICS_DAYS } from '../../jobs/statistics.ts';
import type { ApiContext } from '../request.ts';
import { FINISHED_PHASES, type RunSelector } from '../runs/selector.ts';
import type { DroppedRuns } from '../statistics/schemas.ts';

export interface DroppedNote {
  /** For the response's body. */
  readonly fields: { readonly dropped_runs?: DroppedRuns };
  readonly warnings: readonly string[];
}

const NO_NOTE: DroppedNote = { fields: {}, warnings: [] };

/** Call it after reading the runs, so that it includes those dropped meanwhile. A request with a cursor gets no note. */
export async function droppedNote(
  { backend, clock }: ApiContext,
  { job, jobText = '', labels = {}, states, phases, sinceMs, untilMs }: RunSelector,
  cursor: object | null = null,
): Promise<DroppedNote> {
  const ends = (states ?? RUN_STATE_NAMES).filter((state): state is RunEnd =>
    FINISHED_PHASES.some((phase) => phase === state && phases?.includes(phase) !== false),
  );
  if (cursor || (sinceMs ?? untilMs) === undefined || ends.length === 0) return NO_NOTE;
  const dropped = await backend.statistics.dropped({
    ...{ job: job ?? null, metadata: labels, text: jobText, ends },
    ...{ sinceMs: sinceMs ?? 0, untilMs: untilMs ?? Number.POSITIVE_INFINITY },
  });
  if (dropped === undefined) return NO_NOTE;
  const [first = '', second] = dropped.jobs;
  const [command, route] = second === undefined ? [` ${first}`, `jobs/${first}/stats`] : ['', 'stats/jobs'];
  const period = statisticsPeriod(sinceMs, untilMs, clock.now());
  const flags = period.map(([name, date]) => ` --${name} ${date}`).join('');
  const query = period.map((field) => field.join('=')).join('&');
  const advice = `: carillon job stats${command}${flags} (GET /v1/${route}?${query}) counts all runs by day`;
  const summary = { job: first, has_more_jobs: second !== undefined, is_certain: dropped.is_certain };
  return { fields: { dropped_runs: summary }, warnings: [droppedRunsText(dropped) + advice] };
}

/** The period as UTC dates. It always has a start, since statistics would otherwise cover only 30 days. */
function statisticsPeriod(
  sinceMs: number | undefined,
  untilMs: number | undefined,
  nowMs: number,
): readonly (readonly [string, string])[] {
  const dateOf = (atMs: number): string => writeInstant(Math.max(0, Math.min(atMs, nowMs))).slice(0, 10);
  const since = [
    'since',
    dateOf(sinceMs ?? Math.min(untilMs ?? nowMs, nowMs) - (STATISTICS_DAYS - 1) * DAY_MS),
  ] as const;
  return untilMs === undefined ? [since] : [since, ['until', dateOf(untilMs)]];
}
