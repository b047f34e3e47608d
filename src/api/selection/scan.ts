/** The handlers' side of a scan: reads the selector from a request, runs one step, and writes its progress. */

import { MINUTE_MS } from '../../base/time-units.ts';
import { endOfDay, type WallClock } from '../../jobs/schedule/time/instant.ts';
import type { FAILURE_FILTERS } from '../failures/definitions.ts';
import type { JsonOut } from '../json.ts';
import { unknownJob } from '../problem.ts';
import { invalidField, readFields, readMetadata, readPeriod } from '../query.ts';
import { type ApiContext, type ApiRequest, jobWallClock, type Query } from '../request.ts';
import { writeScanCursor } from '../runs/scan-cursor.ts';
import { ACTIVE_PHASES, type RunSelector, SELECTOR_PARAMS } from '../runs/selector.ts';
import { visibilityFor } from '../runs/visibility.ts';
import type { Indexed } from '../state/stored-state.ts';
import { type LIST_FILTERS, SCAN_PARAMS } from './definitions.ts';
import type { ScanProgress, ScanQuery } from './scan-step.ts';

export type Selection = Pick<ScanQuery, 'selector' | 'visible' | 'cursor' | 'timeoutMs' | 'allowsUnknownJob'> &
  WallClock;

export const STEP_MS = 250;

/** Passes the matching runs of one bounded step to `visit`, within the token's scope. */
export async function scanRuns({ backend }: ApiContext, query: ScanQuery): Promise<ScanProgress & Indexed> {
  let progress = await backend.selection.scan(query);
  if (progress?.unknownJob !== undefined) {
    // Another server may just have created the job. Without a leader, the local result stands.
    await backend.catchUp().catch(() => {});
    progress = await backend.selection.scan(query);
  }
  if (progress === undefined) throw unknownJob(query.selector.job ?? '');
  return progress;
}

/** Refuses whatever would silently select other runs than intended. */
export async function readSelection(context: ApiContext, request: ApiRequest): Promise<Selection> {
  const { query } = request;
  for (const [field, value] of Object.entries(query)) {
    const isLabel = /^metadata\[.+\]$/s.test(field);
    if (!isLabel && !Object.hasOwn(SELECTOR_PARAMS, field)) continue;
    if (value === '' || JSON.stringify(value) === '{}')
      throw invalidField(field, '', 'a value, or omit the field', 'is empty');
  }
  const { cursor = null, timeout: timeoutMs = STEP_MS, job } = readFields(SCAN_PARAMS, query);
  const { zone, nowMs } = await jobWallClock(context, job);
  const clock = { zone, nowMs: cursor?.start?.nowMs ?? Math.floor(nowMs) };
  return {
    selector: readSelector(query, clock),
    visible: visibilityFor(request),
    cursor,
    timeoutMs,
    // An application may look at its queue before the first enqueue creates it.
    allowsUnknownJob: true,
    ...clock,
  };
}

type Filters = typeof SELECTOR_PARAMS & typeof LIST_FILTERS & typeof FAILURE_FILTERS;

/** `filters` are the parameters that the route has. It ignores the others. */
export function readSelector(query: Query, clock: WallClock, filters: Partial<Filters> = SELECTOR_PARAMS): RunSelector {
  const { since, until, due_since, due_until, phase, state, q, ...fields } = readFields(filters as Filters, query);
  const labels = filters.metadata ? readMetadata(query) : {};
  return {
    ...fields,
    jobText: q,
    labels: Object.keys(labels).length === 0 ? undefined : labels,
    states: state,
    ...phase,
    ...readPeriod(query, clock, [since, until]),
    due: (due_since ?? due_until) && readPeriod(query, clock, [due_since, due_until], 'due_'),
  };
}

/** Nothing is created in the future, so the caller probably means the due time. A minute allows for clock skew. */
export function periodWarnings({
  selector,
  nowMs,
  zone,
}: Pick<Selection, 'selector' | 'nowMs' | 'zone'>): readonly string[] {
  if (selector.phases?.every((phase) => phase !== 'cancelled' && !ACTIVE_PHASES.includes(phase))) return [];
  return (['since', 'until'] as const)
    .filter((field) => (selector[`${field}Ms`] ?? 0) > nowMs + MINUTE_MS)
    .filter((field) => field === 'since' || selector.untilMs !== endOfDay(nowMs, zone))
    .map(
      (field) =>
        `${field} is in the future, but refers to when a run was created or finished: to select by due time, use --due-${field} (due_${field} in the API)`,
    );
}

/** Returns the `STEP_FIELDS` of a response. */
export function writeProgress(progress: ScanProgress): Readonly<Record<string, JsonOut | undefined>> {
  return {
    scanned: progress.scanned,
    total: progress.total,
    skipped_payloads: progress.skippedPayloads || undefined,
    partial_outputs: progress.partialOutputs || undefined,
    unknown_job: progress.unknownJob,
    next: progress.next && writeScanCursor(progress.next),
  };
}
