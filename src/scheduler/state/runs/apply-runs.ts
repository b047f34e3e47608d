/** Creates runs, and assigns them to nodes or makes them wait for a slot. `apply-ends.ts` ends them. */
import { executionIdOf, orderedRunIdOf, partsOfRun, type RunOrder, runIdOf } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { hasUnits } from '../../../jobs/placement/concurrency-limit.ts';
import { CAUSE, type Cause, isRequestedCause, type NodeShortage } from '../../../jobs/run.ts';
import { isRetriedWhenLost } from '../../../jobs/runs/retry.ts';
import {
  type ApplyContext,
  hasUniqueId,
  jobRow,
  patchRun,
  patchStatus,
  runRow,
  statusRow,
} from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { parentRunsSince } from '../dependencies/parent-runs.ts';
import { fireTimeOf } from '../history/fires.ts';
import { acquireUnits, chargeRateLimits } from '../limits/shared-limits.ts';
import type { AssignItem, Target } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import { type ExecutionRow, type JobRow, NEVER_MS, type NodeRow, type RunRow, type WaitRow } from '../model/rows.ts';
import { notifyStart } from '../notifications/run-notifications.ts';
import { watchWait } from '../notifications/sla-deadlines.ts';
import { blockerOf, needsUnits } from '../queue/blocker.ts';
import { placeAfterWait } from '../queue/busy-nodes.ts';
import { addWait, endWait, findWait, replaceWait } from '../queue/job-queue.ts';
import { chargeKeyRate, isKeyBusy, joinKey, revokeTurns } from '../queue/key-turns.ts';
import { queueKeyOfJob } from '../queue/serial-queues.ts';
import { startByOf, waitDeadlines } from '../queue/start-deadlines.ts';
import { enterWorkflow, type Lineage } from '../workflows/membership.ts';
import { insertRun, markRunning } from './transitions.ts';

/** The cause of a run. */
export type Origin = (ScheduledOrigin | UnscheduledOrigin) & {
  /** Further fields of the run that decide where and when it may start. */
  readonly fields?: Pick<RunRow, 'change' | 'readsSecrets' | 'leftOut' | 'parents' | 'needsSinceMs' | 'afterBatch'>;
  /** Default: the root of a workflow run for the current time, if the job has children. */
  readonly lineage?: Lineage;
};

interface ScheduledOrigin {
  readonly cause: typeof CAUSE.schedule;
  readonly scheduledAtMs: number;
  readonly beginsMs?: number;
}

interface UnscheduledOrigin {
  readonly cause: Exclude<Cause, typeof CAUSE.schedule>;
  readonly scheduledAtMs: null;
  readonly triggeredMs?: number;
  /** The run is delayed until this time. Absent: no delay. */
  readonly beginsMs?: number;
  /** Concurrency key of its serial queue. Absent: the job's queue, if any. */
  readonly line?: string;
  /** A higher priority goes first among the job's waiting runs. */
  readonly priority?: number;
}

