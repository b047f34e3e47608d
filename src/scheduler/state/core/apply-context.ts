import type { Explanation } from '../../../base/errors.ts';
import { lruSet } from '../../../base/lru-map.ts';
import type { Attributed } from '../../../jobs/caller.ts';
import { causeOfRun, partsOfRun, type RunOrder, uidKey } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { isRequestedCause, type JobOfRun, PLACEMENT_OVERRIDES, type RunOverrides } from '../../../jobs/run.ts';
import { executorOfRun } from '../../../jobs/runs/run-executor.ts';
import { mentionsSecrets } from '../../../jobs/secrets/references.ts';
import { consumedSubjects } from '../../../jobs/triggers.ts';
import type { Latency } from '../model/activity-rows.ts';
import type { Command } from '../model/command.ts';
import type { StateEvent } from '../model/event.ts';
import type { JobResult, Refusal, Result, WaitingCap } from '../model/intent.ts';
import { padded } from '../model/key-parts.ts';
import { jobView } from '../model/reader.ts';
import type { RequestRow } from '../model/request-row.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import type { PendingJump, RunRow } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import type { Mutable, State } from './state.ts';

/** The context in which one log entry is applied, and helpers for reading and changing common rows. */
export interface ApplyContext {
  readonly state: State;
  readonly command: Command['type'];
  readonly index: number;
  /** Cluster time in ms: the leader's timestamp on this entry, but never before an earlier entry's. */
  readonly loggedMs: number;
  /** To be stored with each delay, backoff and key reservation that this entry starts. */
  readonly pendingJump?: PendingJump | undefined;
  readonly events: StateEvent[];
  /** The caller to record in changed rows; empty for the cluster's own commands. */
  readonly signature: Attributed;
  /** The cap on waiting runs of the caller's token, if it has one. */
  readonly cap?: WaitingCap | undefined;
  /** Work done by this entry so far. Once a budget is spent, the rest is deferred to later entries. */
  readonly work: {
    /** Child jobs started, plus the active runs examined for them. */
    children: number;
    /** Steps of workflow runs that were examined or removed, and jobs examined for a join. */
    steps: number;
    /** The jobs whose trigger lists get a turn at the end of the entry (`trigger-lists.ts`). */
    triggerTurns?: string[];
    /** Attempts dropped by retention. */
    dropped: number;
    /** Rows that retention has touched, roughly. */
    retentionRows?: number;
    /** The ID of the payload that a retry is about to share. The runs that the retry cancels must not evict it. */
    admittedPayload?: string;
    /** Runs examined or given a turn in serial queues, and batches that were told of a run's end. */
    linedUp: number;
    /** The job whose active runs were last scanned for long waits. A catch-up has many scheduled times per job. */
    scannedJob?: string;
    /** Whether each job had a running run when the first of its waits expired. */
    runningJobs?: Map<string, boolean>;
    /** The attempts that started or finished, by job, for the history of queues. */
    attempts?: Map<string, AttemptTally>;
  };
}

export interface AttemptTally {
  ended: number;
  failed: number;
  readonly wait: Mutable<Latency>;
  readonly duration: Mutable<Latency>;
}

/** The part of the context that is needed to store rows. */
export type Writing = Pick<ApplyContext, 'state' | 'events'>;

/** Another entry changed the state after the leader built this command, so the leader must build it again. */
export class StaleCommand extends Error {}

export function jobRow(state: Pick<State, 'get'>, uid: string): JobRow | undefined {
  return state.get(keys.job(uid));
}

export function jobNamed(state: Pick<State, 'get'>, name: string): JobRow | undefined {
  const uid = state.get(keys.name(name))?.uid;
  return uid === undefined ? undefined : jobRow(state, uid);
}

export function findStatus(state: Pick<State, 'get'>, uid: string): StatusRow | undefined {
  return state.get(keys.status(uid));
}

/** Throws if the row is missing: every job has one. */
export function statusRow(state: Pick<State, 'get'>, uid: string): StatusRow {
  const row = findStatus(state, uid);
  if (row === undefined) throw new Error(`job ${uidKey(uid)} has no status row`);
  return row;
}

/** Returns the entry's own copy, which later patches change in place. Take values from an earlier read before patching. */
export function patchStatus(state: State, uid: string, change: Partial<StatusRow>): StatusRow {
  return Object.assign(state.editStatus(uid, statusRow(state, uid)), change);
}

/** Returns a run referenced by a row or an entry, which exists as long as its job does. */
export function runRow(state: State, run: string): RunRow {
  return findRun(state, run) as RunRow;
}

const DUE = { type: 'due' } as const;

/** Moves the job's entry in the due index, which is ordered on disk. */
export function moveDue(applying: Writing, uid: string, fromMs: number | null, toMs: number | null): void {
  const { state, events } = applying;
  if (fromMs !== null && fromMs !== toMs) state.remove(keys.due(fromMs, uid), DUE);
  if (toMs !== null && fromMs !== toMs) state.create(keys.due(toMs, uid), DUE);
  events.push({ type: 'due-moved', uid, nextMs: toMs });
}

