/**
 * Lists runs across jobs: active runs, then finished ones, each newest first. Finished runs come from the index by
 * finish time or, for a single job, from that job's own list, which has the same order.
 */

import { pause } from '../../base/system-clock.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { isFinished, RUN_PHASES, type RunPhase, type RunState } from '../../jobs/run.ts';
import { decisiveAttempt } from '../../jobs/runs/describe-outcome.ts';
import { padded } from '../../scheduler/state/model/key-parts.ts';
import { attemptViewsOf } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { isSealed, parseHistoryEntry } from '../../scheduler/state/model/run-history.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import { entriesOf, LAST } from '../../scheduler/state/model/sorted-index.ts';
import type { ListedRun } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, hasText, type JobScope, type JobScopeFields } from '../state/job-filters.ts';
import { selectPage } from '../state/page.ts';
import { ActiveRuns } from './active-runs.ts';
import { type DelayedKind, delayedRuns, delayedRunsWithKey, type FoundRunId } from './delayed-runs.ts';
import { finishedRuns, finishedRunsExcept, nextTryMs } from './job-runs.ts';
import { pageBudget, type RunWithResult } from './page-budget.ts';
import { withRepair } from './repair-view.ts';
import { ACTIVITY_LISTS, RUN_LISTS, type RunCursor } from './run-cursor.ts';
import { matchesRun, type Visibility } from './run-fields.ts';
import type { OmittedRuns } from './schemas.ts';
import { type RunSelector, selectsBeyond } from './selector.ts';

export interface RunFilter extends JobScope {
  readonly selector: RunSelector;
  readonly visible: Visibility;
  /** Return only the newest run of each job. */
  readonly isByJob?: boolean;
  /** For `view=activity`: backlogs and delayed runs come last. */
  readonly isActivity?: boolean;
  readonly limit: number;
  /** The caller will load whole payloads, so their size also ends a page. */
  readonly loadsPayloads?: boolean;
  readonly cursor: RunCursor | null;
}

export interface RunsPage {
  readonly items: readonly ListedRun[];
  readonly next: RunCursor | null;
  /** For a list without paging: there may be more runs. */
  readonly isCut?: boolean;
  readonly omitted?: OmittedRuns | undefined;
}

interface Found extends FoundRunId {
  /** The state from the index of finished runs, which saves reading runs that do not match. */
  readonly state?: RunState;
}

/** Rows scanned per page. A page that hits this limit is short, but has a cursor. */
const ROWS_MAX = 20_000;
const ROWS_PER_SCAN = 1_000;
const ROWS_PER_TURN = 200;