/** Creates a run and returns its id. With `isQueued`, the run first waits for the job's other runs to end. */
export function createRun(
  applying: ApplyContext,
  row: JobRow,
  origin: Origin,
  targets: readonly Target[],
  isQueued = false,
): string {
  const { state, loggedMs, signature } = applying;
  const { uid, job } = row;
  const status = statusRow(state, uid);
  const order = nextRunOrder(applying, uid);
  const id = newRunId(uid, origin, order);
  const [, key] = partsOfRun(id);
  const wanted: Pick<UnscheduledOrigin, 'line' | 'beginsMs' | 'priority'> = origin;
  const { line = queueKeyOfJob(job) } = wanted;
  const { beginsMs = 0 } = wanted;
  const isBehind = line !== undefined && beginsMs <= loggedMs && isKeyBusy(applying, row, line);
  const isDelayed = isBehind || beginsMs > loggedMs;
  const lacksUnits = !isDelayed && !hasUnits(state.limits, job.limits, loggedMs, targets.length);
  const nodes = isDelayed || isQueued || lacksUnits ? null : openNodes(state, targets);
  const startByMs = startByOf(applying, row, origin.scheduledAtMs, status.nextMs);
  const { fields = {}, lineage = { type: 'root', logicalMs: loggedMs } } = origin;
  const mayBeStep = lineage.type !== 'root' || status.children.length > 0;
  const workflow = mayBeStep ? enterWorkflow(applying, row, { id, ...fields }, { lineage, order }) : undefined;
  const run = insertRun(applying, {
    type: 'run',
    id,
    job: job.name,
    cause: origin.cause,
    state: isDelayed ? 'delayed' : 'pending',
    reason: isQueued || isBehind ? 'overlap' : lacksUnits ? 'limit' : '',
    scheduledAtMs: origin.scheduledAtMs,
    createdMs: loggedMs,
    finishedMs: null,
    startByMs,
    group: `${order.createdMs}${String(order.ordinal).padStart(6, '0')}`,
    targets: 0,
    openTargets: 0,
    succeeded: 0,
    failed: 0,
    cancelled: 0,
    attempts: 0,
    hasStarted: false,
    ...(origin.cause === CAUSE.schedule || origin.triggeredMs === undefined ? {} : { triggeredMs: origin.triggeredMs }),
    ...(isRequestedCause(origin.cause) ? signature : {}),
    ...(isBehind ? { isBehind } : isDelayed ? { beginsMs } : {}),
    ...(line === undefined ? {} : { line }),
    ...(wanted.priority === undefined ? {} : { priority: wanted.priority }),
    ...(workflow === undefined ? {} : { workflow }),
    ...fields,
  });
  if (isBehind || !isDelayed) joinKey(applying, row, run);
  if (isQueued && !isDelayed) patchStatus(state, uid, { queued: key });
  else if (nodes !== null && !isBlocked(applying, run, nodes.length))
    startRun(applying, row, run, nodes, acquireUnits(applying, job, nodes.length));
  else if (!isDelayed) waitForSlot(applying, row, id, startByMs);
  return id;
}

/** Whether a new run would be blocked in the queue. The leader may have chosen its nodes before a pause or an edit. */
function isBlocked({ state, loggedMs }: ApplyContext, run: RunRow, attempts: number): boolean {
  return (
    blockerOf(
      state,
      run,
      { type: 'wait', ...firstWait(run.id, loggedMs), untilMs: NEVER_MS },
      { nowMs: loggedMs, attempts },
    ) !== null
  );
}

function firstWait(run: string, fromMs: number): Omit<WaitRow, 'type' | 'untilMs'> {
  return { run, ordinal: null, fromMs, node: null, attempt: 1, tries: 0 };
}

function startRun(
  applying: ApplyContext,
  row: JobRow,
  run: RunRow,
  nodes: readonly NodeRow[],
  change: Partial<RunRow>,
): void {
  const { attempts: attempt } = markRunning(applying.state, run, nodes.length, { attempts: 1, ...change });
  chargeKeyRate(applying, row, run);
  assignTargets(applying, run.id, nodes, { job: row.job, startByMs: run.startByMs, attempt });
  if (attempt === 1) notifyStart(applying, row, run.id);
}

/** Lets the queued run wait for a slot, now that the job's other runs have ended. */
export function releaseQueued(applying: ApplyContext, row: JobRow, key: string): void {
  const { state } = applying;
  patchStatus(state, row.uid, { queued: null });
  startWaiting(applying, row, state.get<RunRow>(keys.run(row.uid, key)) as RunRow);
}

/** Starts the wait for a slot, with a fresh start deadline, for a run that was delayed or queued. */
export function startWaiting(applying: ApplyContext, row: JobRow, { id, cause, scheduledAtMs }: RunRow): void {
  const { state } = applying;
  // The next scheduled run does not supersede a backfill.
  const dueMs = cause === CAUSE.backfill ? null : scheduledAtMs;
  const startByMs = startByOf(applying, row, dueMs, statusRow(state, row.uid).nextMs);
  const reason = hasUnits(state.limits, row.job.limits, applying.loggedMs) ? '' : 'limit';
  patchRun(state, ...partsOfRun(id), { reason, startByMs });
  waitForSlot(applying, row, id, startByMs);
}

