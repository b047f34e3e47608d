/**
 * Serial queues: runs of a job that start in FIFO order. A queue holds the runs with the same concurrency key, or the
 * runs without one of a job with `concurrency: queue-all` (or `queue`, if events trigger it). Only runs with a turn
 * wait for a slot or execute, so the others cost the leader nothing. `key-turns.ts` decides who gets a turn.
 *
 *   line/<uid>/<hash>   turn, others    first ◄──► … ◄──► last ◄── new run
 */
import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import { type Job, queuesAllRuns } from '../../../jobs/job.ts';
import { isRequestedCause } from '../../../jobs/run.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import { NEVER_MS, type RunRow } from '../model/rows.ts';

/** Limits for `passTurn`: runs that it may always examine, and the total per log entry beyond which it stops. */
const EXAMINED_MIN = 20;
const EXAMINED_MAX = 1_000;

/** Returns the key of the job-wide serial queue, if the job has one. */
export function queueKeyOfJob(job: Job): string | undefined {
  return queuesAllRuns(job) ? '' : undefined;
}

/** Whether a delayed run waits for its turn. In a backup from below feature level 10, its start time never comes. */
export function isBehindKey({ isBehind, beginsMs }: RunRow): boolean {
  return isBehind === true || beginsMs === NEVER_MS;
}

/** Returns the runs that may execute now, in the order in which they got their turn. */
export function turnsOf({ turn, others = [] }: SerialQueueRow): readonly string[] {
  return turn === undefined ? [] : [turn, ...others];
}

export function withTurns(row: SerialQueueRow, [turn, ...others]: readonly string[]): SerialQueueRow {
  return withoutUndefined({ ...row, turn, others: others.length === 0 ? undefined : others }) as SerialQueueRow;
}

export function hasDueRunQueued(state: State, uid: string): boolean {
  return state.get<SerialQueueRow>(keyOf(uid, ''))?.due !== undefined;
}

export function hasRunsBehind(state: State, { id, line }: RunRow): boolean {
  const [uid, own] = partsOfRun(id);
  const row = line === undefined ? undefined : state.get<SerialQueueRow>(keyOf(uid, line));
  return row?.first !== undefined && turnsOf(row).includes(own);
}

/**
 * Passes the turn from a run that no node can take to the first later run that needs other nodes. Returns that run, or
 * undefined if none is near. Runs that need the same nodes keep their order.
 */
export function passTurn(
  { state, work }: ApplyContext,
  run: RunRow,
  nodesOf: (run: RunRow) => string,
): RunRow | undefined {
  const [uid, own] = partsOfRun(run.id);
  const { line = '' } = run;
  const row = state.get<SerialQueueRow>(keyOf(uid, line)) as SerialQueueRow;
  const seen = new Set([nodesOf(run)]);
  /** Previously overtaken runs are at the front. If no other run can go, they take turns. */
  const passed: string[] = [];
  let next: string | undefined;
  let at = row.first;
  for (let examined = 0; at !== undefined && next === undefined; examined += 1) {
    if (examined >= EXAMINED_MIN && work.linedUp >= EXAMINED_MAX) break;
    work.linedUp += 1;
    const other = state.get<RunRow>(keys.run(uid, at)) as RunRow;
    const nodes = nodesOf(other);
    if (other.state === 'pending') passed.push(at);
    else if (!seen.has(nodes)) next = at;
    seen.add(nodes);
    at = other.behind;
  }
  const turn = next ?? passed.shift();
  if (turn === undefined) return undefined;
  const turns = [...turnsOf(row).filter((other) => other !== own), turn];
  const without = withTurns(unlinkRun(state, uid, row, turn), turns);
  state.put(keyOf(uid, line), linkRun(state, uid, without, own, passed.at(-1)));
  return state.get<RunRow>(keys.run(uid, turn));
}

// The following functions change the links of runs, and return the queue's row for the caller to store.

export function appendRun(state: State, uid: string, row: SerialQueueRow, own: string): SerialQueueRow {
  const due = isRequestedCause(own[0] as RunRow['cause']) ? {} : { due: own };
  return linkRun(state, uid, { ...row, ...due }, own, row.last);
}

/** Inserts the run behind `ahead`, or at the front without it. */
export function linkRun(state: State, uid: string, row: SerialQueueRow, own: string, ahead?: string): SerialQueueRow {
  const behind = ahead === undefined ? row.first : state.get<RunRow>(keys.run(uid, ahead))?.behind;
  if (ahead !== undefined) patch(state, uid, ahead, { behind: own });
  if (behind !== undefined) patch(state, uid, behind, { ahead: own });
  patch(state, uid, own, { ahead, behind });
  const { first = own, last = own } = row;
  return { ...row, first: ahead === undefined ? own : first, last: behind === undefined ? own : last };
}

export function unlinkRun(state: State, uid: string, row: SerialQueueRow, own: string): SerialQueueRow {
  const { type, turn, first, last, due, ...rest } = row;
  const { ahead, behind } = state.get<RunRow>(keys.run(uid, own)) as RunRow;
  if (ahead !== undefined) patch(state, uid, ahead, { behind });
  if (behind !== undefined) patch(state, uid, behind, { ahead });
  patch(state, uid, own, { ahead: undefined, behind: undefined });
  const ends = { first: first === own ? behind : first, last: last === own ? ahead : last };
  return withoutUndefined({ type, turn, ...ends, due: due === own ? undefined : due, ...rest }) as SerialQueueRow;
}

function patch(
  state: State,
  uid: string,
  run: string,
  change: { readonly ahead?: string | undefined; readonly behind?: string | undefined },
): void {
  const row = state.get<RunRow>(keys.run(uid, run)) as RunRow;
  state.put(keys.run(uid, run), withoutUndefined({ ...row, ...change }) as RunRow);
}

function withoutUndefined(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function keyOf(uid: string, line: string): string {
  return keys.line(uid, hashKey(line));
}
