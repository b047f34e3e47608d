/**
 * The short encoding of a plain success, which most stored rows of a busy cluster are. It has the values that differ
 * between such runs, without their names, followed by whatever else is unusual. This format must never change.
 */
import { causeOfRun } from '../../../jobs/ids.ts';
import { type AttemptRow, NEVER_MS } from './rows.ts';
import type { EndedRun } from './run-row.ts';

type RunValues = readonly [
  id: string,
  job: string,
  group: string,
  createdMs: number,
  finishedMs: number,
  number: number,
];
type AttemptValues = readonly [
  node: string,
  nodeName: string,
  session: number,
  fence: number,
  assignedMs: number,
  startedMs: number | null,
  finishedMs: number | null,
];

export type PackedRun = readonly [RunValues, Partial<EndedRun>, AttemptValues, Partial<AttemptRow>];

/** The run must have `isPacked`. Its only attempt has then started, and it has a number. */
export function packRun(run: EndedRun): PackedRun {
  const attempt = run.attempt as AttemptRow;
  const { id, node, nodeName, session, fence, assignedMs, startedMs, finishedMs } = attempt;
  const ofRun: RunValues = [run.id, run.job, run.group, run.createdMs, run.finishedMs, run.number as number];
  const ofAttempt: AttemptValues = [node, nodeName, session, fence, assignedMs, startedMs, finishedMs];
  return [
    ofRun,
    differences(run, usualRun(ofRun, attempt)),
    ofAttempt,
    differences(attempt, usualAttempt(ofAttempt, id)),
  ];
}

export function unpackRun([ofRun, restOfRun, ofAttempt, restOfAttempt]: PackedRun): EndedRun {
  const attempt = Object.assign(usualAttempt(ofAttempt, `${ofRun[0]}-0-1`), restOfAttempt);
  return Object.assign(usualRun(ofRun, attempt), restOfRun);
}

function usualRun([id, job, group, createdMs, finishedMs, number]: RunValues, attempt: AttemptRow): EndedRun {
  return {
    type: 'run',
    id,
    job,
    group,
    targets: 1,
    attempts: 1,
    cause: causeOfRun(id),
    createdMs,
    scheduledAtMs: null,
    attempt,
    hasStarted: true,
    phase: 'succeeded',
    finishedMs,
    reason: '',
    number,
    isPacked: true,
  };
}

function usualAttempt(
  [node, nodeName, session, fence, assignedMs, startedMs, finishedMs]: AttemptValues,
  id: string,
): AttemptRow {
  return {
    type: 'execution',
    id,
    node,
    nodeName,
    session,
    fence,
    tries: 0,
    startByMs: NEVER_MS,
    assignedMs,
    state: 'succeeded',
    reason: '',
    startedMs,
    finishedMs,
    exitCode: null,
    signal: null,
    result: null,
    outputTail: '',
    outputBytes: 0,
    storedBytes: 0,
  };
}

function differences<Row extends object>(row: Row, usual: Row): Partial<Row> {
  const different: Partial<Row> = {};
  for (const field of Object.keys(row) as (keyof Row)[]) if (row[field] !== usual[field]) different[field] = row[field];
  return different;
}