/** Also returns the number of rows read. Undefined if the filter names an unknown job. */
export async function listRuns(
  reader: DiskReader,
  filter: RunFilter,
): Promise<(RunsPage & { readonly rows: number }) | undefined> {
  const { selector, visible, cursor, limit, isActivity = false } = filter;
  const { job, phases = RUN_PHASES, sinceMs = null, untilMs = null, key, node } = selector;
  const states = statesToList(filter);
  const uid = job === undefined ? null : reader.get(keys.name(job))?.uid;
  if (uid === undefined) return undefined;
  const items: ListedRun[] = [];
  // The lists are not read atomically, so a run can move to a later one meanwhile.
  const listed = new Set<string>();
  const isOfWantedJob = jobMatcher(reader, jobFilterOf(filter));
  const isStartedOnly = node !== undefined || !states.includes('pending');
  const skipsLanes = isActivity && !phases.includes('waiting');
  const delayedKinds = isActivity ? delayedKindsOf(phases) : undefined;
  const active = new ActiveRuns(reader, { uid, isStartedOnly, skipsLanes, key, isOfWantedJob });
  const fills = pageBudget(true);
  let [rows, pausedAt, isFull] = [0, 0, false];
  const trySkip = (count: number): boolean => {
    if (rows + count >= ROWS_MAX) return false;
    rows += count;
    return true;
  };
  const order = isActivity ? ACTIVITY_LISTS : RUN_LISTS;
  for (const list of order.slice(cursor === null ? 0 : order.indexOf(cursor.list))) {
    if (list !== 'ended' && untilMs !== null && !isActivity) continue;
    if (!states.some((state) => listOf(state) === (list === 'backlog' ? 'open' : list))) continue;
    const after = cursor?.list === list ? cursor : null;
    const runs = runsFrom(reader, active, { sinceMs, untilMs, states, key, delayedKinds, list, uid, after, trySkip });
    for await (const { place, state, skipped = 0, isPassed } of runs) {
      rows += 1 + skipped;
      if (isPassed !== true && isWanted(state, states) && isOfWantedJob(place.run)) {
        const row = findRun(reader, place.run);
        const found = row && matchesRun(reader, row, selector, visible) ? listedUnlessDeleted(reader, row) : undefined;
        // Testing the node has read the run's attempts.
        rows += found?.rows ?? (row && node !== undefined ? 2 + row.targets * row.attempts : 1);
        if (found !== undefined && !listed.has(place.run)) {
          listed.add(place.run);
          items.push(await withNextTry(reader, found));
          isFull = filter.loadsPayloads === true && fills(found.item);
        }
      }
      if (items.length === limit || rows >= ROWS_MAX || isFull) return { items, next: place, rows };
      if (rows - pausedAt < ROWS_PER_TURN) continue;
      pausedAt = rows;
      await pause();
    }
  }
  return { items, next: null, rows };
}

/** A list with no other fields omits delayed runs, which may be very many. */
export const BROAD_FIELDS = ['job', 'jobText', 'labels', 'states', 'sinceMs', 'periodOf'] as const;

function statesToList({ selector, isActivity }: RunFilter): readonly RunState[] {
  const { states, phases = RUN_PHASES } = selector;
  const hasDelayed = isActivity || selectsBeyond(selector, ...BROAD_FIELDS, 'untilMs', 'node');
  return states ?? phases.flatMap(statesOf).filter((state) => hasDelayed || state !== 'delayed');
}

/** The inverse of `stateOf`. */
function statesOf(phase: RunPhase): readonly RunState[] {
  if (phase === 'waiting') return ['delayed', 'pending', 'running'];
  return phase === 'retrying' ? ['pending', 'running'] : [phase];
}

function listOf(state: RunState): RunCursor['list'] {
  if (state === 'delayed') return state;
  return isFinished(state) ? 'ended' : 'open';
}

interface Wanted {
  readonly sinceMs: number | null;
  readonly untilMs: number | null;
  /** Null matches any state. */
  readonly states: readonly RunState[] | null;
  readonly key?: string | undefined;
  readonly delayedKinds?: readonly DelayedKind[] | undefined;
  readonly list: RunCursor['list'];
  /** Null for all jobs. */
  readonly uid: string | null;
  readonly after: RunCursor | null;
  /** Counts unread runs towards the page's row limit. False if they include its last run, which provides the cursor. */
  readonly trySkip: (count: number) => boolean;
}

function isWanted(state: RunState | undefined, states: Wanted['states']): boolean {
  return state === undefined || states === null || states.includes(state);
}

function runsFrom(reader: DiskReader, active: ActiveRuns, wanted: Wanted): AsyncIterable<Found> {
  const { list, uid, after, key, delayedKinds } = wanted;
  if (list === 'delayed')
    return key === undefined
      ? delayedRuns(reader, uid, after, delayedKinds)
      : delayedRunsWithKey(reader, uid, key, after);
  if (list === 'open') return active.open(after);
  if (list === 'backlog') return active.backlog(after);
  return uid === null ? endedRuns(reader, wanted) : endedRunsOf(reader, uid, wanted);
}

function delayedKindsOf(phases: readonly RunPhase[]): readonly DelayedKind[] {
  return (['behind', 'timed'] as const).filter((kind) => phases.includes(kind === 'behind' ? 'waiting' : 'delayed'));
}

