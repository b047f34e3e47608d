/**
 * Serial queues: runs of a job that execute one at a time in FIFO order. A queue holds the runs with the same
 * concurrency key, or all runs of a job with `concurrency: queue-all` (or `queue`, if events trigger it). One run has
 * the turn; the others are stored as delayed runs, so they cost the leader nothing.
 *
 *   line/<uid>/<hash>   turn    first ◄──► … ◄──► last ◄── new run
 */
import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import { type Job, queuesAllRuns } from '../../../jobs/job.ts';
import { isRequestedCause } from '../../../jobs/run.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow } from '../model/rows.ts';

/** Limits for `passTurn`: runs that it may always examine, and the total per log entry beyond which it stops. */
const EXAMINED_MIN = 20;
const EXAMINED_MAX = 1_000;

/** Returns the key of the job-wide serial queue, if the job has one. */
export function queueKeyOfJob(job: Job): string | undefined {
  return queuesAllRuns(job) ? '' : undefined;
}

/** Whether a new run in this queue would have to wait. */
export function isQueueBusy(state: State, uid: string, line: string): boolean {
  return state.has(keyOf(uid, line));
}

export function hasDueRunQueued(state: State, uid: string): boolean {
  return state.get<SerialQueueRow>(keyOf(uid, ''))?.due !== undefined;
}

/** Adds a run to its queue. Returns false if it must wait behind others. */
export function joinQueue(state: State, { id, line }: RunRow): boolean {
  if (line === undefined) return true;
  const [uid, own] = partsOfRun(id);
  const row = state.get<SerialQueueRow>(keyOf(uid, line));
  if (row === undefined) {
    state.put(keyOf(uid, line), { type: 'line', turn: own });
    return true;
  }
  if (row.turn === own) return true;
  const due = isRequestedCause(own[0] as RunRow['cause']) ? {} : { due: own };
  linkRun(state, uid, { ...row, ...due }, { line, own, ahead: row.last });
  return false;
}

/** Removes an ended run from its queue. If it had the turn, returns the next run, if any. */
export function leaveQueue(state: State, { id, line }: RunRow): RunRow | undefined {
  if (line === undefined) return undefined;
  const [uid, own] = partsOfRun(id);
  const row = state.get<SerialQueueRow>(keyOf(uid, line));
  if (row === undefined) return undefined;
  const { turn, first } = row;
  const next = turn === own ? first : undefined;
  if (turn === own && next === undefined) return void state.delete(keyOf(uid, line));
  state.put(keyOf(uid, line), { ...unlinkRun(state, uid, row, next ?? own), turn: next ?? turn });
  return next === undefined ? undefined : state.get<RunRow>(keys.run(uid, next));
}

export function hasRunsBehind(state: State, { id, line }: RunRow): boolean {
  const [uid, own] = partsOfRun(id);
  const row = line === undefined ? undefined : state.get<SerialQueueRow>(keyOf(uid, line));
  return row?.turn === own && row.first !== undefined;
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
  linkRun(state, uid, { ...unlinkRun(state, uid, row, turn), turn }, { line, own, ahead: passed.at(-1) });
  return state.get<RunRow>(keys.run(uid, turn));
}

export function dropQueue(state: State, { id, line }: RunRow): void {
  if (line !== undefined) state.delete(keyOf(partsOfRun(id)[0], line));
}

interface QueuePosition {
  readonly line: string;
  readonly own: string;
  /** Undefined for the front of the queue. */
  readonly ahead: string | undefined;
}

function linkRun(state: State, uid: string, row: SerialQueueRow, { line, own, ahead }: QueuePosition): void {
  const behind = ahead === undefined ? row.first : state.get<RunRow>(keys.run(uid, ahead))?.behind;
  if (ahead !== undefined) patch(state, uid, ahead, { behind: own });
  if (behind !== undefined) patch(state, uid, behind, { ahead: own });
  patch(state, uid, own, { ahead, behind });
  const { first = own, last = own } = row;
  state.put(keyOf(uid, line), {
    ...row,
    first: ahead === undefined ? own : first,
    last: behind === undefined ? own : last,
  });
}

function unlinkRun(state: State, uid: string, { turn, first, last, due }: SerialQueueRow, own: string): SerialQueueRow {
  const { ahead, behind } = state.get<RunRow>(keys.run(uid, own)) as RunRow;
  if (ahead !== undefined) patch(state, uid, ahead, { behind });
  if (behind !== undefined) patch(state, uid, behind, { ahead });
  patch(state, uid, own, { ahead: undefined, behind: undefined });
  const ends = { first: first === own ? behind : first, last: last === own ? ahead : last };
  return withoutUndefined({ type: 'line', turn, ...ends, due: due === own ? undefined : due }) as SerialQueueRow;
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
