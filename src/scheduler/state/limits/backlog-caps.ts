/**
 * Backlog caps. Each job has its own, so that one job's backlog never causes another's runs to be refused. Waiting runs
 * are on disk and cost the leader nothing. Only their lanes (`lanes.ts`) are in its memory, so those have a
 * cluster-wide cap.
 */
import { BACKLOG_MAX } from '../../../jobs/fields/queue-fields.ts';
import type { Job } from '../../../jobs/job.ts';
import type { RunOverrides } from '../../../jobs/run.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { Refusal } from '../model/intent.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { NEW_STATUS } from '../model/status-row.ts';
import { lacksPayloadSpace } from './backpressure.ts';

/** The cap on a job's delayed runs if it has no `max_backlog`. */
const DELAYED_MAX = 2_000_000;
/** Requests are refused at this share of `pendingRunsMax`, which leaves the rest for scheduled runs. */
const REFUSED_SHARE = 0.9;
/** How often a flood of refusals is recorded, and the gap after which a refusal starts a new period. */
const REFUSALS_MS = { recorded: 10_000, gap: 120_000 };

/** `uid` is undefined for a job that is being created. */
type Owner = { readonly uid: string | undefined; readonly job: Job };

export interface NewRun {
  readonly isDelayed: boolean;
  /** It does not start in the entry that creates it. */
  readonly mustWait: boolean;
  /** Its key stays reserved for some time, which takes a timer. */
  readonly reservesKey?: boolean;
  readonly change?: RunOverrides | undefined;
}

/** Returns the refusal of a requested run, or undefined if there is room for it. */
export function backlogRefusal(state: State, owner: Owner, run: NewRun): Refusal | undefined {
  const message = whyFull(state, owner, run);
  return message === undefined ? undefined : { type: 'refused', code: 'overloaded', message };
}

/** Whether the job's own cap refuses waiting or delayed runs, or the disks have no room for its large payloads. */
export function isBacklogFull(source: StateSource, owner: Owner): boolean {
  if (owner.uid !== undefined && lacksPayloadSpace(source, owner.uid)) return true;
  const backlog = backlogOf(source, owner);
  return [false, true]
    .map((isDelayed) => capOf(source, owner, backlog, isDelayed))
    .some(([count, max]) => count >= max);
}

/** Records a refusal for the problem `full-queue`. A stream keeps the messages that its job cannot take yet. */
export function noteRefusal({ state, loggedMs }: ApplyContext, row: JobRow): void {
  if (row.job.natsStream !== '') return;
  const { refusals, groupMs } = statusRow(state, row.uid);
  const { sinceMs = loggedMs, lastMs = 0 } = refusals ?? {};
  const hasAccepted = groupMs > lastMs;
  if ((!hasAccepted && loggedMs - lastMs < REFUSALS_MS.recorded) || !isBacklogFull(state, row)) return;
  const isNew = hasAccepted && loggedMs - lastMs > REFUSALS_MS.gap;
  patchStatus(state, row.uid, { refusals: { sinceMs: isNew ? loggedMs : sinceMs, lastMs: loggedMs } });
}

/** Whether a scheduled or child run is missed for lack of room. */
export function mustShed(state: State, owner: Owner, mustWait: boolean): boolean {
  const { lanes = 0, settings } = state.meta;
  const { waiting, delayed, ends } = backlogOf(state, owner);
  const { maxBacklog } = owner.job;
  if (ends > 0 && ends >= settings.pendingRunsMax) return true;
  if (!mustWait) return false;
  if (lanes >= settings.pendingRunsMax && waiting === 0) return true;
  return maxBacklog === null ? waiting >= settings.pendingRunsMax : waiting + delayed >= maxBacklog;
}

/** Whether due delayed runs may start waiting. They already count in their job's backlog. */
export function mayReleaseDelayed({ meta }: Pick<State, 'meta'>): boolean {
  const { lanes = 0, settings } = meta;
  return lanes < settings.pendingRunsMax;
}

function whyFull(state: State, owner: Owner, run: NewRun): string | undefined {
  const { lanes = 0, later = 0, settings } = state.meta;
  const { name } = owner.job;
  if (run.reservesKey === true && later >= BACKLOG_MAX)
    return `the cluster has ${later} delayed runs and reserved keys, which is its limit: try again later`;
  const { waiting, delayed, ends } = backlogOf(state, owner);
  if (ends > 0 && ends >= settings.pendingRunsMax)
    return `${ends} ended runs of job '${name}' have yet to start their dependent jobs: try again later`;
  if (!run.isDelayed && !run.mustWait) return undefined;
  const defaultMax = defaultMaxOf(state);
  const [count, max, what] = capOf(state, owner, { waiting, delayed }, run.isDelayed);
  if (count >= max)
    return `the backlog of job '${name}' is full with ${count} ${what} runs: add workers, raise max_backlog, or try again later`;
  const { node, tags, targets } = run.change ?? {};
  const hasOwnPlacement = node !== undefined || tags !== undefined || targets !== undefined;
  const isOutOfLanes = hasOwnPlacement ? lanes >= defaultMax : lanes >= settings.pendingRunsMax && waiting === 0;
  return isOutOfLanes && !run.isDelayed
    ? `runs of ${lanes} different jobs and node selections are waiting, which is the cluster's limit: try again later`
    : undefined;
}

function defaultMaxOf({ meta }: StateSource): number {
  return Math.ceil(REFUSED_SHARE * meta.settings.pendingRunsMax);
}

function capOf(
  source: StateSource,
  { job }: Owner,
  { waiting, delayed }: Record<'waiting' | 'delayed', number>,
  isDelayed: boolean,
): readonly [count: number, max: number, what: string] {
  if (job.maxBacklog !== null) return [waiting + delayed, job.maxBacklog, 'waiting or delayed'];
  return isDelayed ? [delayed, DELAYED_MAX, 'delayed'] : [waiting, defaultMaxOf(source), 'waiting'];
}

/** `ends`: ended runs whose children have not all been notified (`trigger-lists.ts`). */
function backlogOf(state: StateSource, { uid }: Owner): Record<'waiting' | 'delayed' | 'ends', number> {
  const status = (uid === undefined ? undefined : state.get(keys.status(uid))) ?? NEW_STATUS;
  const list = uid === undefined || status.children.length === 0 ? undefined : state.get(keys.triggers(uid));
  const ends = list === undefined ? 0 : list.next - list.first;
  return { waiting: status.waitingRuns + status.backoffRuns, delayed: status.delayedRuns, ends };
}