function waitForSlot(applying: ApplyContext, job: JobRow, run: string, untilMs: number): void {
  const fromMs = applying.loggedMs;
  const row = runRow(applying.state, run);
  const first = row.priority === undefined ? {} : { priority: row.priority };
  const until = waitDeadlines(applying, { run, ordinal: null }, untilMs);
  addWait(applying, { run, ordinal: null, fromMs, ...until, node: null, attempt: 1, tries: 0, ...first });
  if (fireTimeOf(row) !== null) watchWait(applying, job, fromMs, untilMs);
}

/** Takes the wait of a run that has lost its turn out of its lane. */
function suspendWait(applying: ApplyContext, run: string): void {
  const { state } = applying;
  const wait = state.get<WaitRow>(keys.wait(run, null)) as WaitRow;
  replaceWait(applying, { ...wait, untilMs: wait.endMs ?? wait.untilMs, isBehind: true });
  patchRun(state, ...partsOfRun(run), { reason: 'overlap' });
}

/** Resumes the wait of a run that gave up its turn in a serial queue. `untilMs` is the time of the next check. */
export function resumeWait(applying: ApplyContext, run: string, untilMs?: number): void {
  const { state } = applying;
  const { isBehind: _behind, ...before } = state.get<WaitRow>(keys.wait(run, null)) as WaitRow;
  const { endMs = before.untilMs } = before;
  const until = untilMs === undefined ? waitDeadlines(applying, before, endMs) : { untilMs, endMs };
  replaceWait(applying, { ...before, ...until });
  patchRun(state, ...partsOfRun(run), { reason: '' });
}

/** A scheduled time fires once, so it identifies its run. No other id depends on text that a caller supplies. */
function newRunId(uid: string, origin: Origin, order: RunOrder): string {
  if (origin.cause === CAUSE.schedule) return runIdOf(uid, origin.cause, origin.scheduledAtMs);
  return orderedRunIdOf(uid, origin.cause, order);
}

/** Applies one `assign` item: a whole waiting run, or the retry of one target. */
export function assignWaiting(applying: ApplyContext, item: AssignItem): void {
  const { state, events, loggedMs } = applying;
  const waiting = findWait(applying, item.run, item.ordinal);
  if (waiting === undefined) return;
  const { run, ordinal } = item;
  // A run that is pending again keeps its single target.
  const isFirst = ordinal === null && waiting.attempt === 1;
  const { targets, ...leftOut } = isFirst
    ? placeAfterWait(state, run, item.targets)
    : { targets: item.targets.slice(0, 1) };
  const nodes = openNodes(state, targets);
  const owner = jobRow(state, partsOfRun(run)[0]) as JobRow;
  const { job } = owner;
  const row = runRow(state, run);
  if (nodes === null || blockerOf(state, row, waiting, { nowMs: loggedMs, attempts: targets.length }) !== null) {
    events.push({ type: 'waiting', wait: waiting });
    return;
  }
  const revoked = ordinal === null ? revokeTurns(applying, owner, row) : [];
  for (const id of revoked) suspendWait(applying, id);
  if (revoked.length > 0) return;
  endWait(applying, run, ordinal);
  const { attempt, tries, untilMs, endMs = 0 } = waiting;
  if (!needsUnits(waiting)) chargeRateLimits(applying, job);
  const units = needsUnits(waiting) ? acquireUnits(applying, job, nodes.length) : {};
  if (ordinal === null) {
    const parents = row.needsSinceMs === undefined ? null : parentRunsSince(state, owner, row.needsSinceMs);
    return startRun(applying, owner, row, nodes, {
      attempts: attempt,
      ...units,
      ...leftOut,
      ...(parents === null ? {} : { parents }),
    });
  }
  patchRun(state, ...partsOfRun(run), { attempts: Math.max(attempt, row.attempts), ...units });
  if (row.targets === 1) chargeKeyRate(applying, owner, row);
  assignTargets(applying, run, nodes, { job, startByMs: Math.max(untilMs, endMs), ordinal, attempt, tries });
}

