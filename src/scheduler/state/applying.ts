import type { Signed } from '../../jobs/caller.ts';
import { partsOfRun, uidKey } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import { startsBy } from '../../jobs/starts-by.ts';
import type { Command } from './command.ts';
import type { StateEvent } from './event.ts';
import { isAtLevel } from './feature-level.ts';
import type { Refusal, Result } from './intent.ts';
import type { RequestRow } from './request-row.ts';
import { keys } from './row-keys.ts';
import type { JobRow, NameRow, RunRow } from './rows.ts';
import type { State } from './state.ts';
import type { StatusRow } from './status-row.ts';

/** What the rules of one entry share: the state they change, and when and where in the log they stand. */
export interface Applying {
  readonly state: State;
  readonly command: Command['type'];
  readonly index: number;
  /** Logged time of this entry, ms: the leader's clock, never before an earlier entry's. */
  readonly loggedMs: number;
  readonly events: StateEvent[];
  /** For the rows that a client's call changes; empty if the cluster acts by itself. */
  readonly signature: Signed;
  /** What the entry has done of the work that later entries can take over. */
  readonly work: {
    /** Started, with the open runs that were looked at for them. */
    children: number;
    /** Attempts of ended runs that are kept no longer. */
    dropped: number;
    /** Runs of lines that were looked at for one that can go first. */
    linedUp: number;
  };
}

/** The state changed by another entry since the leader completed this one: it must be completed anew. */
export class StaleCommand extends Error {}

export function jobRow(state: State, uid: string): JobRow | undefined {
  return state.get<JobRow>(keys.job(uid));
}

export function jobNamed(state: State, name: string): JobRow | undefined {
  const uid = state.get<NameRow>(keys.name(name))?.uid;
  return uid === undefined ? undefined : jobRow(state, uid);
}

/** Every job has a status row; one without is a broken state. */
export function statusRow(state: State, uid: string): StatusRow {
  const row = state.get<StatusRow>(keys.status(uid));
  if (row === undefined) throw new Error(`job ${uidKey(uid)} has no status row`);
  return row;
}

export function patchStatus(state: State, uid: string, change: Partial<StatusRow>): StatusRow {
  const row = { ...statusRow(state, uid), ...change };
  state.put(keys.status(uid), row);
  return row;
}

/** Of a run that a row or an entry names: it is there as long as its job is. */
export function runRow(state: State, run: string): RunRow {
  return state.get<RunRow>(keys.run(...partsOfRun(run))) as RunRow;
}

export function patchRun(state: State, uid: string, key: string, change: Partial<RunRow>): RunRow {
  const row = state.get<RunRow>(keys.run(uid, key));
  if (row === undefined) throw new Error(`job ${uidKey(uid)} has no run ${key}`);
  const changed = { ...row, ...change };
  state.put(keys.run(uid, key), changed);
  return changed;
}

/**
 * Follows a link in a list of runs. A run id collision below feature level 10 can leave a link to a run that no longer exists. From level
 * 10 on such a link ends the list, so that the other runs can proceed.
 */
export function linkedRun(state: State, uid: string, key: string | null): string | null {
  return key === null || !isAtLevel(state, 10) || state.has(keys.run(uid, key)) ? key : null;
}

const DUE = { type: 'due' } as const;

/** Moves the job's entry in the due index, which is ordered on disk. */
export function moveDue(applying: Applying, uid: string, fromMs: number | null, toMs: number | null): void {
  const { state, events } = applying;
  if (fromMs !== null && fromMs !== toMs) state.remove(keys.due(fromMs, uid), DUE);
  if (toMs !== null && fromMs !== toMs) state.create(keys.due(toMs, uid), DUE);
  events.push({ type: 'due-moved', uid, nextMs: toMs });
}

/** Servers that listen on subjects of jobs read them anew. */
export function noteSubjects({ state, index }: Applying, job: Job): void {
  if (startsBy(job).subjects.length > 0) state.meta = { ...state.meta, subjectsIndex: index };
}

/** What a client's command comes to. */
export interface Applied {
  readonly result: Result;
  /** What the request row keeps. */
  readonly answer: RequestRow['answer'];
}

export function refused(code: Refusal['code'], message: string): Applied {
  const refusal = { type: 'refused', code, message } as const;
  return { result: refusal, answer: refusal };
}