/** Makes servers reload their NATS subscriptions if the job has subjects or a stream. */
export function markSubjectsChanged({ state, index }: ApplyContext, job: Job): void {
  if (consumedSubjects(job).length > 0) state.meta = { ...state.meta, subjectsIndex: index };
}

export interface Applied {
  readonly result: Result;
  /** The response as stored in the request row. */
  readonly answer: RequestRow['answer'];
}

export function appliedToJob(state: State, row: JobRow): Applied {
  return {
    result: { type: 'job', job: jobView(state, row), isNew: false },
    answer: { type: 'job', uid: row.uid, name: row.job.name, isNew: false },
  };
}

export function appliedToJobs(jobs: readonly JobResult[]): Applied {
  const stored = jobs.map((put) =>
    put.type === 'job' ? { uid: put.job.uid, name: put.job.job.name, change: put.change } : null,
  );
  return { result: { type: 'jobs', jobs }, answer: { type: 'jobs', jobs: stored } };
}

export function refused(code: Refusal['code'], why: string | Explanation): Applied {
  const refusal = { type: 'refused', code, ...(typeof why === 'string' ? { message: why } : why) } as const;
  return { result: refusal, answer: refusal };
}

/** Returns the job with the run's overrides, which also apply to retries; undefined if the job was deleted. */
export function jobOfRun(state: Pick<State, 'get'>, run: string): JobOfRun | undefined {
  const [uid] = partsOfRun(run);
  const job = jobRow(state, uid)?.job;
  // Skip the row lookup for scheduled runs, of which thousands may be waiting.
  const row = job && isRequestedCause(causeOfRun(run)) ? state.get(keys.run(...partsOfRun(run))) : undefined;
  return job && withPlacement(job, row?.change, row?.options?.type);
}

/** Returns the job with the overrides that decide where a run executes. */
export function withPlacement(job: Job, overrides: RunOverrides | undefined, type?: string): JobOfRun {
  if (overrides === undefined) return withRunType(job, type);
  const executor = executorOfRun(job, overrides);
  // Most runs only add a payload. V8 builds a new hidden class, of several kilobytes, for each extended copy of a job.
  const isSame =
    executor === job.executor &&
    !PLACEMENT_OVERRIDES.some((field) => field in overrides) &&
    !Object.keys(overrides).some((field) => field in job);
  return isSame ? withRunType(job, type) : { ...job, ...overrides, executor, ...(type && { runType: type }) };
}

/** By job and type, since a copy of a job is expensive. */
const typedJobs = new WeakMap<Job, Map<string, JobOfRun>>();
const TYPED_JOBS_MAX = 200;

function withRunType(job: Job, runType: string | undefined): JobOfRun {
  if (runType === undefined) return job;
  const known = typedJobs.get(job) ?? new Map<string, JobOfRun>();
  let typed = known.get(runType);
  if (typed === undefined) {
    typed = { runType, ...job };
    lruSet(known, runType, typed, TYPED_JOBS_MAX);
    typedJobs.set(job, known);
  }
  return typed;
}

/** Flags for features that depend on the level at which a job or run was saved, so old rows keep their meaning. */
export type LevelFlags = Pick<JobRow, 'isProcessed' | 'readsSecrets' | 'exitCodesSinceMs'>;

export function levelFlags(job: Job): LevelFlags {
  const processed: LevelFlags = job.processors !== null ? { isProcessed: true } : {};
  return { ...processed, ...secretsFlag(job.executorConfig, job.env) };
}

/** `parts` are the job's or run's fields that may refer to secrets. */
function secretsFlag(...parts: readonly unknown[]): Pick<JobRow, 'readsSecrets'> {
  return mentionsSecrets(parts) ? { readsSecrets: true } : {};
}

export function countInMeta(
  state: State,
  counter: 'waits' | 'lanes' | 'later' | 'scheduledQueues',
  sign: 1 | -1,
): void {
  state.setMeta(counter, (state.meta[counter] ?? 0) + sign);
}

/** Returns what orders and identifies the job's next run or workflow run. */
export function nextRunOrder(
  { state, loggedMs, index }: ApplyContext,
  uid: string,
  status = statusRow(state, uid),
): RunOrder {
  const { groupMs, groupOrdinal } = status;
  const createdMs = Math.max(loggedMs, groupOrdinal + 1 >= 1_000_000 ? groupMs + 1 : groupMs);
  const ordinal = createdMs === groupMs ? groupOrdinal + 1 : 0;
  const edited = state.editStatus(uid, status);
  edited.groupMs = createdMs;
  edited.groupOrdinal = ordinal;
  return { createdMs, ordinal, index };
}

export function groupOf({ createdMs, ordinal }: Omit<RunOrder, 'index'>): string {
  return [createdMs, padded(ordinal, 6)].join('');
}