interface Attempt {
  readonly job: Job;
  readonly startByMs: number;
  /** These three are absent for a run's first assignment. */
  readonly ordinal?: number;
  readonly attempt?: number;
  readonly tries?: number;
}

/** Assigns one target to each node, numbered from `ordinal`. */
function assignTargets(applying: ApplyContext, run: string, nodes: readonly NodeRow[], wanted: Attempt): void {
  const { state, loggedMs, events } = applying;
  const { ordinal: first = 0, attempt = 1 } = wanted;
  const [uid, key] = partsOfRun(run);
  const blank = blankExecution(applying, wanted);
  const isUnique = attempt === 1 && hasUniqueId(runRow(state, run));
  nodes.forEach(({ node, name, session }, position) => {
    const ordinal = first + position;
    const id = executionIdOf(run, ordinal, attempt);
    if (attempt > 1) countAttempt(state, run, ordinal, attempt);
    state.create(keys.execution(uid, key, ordinal, attempt), { ...blank, id, node, nodeName: name, session }, isUnique);
    state.create(keys.open(id), { type: 'open', node, session, assignedMs: loggedMs }, isUnique);
    events.push({ type: 'assigned', execution: id, node, session, term: state.meta.appliedTerm });
  });
}

/** Template for all targets. It includes placeholder fields, because property order is part of a row's stored bytes. */
function blankExecution({ index, loggedMs }: ApplyContext, { job, tries = 0, startByMs }: Attempt): ExecutionRow {
  return {
    type: 'execution',
    id: '',
    node: '',
    nodeName: '',
    session: 0,
    fence: index,
    tries,
    startByMs,
    assignedMs: loggedMs,
    ...(tries < job.retries && isRetriedWhenLost(job, tries + 1) ? { isTriedAgain: true } : {}),
    ...(job.executor === 'worker' && job.leaseMs !== null ? { leaseMs: job.leaseMs } : {}),
    state: 'assigned',
    reason: '',
    startedMs: null,
    finishedMs: null,
    exitCode: null,
    signal: null,
    result: null,
    outputTail: '',
    outputBytes: 0,
    storedBytes: 0,
  };
}

/** Stores a target's attempt count on its first attempt. Single-target runs keep the count in the run row. */
function countAttempt(state: State, run: string, ordinal: number, attempt: number): void {
  if (runRow(state, run).targets === 1) return;
  const key = keys.execution(...partsOfRun(run), ordinal, 1);
  state.put(key, { ...(state.get<ExecutionRow>(key) as ExecutionRow), attempts: attempt });
}

/** Returns the targets' nodes, or null if there are none or any has since changed session or been drained. */
function openNodes(state: State, targets: readonly Target[]): readonly NodeRow[] | null {
  const nodes: NodeRow[] = [];
  for (const { node, session } of targets) {
    const row = state.get<NodeRow>(keys.node(node));
    if (row?.isOpen !== true || row.session !== session || row.isDrained === true) return null;
    nodes.push(row);
  }
  return nodes.length === 0 ? null : nodes;
}

/** Returns what orders and identifies the job's next run or workflow run. */
export function nextRunOrder({ state, loggedMs, index }: ApplyContext, uid: string): RunOrder {
  const { groupMs, groupOrdinal } = statusRow(state, uid);
  const isFull = groupOrdinal + 1 >= 1_000_000;
  const createdMs = Math.max(loggedMs, isFull ? groupMs + 1 : groupMs);
  const ordinal = createdMs === groupMs ? groupOrdinal + 1 : 0;
  patchStatus(state, uid, { groupMs: createdMs, groupOrdinal: ordinal });
  return { createdMs, ordinal, index };
}

/** Stores the latest node shortage on a pending run, to explain a later miss. */
export function recordNodeShortage(state: State, run: string, lack: NodeShortage | undefined): void {
  const key = keys.run(...partsOfRun(run));
  const row = lack === undefined ? undefined : state.get<RunRow>(key);
  if (lack !== undefined && row?.state === 'pending') state.put(key, { ...row, lack });
}
