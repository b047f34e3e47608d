/**
 * Acknowledgements of a job's problems. Each covers one occurrence of a problem, so that a recurrence is reported:
 *
 * - Most problems keep their start time while they last, so a later start time is a recurrence.
 * - A backlog or a list of failures dates from its oldest run, which changes. The entry that empties it ends it.
 * - Another error group is a new problem (`new-errors.ts`), as is a queue schedule's miss on another day.
 * - The leader reports problems that have ended without a change to any row (`attention-notes.ts`).
 *
 * A maintenance period is the exception: it covers every problem until its end.
 */

import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import type { AttentionKind } from '../../../jobs/attention.ts';
import type { Intent } from '../model/intent.ts';
import { newestMiss } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import { runCounts } from '../model/run-counts.ts';
import type { RowLookup } from '../model/state-row.ts';
import type { Acknowledgement, Occurrence, StatusRow } from '../model/status-row.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  findStatus,
  jobNamed,
  patchStatus,
  refused,
  statusRow,
} from './apply-context.ts';
import type { State } from './state.ts';

export type Acknowledgements = Pick<StatusRow, 'taken' | 'takenProblems'>;

/** The kinds whose start time moves while they last. */
const SIZES: Readonly<Partial<Record<AttentionKind, (status: StatusRow) => number>>> = {
  'unattended-backlog': (status) => runCounts(status).waiting,
  'growing-backlog': (status) => runCounts(status).waiting,
  'paused-backlog': (status) => runCounts(status).waiting,
  'unretried-failures': ({ failedRuns }) => failedRuns,
};

export function acknowledgeJob(
  { state, loggedMs, signature }: ApplyContext,
  command: Extract<Intent, { readonly type: 'take-job' }>,
): Applied {
  const { name, untilMs, kind, problems: seen } = command;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const status = statusRow(state, row.uid);
  if (untilMs === null) {
    patchStatus(state, row.uid, { ...released(status, kind), ...(kind === undefined && coverStrays(status, 0)) });
    return appliedToJob(state, row);
  }
  const isMaintenance = command.isMaintenance === true;
  // It would replace the period, and end the silence early.
  if (kind === undefined && !isMaintenance && isInMaintenance(status, loggedMs))
    return refused('conflict', `job '${name}' is in a maintenance period, which already covers every problem`);
  const problems = seen?.map((one) => withErrorGroups(state, row.uid, one));
  const problem = problems?.find((one) => one.kind === kind);
  if (kind !== undefined && problem === undefined) {
    const kinds = problems?.map((one) => one.kind).join(', ') || 'none';
    return refused('conflict', `job '${name}' has no problem of the kind ${kind}; its problems: ${kinds}`);
  }
  const earlier = problem === undefined ? status.taken : acknowledgementOf(status, problem, loggedMs);
  const own = earlier && earlier.untilMs > loggedMs ? earlier : undefined;
  if (own !== undefined && !isSameJson(own.by, signature.by))
    return refused('conflict', `somebody else is on job '${name}' already: ask them, or release the job first`);
  const taken = { sinceMs: own?.sinceMs ?? loggedMs, untilMs, ...signature };
  const change =
    problem === undefined
      ? {
          taken: { ...taken, ...(isMaintenance ? { isMaintenance } : problems && { problems }) },
          ...coverStrays(status, untilMs),
        }
      : { takenProblems: [...(without(status, problem.kind).takenProblems ?? []), { ...taken, problems: [problem] }] };
  // A problem may have ended since the caller saw it.
  endEmptiedProblems(state, [[row.uid, patchStatus(state, row.uid, change)]]);
  return appliedToJob(state, row);
}

function coverStrays({ told }: StatusRow, acknowledgedUntilMs: number): Partial<StatusRow> {
  if (told?.streak === undefined) return {};
  const tallies = told.streak.tallies?.map((tally) => ({ ...tally, isAcknowledged: true as const }));
  return { told: { ...told, streak: { ...told.streak, acknowledgedUntilMs, ...(tallies && { tallies }) } } };
}

export function isInMaintenance({ taken }: Acknowledgements, nowMs: number): boolean {
  return taken?.isMaintenance === true && taken.untilMs > nowMs;
}

