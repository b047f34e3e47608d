/**
 * A job's queue consists of FIFO lanes. Runs share a lane only if whatever blocks one of them blocks all, so the leader
 * needs to look only at each lane's first run, and a run that cannot start never holds up one that can.
 *
 *   lane id:  <cause><priority>[-<hash of everything else that can block a run>]
 */
import { cacheLast } from '../../../base/cache-last.ts';
import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import { executorTraits } from '../../../jobs/runs/run-executor.ts';
import { jobRow, runRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { LaneRow } from '../model/queue-rows.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow, WaitRow } from '../model/rows.ts';
import { activePauses } from './pauses.ts';
import { purgeTrait } from './purged-runs.ts';

/** The wait's run and job must exist. */
export function laneOf(state: State, wait: WaitRow): string {
  const run = runRow(state, wait.run);
  const { node, tags, targets } = run.change ?? {};
  const own = wait.ordinal === null ? runTraits(run, wait) : retryTraits(state, run, wait);
  const traits = [
    executorTraits(run.change),
    node,
    tags,
    targets,
    latestPauseMs(state, run),
    own,
    purgeTrait(state, run),
  ];
  const hash = traits.every((trait) => trait === undefined) ? '' : hashOfTraits(JSON.stringify(traits));
  return `${run.cause}${run.priority ?? 0}${hash}`;
}

/** Consecutive runs usually join the same lane. */
const hashOfTraits = cacheLast((traits) => `-${hashKey(traits)}`);

/** Returns the priority of a lane's runs. */
export function priorityOfLane(lane: string): number {
  return Number(lane[1]);
}

function runTraits({ id, leftOut }: RunRow, { wasPassed }: WaitRow): string | undefined {
  return wasPassed === true ? id : leftOut && 'free nodes';
}

/** A retry that depends on the run's other targets, or on the job's other runs, gets a lane of its own. */
function retryTraits(state: State, run: RunRow, { ordinal, node, avoid, tries, needsUnits }: WaitRow): unknown {
  const row = jobRow(state, partsOfRun(run.id)[0]);
  const isSeparate = run.targets > 1 || (row !== undefined && forbidsOverlap(row.job));
  return isSeparate ? [run.id, ordinal] : [node, avoid, tries > 0, needsUnits];
}

/** A pause holds only follow-ups and older manual runs, so other runs created during it need another lane. */
function latestPauseMs(state: State, { id, cause, createdMs, afterBatch }: RunRow): number | undefined {
  if (!isRequestedCause(cause) || cause === CAUSE.event) return undefined;
  const earlier = activePauses(state, partsOfRun(id)[0], state.meta.loggedMs).filter((one) => one.sinceMs <= createdMs);
  if (earlier.length === 0 || afterBatch !== undefined) return undefined;
  return Math.max(...earlier.map(({ sinceMs }) => sinceMs));
}

/** Yields a lane's waits, oldest first. */
export function* waitsOfLane(source: Pick<RowSource, 'get'>, uid: string, lane: string): Generator<WaitRow, undefined> {
  for (let link = source.get<LaneRow>(keys.lane(uid, lane))?.first; link !== undefined; ) {
    const wait: WaitRow | undefined = source.get<WaitRow>(keyOfLink(uid, link));
    if (wait === undefined) return;
    yield wait;
    link = wait.behind;
  }
}

/** Adds a wait to its lane, and returns the links for its row. */
export function joinLane(state: State, wait: WaitRow, lane: string, end: 'first' | 'last'): Links {
  const [uid] = partsOfRun(wait.run);
  const key = keys.lane(uid, lane);
  const row = state.get<LaneRow>(key);
  const own = linkOf(wait);
  const { fromMs } = wait;
  if (row === undefined) {
    state.put(key, { type: 'lane', first: own, last: own, count: 1, fromMs });
    state.meta = { ...state.meta, lanes: (state.meta.lanes ?? 0) + 1 };
    return {};
  }
  const isFirst = end === 'first';
  setLink(state, keyOfLink(uid, row[end]), isFirst ? 'ahead' : 'behind', own);
  state.put(key, { ...row, [end]: own, count: row.count + 1, fromMs: isFirst ? fromMs : row.fromMs });
  return isFirst ? { behind: row.first } : { ahead: row.last };
}

/** Removes a wait from its lane. Returns true if the lane is now empty, and has been deleted. */
export function leaveLane(state: State, { run, ahead, behind }: WaitRow, lane: string): boolean {
  const [uid] = partsOfRun(run);
  const key = keys.lane(uid, lane);
  if (ahead === undefined && behind === undefined) {
    state.delete(key);
    state.meta = { ...state.meta, lanes: (state.meta.lanes ?? 0) - 1 };
    return true;
  }
  const row = state.get<LaneRow>(key) as LaneRow;
  if (ahead !== undefined) setLink(state, keyOfLink(uid, ahead), 'behind', behind);
  const next = behind === undefined ? undefined : setLink(state, keyOfLink(uid, behind), 'ahead', ahead);
  state.put(key, {
    ...row,
    ...(ahead === undefined && next !== undefined ? { first: linkOf(next), fromMs: next.fromMs } : {}),
    ...(behind === undefined && ahead !== undefined ? { last: ahead } : {}),
    count: row.count - 1,
  });
  return false;
}

type Links = Pick<WaitRow, 'ahead' | 'behind'>;

function setLink(state: State, key: string, side: keyof Links, link: string | undefined): WaitRow {
  const { [side]: _link, ...rest } = state.get<WaitRow>(key) as WaitRow;
  const wait = link === undefined ? rest : { ...rest, [side]: link };
  state.put(key, wait);
  return wait;
}

/** A link is a wait's row key without the part that all waits of the job share. */
function linkOf({ run, ordinal }: WaitRow): string {
  const [, key] = partsOfRun(run);
  return ordinal === null ? key : `${key}/${ordinal}`;
}

function keyOfLink(uid: string, link: string): string {
  return keys.wait(`${uid}-${link}`, null);
}