/** Yields finished runs, newest first. Some are yielded even if they do not match, as cursors. */
export async function* endedRuns(
  reader: DiskReader,
  { after, sinceMs, untilMs, states }: Omit<Wanted, 'list' | 'uid' | 'trySkip'>,
): AsyncIterable<Found> {
  const to = after !== null ? `${after.at}/${after.run}` : untilMs === null ? LAST : padded(untilMs + 1, 15);
  let [count, skipped] = [0, 0];
  for (const entry of entriesOf(reader, keys.ended, { isReversed: true, after: to })) {
    const [at, run, state] = entry.split('/') as [string, string, RunState];
    if (Number(at) < (sinceMs ?? 0)) return;
    const isLastOfTurn = ++count % ROWS_PER_SCAN === 0;
    const isYielded = isLastOfTurn || isWanted(state, states);
    if (isYielded) yield { place: { list: 'ended', at, run }, state, skipped };
    skipped = isYielded ? 0 : skipped + 1;
    if (isLastOfTurn) await pause();
  }
}

/** Yields one job's finished runs. The cursor is a position in the job's own list rather than a time. */
async function* endedRunsOf(
  reader: DiskReader,
  uid: string,
  { after, sinceMs, untilMs, states, trySkip }: Wanted,
): AsyncIterable<Found> {
  const status = reader.get(keys.status(uid));
  if (status === undefined) return;
  const before = Math.min(after === null ? status.finishedNext : Number(after.at), status.finishedNext);
  const isTooOld = (entry: string): boolean =>
    sinceMs !== null && (parseHistoryEntry(entry).seal?.finishedMs ?? 0) < sinceMs;
  const runs = isWanted('succeeded', states)
    ? finishedRuns(reader, uid, status, before)
    : finishedRunsExcept(reader, uid, status, before, {
        entry: (text) => isSealed(text) && !isTooOld(text) && trySkip(1),
        successes: (count) => sinceMs === null && trySkip(count),
      });
  for await (const { number, run } of runs) {
    const endedMs = run.finishedMs ?? 0;
    if (endedMs < (sinceMs ?? 0)) return;
    const place = { list: 'ended', at: padded(number, 15), run: run.id } as const;
    // Yield newer runs too, so that they count towards the page's row limit.
    yield untilMs !== null && endedMs > untilMs ? { place, isPassed: true } : { place, state: stateOf(run) };
  }
}

interface JobFilter extends JobScope {
  readonly metadata: Readonly<Record<string, string>>;
  readonly text: string;
}

export function jobFilterOf({ selector: { labels = {}, jobText = '' }, fits }: RunFilter): JobFilter {
  return { metadata: labels, text: jobText, fits };
}

export function isListedJob(
  job: Parameters<typeof hasText>[0] & JobScopeFields,
  { metadata, text, fits }: JobFilter,
): boolean {
  return hasMetadata(job, metadata) && hasText(job, text) && fits?.(job) !== false;
}

export function jobMatcher(reader: DiskReader, filter: JobFilter): (run: string) => boolean {
  const { metadata, text, fits } = filter;
  if (Object.keys(metadata).length === 0 && text === '' && fits === undefined) return () => true;
  const known = new Map<string, boolean>();
  return (run) => {
    const [uid] = partsOfRun(run);
    return known.getOrInsertComputed(uid, () => {
      const row = reader.get(keys.job(uid));
      return row !== undefined && isListedJob(row.job, filter);
    });
  };
}

interface ReadRun {
  readonly item: RunWithResult;
  readonly rows: number;
  /** No attempt is active. */
  readonly isIdle: boolean;
}

/** Undefined if the run was pruned or deleted, or belongs to a deleted job. */
export function readListedRun(reader: DiskReader, run: string): ReadRun | undefined {
  const row = findRun(reader, run);
  return row && listedUnlessDeleted(reader, row);
}