export function withErrorGroups(source: RowLookup, uid: string, problem: Occurrence): Occurrence {
  const days = problem.kind === 'missed' ? source.get(keys.schedules(uid))?.missedDays : undefined;
  if (days !== undefined) {
    const ownMiss = newestMiss(source, uid, source.get(keys.status(uid))?.fireHead ?? null);
    return { ...problem, groups: [...days.map(({ day }) => day), ...(ownMiss ? [ownMiss.firstMs] : [])].map(String) };
  }
  if (problem.kind !== 'unretried-failures') return problem;
  return { ...problem, groups: source.get(keys.errors(uid))?.groups.map(({ id }) => id) ?? [] };
}

export function acknowledgementOf(
  all: Acknowledgements,
  { kind, sinceMs, groups = [] }: Occurrence,
  nowMs: number,
): Acknowledgement | undefined {
  const isSame = (one: Occurrence): boolean =>
    one.kind === kind &&
    (kind in SIZES || groups.length > 0 || sinceMs <= one.sinceMs) &&
    groups.every((id) => one.groups?.includes(id));
  return listOf(all).find(({ untilMs, problems }) => untilMs > nowMs && (problems?.some(isSame) ?? true));
}

export function acknowledgedKinds(all: Acknowledgements): readonly AttentionKind[] {
  if (all.taken === null && all.takenProblems === null) return [];
  return listOf(all).flatMap(({ problems = [] }) => problems.map(({ kind }) => kind));
}

/** Call at the end of an entry, with the status rows that it has changed, as they were before. */
export function endEmptiedProblems(state: State, changed: Iterable<readonly [string, StatusRow]>): void {
  for (const [uid, before] of changed)
    for (const kind of acknowledgedKinds(before))
      if (SIZES[kind]?.(findStatus(state, uid) ?? before) === 0) endAcknowledgement(state, uid, kind);
}

export function endAcknowledgement(state: State, uid: string, kind: AttentionKind): void {
  const status = findStatus(state, uid);
  if (status !== undefined && acknowledgedKinds(status).includes(kind)) patchStatus(state, uid, without(status, kind));
}

/** Removes a group of kept failures from the acknowledgements. Returns whether one of them covers all the `others`. */
export function uncoverGroup(state: State, uid: string, group: string, others: readonly string[]): boolean {
  const left = editCoveredGroups(state, uid, (ids) => ids.filter((id) => id !== group));
  return (
    acknowledgementOf(left, { kind: 'unretried-failures', sinceMs: 0, groups: others }, state.meta.loggedMs) !==
    undefined
  );
}

/** Whatever covers `former` also covers the new `group`, which has one of its errors. `others` are the job's other groups. */
export function coverSplitGroup(
  state: State,
  uid: string,
  { former, group, others }: { readonly former: string; readonly group: string; readonly others: readonly string[] },
): void {
  editCoveredGroups(state, uid, (ids) =>
    ids.filter((id) => others.includes(id)).concat(ids.includes(former) ? group : []),
  );
}

function editCoveredGroups(
  state: State,
  uid: string,
  edit: (ids: readonly string[]) => readonly string[],
): Acknowledgements {
  const status = statusRow(state, uid);
  const editProblem = (one: Occurrence): Occurrence =>
    one.kind === 'unretried-failures' && one.groups ? { ...one, groups: edit(one.groups) } : one;
  const editAll = (one: Acknowledgement): Acknowledgement =>
    one.problems ? { ...one, problems: one.problems.map(editProblem) } : one;
  const edited = {
    taken: status.taken && editAll(status.taken),
    takenProblems: status.takenProblems?.map(editAll) ?? null,
  };
  patchStatus(state, uid, edited);
  return edited;
}

function listOf({ taken, takenProblems }: Acknowledgements): readonly Acknowledgement[] {
  return (takenProblems ?? []).concat(taken ?? []);
}

function without({ taken, takenProblems }: Acknowledgements, kind: AttentionKind): Acknowledgements {
  const isOther = (one: Occurrence): boolean => one.kind !== kind;
  const others = takenProblems?.filter(({ problems }) => problems?.every(isOther));
  return {
    taken: taken?.problems === undefined ? taken : { ...taken, problems: taken.problems.filter(isOther) },
    takenProblems: others?.length ? others : null,
  };
}

function released(all: Acknowledgements, kind: AttentionKind | undefined): Acknowledgements {
  if (kind === undefined) return { taken: null, takenProblems: null };
  const { taken, takenProblems } = without(all, kind);
  return { taken: taken?.problems?.length ? taken : null, takenProblems };
}