function listedUnlessDeleted(reader: DiskReader, row: RunRow): ReadRun | undefined {
  return row.isDeleted ? undefined : reader.get(keys.status(partsOfRun(row.id)[0])) && listedRunOf(reader, row);
}

export function listedRunOf(reader: DiskReader, row: RunRow): ReadRun {
  const attempts = attemptViewsOf(reader, row);
  const starts = attempts.map(({ startedMs, assignedMs }) => startedMs ?? assignedMs);
  const startedMs = starts.length === 0 ? null : Math.min(...starts);
  const endedMs = hasEnded(row) ? Math.max(...attempts.map(({ finishedMs }) => finishedMs ?? 0)) : null;
  const tookMs = startedMs === null || endedMs === null ? null : Math.max(0, endedMs - startedMs);
  const nodes = [...new Set(attempts.map(({ nodeName }) => nodeName))];
  const isIdle = attempts.every(({ state }) => state !== 'assigned');
  const telling = decisiveAttempt(attempts, ({ state }) => state);
  const success = row.phase === 'succeeded' ? attempts.at(-1) : undefined;
  return {
    item: { run: withRepair(reader, row), nodes, startedMs, tookMs, telling, ...(success && { success }) },
    rows: 2 + attempts.length,
    isIdle,
  };
}

/** Adds the retry time to a run that is between attempts, and so still `running`. */
async function withNextTry(reader: DiskReader, { item, isIdle }: ReadRun): Promise<ListedRun> {
  const nextMs = isIdle ? await nextTryMs(reader, item.run) : null;
  return nextMs === null ? item : { ...item, nextTryMs: nextMs };
}

/** Jobs examined per response, most recently active first. */
const NEWEST_JOBS_MAX = 2_000;
/** Run rows read per response. A job may have many runs and no matching one. */
const NEWEST_ROWS_MAX = 100_000;

/**
 * Lists the newest matching run of each job, so that a frequent job does not hide the others. Undefined if the filter
 * names an unknown job. There is no paging, since every run changes the order.
 */
export async function listNewestRuns(
  reader: DiskReader,
  jobs: Iterable<JobEntry>,
  filter: RunFilter,
  rowsMax = NEWEST_ROWS_MAX,
): Promise<RunsPage | undefined> {
  const { selector, limit } = filter;
  const wanted = jobFilterOf(filter);
  const chosen = await selectPage(jobs, {
    fits: (job) => job.name === (selector.job ?? job.name) && isListedJob(job, wanted),
    compare: (left, right) => lastMsOf(right) - lastMsOf(left) || (left.name < right.name ? -1 : 1),
    start: 0,
    end: NEWEST_JOBS_MAX,
  });
  if (selector.job !== undefined && chosen.total === 0) return undefined;
  const items: ListedRun[] = [];
  const fills = pageBudget(true);
  let [jobCount, rows] = [0, 0];
  for (const { name } of chosen.items) {
    if (items.length === limit || rows >= rowsMax) break;
    const page = await listRuns(reader, { ...filter, selector: { ...selector, job: name }, limit: 1 });
    jobCount += 1;
    await pause();
    rows += page?.rows ?? 0;
    items.push(...(page?.items ?? []));
    if (filter.loadsPayloads === true && page?.items.some(fills)) break;
  }
  return { items: items.sort(byTime), next: null, isCut: chosen.total > jobCount };
}

/** The job's last activity, according to the job index. */
function lastMsOf({ newest, lastSuccessMs, lastErrorMs }: JobEntry): number {
  return Math.max(newest?.hasRun === true ? newest.lastMs : 0, lastSuccessMs ?? 0, lastErrorMs ?? 0);
}

/** Active runs first, as in the list of all runs. */
function byTime({ run: left }: ListedRun, { run: right }: ListedRun): number {
  const [one, other] = [left.finishedMs, right.finishedMs];
  if (one === null || other === null) return Number(one !== null) - Number(other !== null);
  return other - one;
}
