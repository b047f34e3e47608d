/**
 * Liveness checks. After the faults, a cluster must recover within bounded time: one leader, equal states, timely
 * writes and fires, and an outcome for every run.
 */
import { parseAttemptId, parseRunId } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { activeBackfills } from '../../../src/scheduler/state/model/backfill-lookup.ts';
import { type BackfillRow, mayStartNext } from '../../../src/scheduler/state/model/backfill-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { scheduleSummary } from '../../../src/scheduler/state/model/schedule-lookup.ts';
import { checkAllRows, checkStoredRows } from '../checks/row-checks.ts';
import { fireOnTime, writeOn } from '../checks/service.ts';
import { cancelUnplaceable, stopDelayed } from '../checks/unplaceable-runs.ts';
import { check } from '../checks/violation.ts';
import { chance, pick, STREAMS, streamFor } from '../draw.ts';
import type { Membership } from '../faults/membership.ts';
import type { Operator } from '../faults/operator.ts';
import { SLOWEST_MESSAGE_MS, SLOWEST_WRITE_MS } from '../plan.ts';
import { followsLeader, hasSession, stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { drawDeletion } from '../workload/bulk-action-draws.ts';
import type { EventSenders } from '../workload/event-senders.ts';
import { JOB_NAMES } from '../workload/job-draws.ts';
import { pause, unblockAll } from '../workload/pause.ts';
import type { Reads } from '../workload/reads.ts';
import type { Workload } from '../workload/workload.ts';
import { testConflictingLog } from './conflicting-log.ts';
import { testHungDisk } from './hung-disk.ts';
import { testLargeFanOut } from './large-fan-out.ts';
import { testLateOrder } from './late-order.ts';
import { testFalseHints, testLeadershipTransfer } from './leadership.ts';
import { untilMigrated } from './migration.ts';
import { testQueues } from './queue-scenario.ts';
import { testRollback } from './rollback.ts';
import { testServerReplacement } from './server-replacement.ts';
import { testSurviveRestarts } from './survive-restarts.ts';
import { upgrade } from './upgrade.ts';
import { addWorkflowScenario } from './workflow-scenario.ts';

/** Ten maximum election timeouts. */
const ELECTION_WAIT_MS = 12_000;
const SESSIONS_MS = 20_000;
/**
 * Reports of low disk space linger for two heartbeats of the slowest clock, during which the leader may reject requests
 * or transfer leadership.
 */
const LOW_DISK_REPORT_MS = 2_500;
/** Allows for the transfer, the drain, the grace period of remaining attempts, and pending writes. */
const STOP_MS = 30_000;
const WRITE_TIMEOUT_MS = 5_000;
const WRITES = 40;
const QUORUM_WRITES = 20;
/**
 * Allows for the longest `start_within`, run time, retry delays and node timeout, plus a run queued behind all that.
 */
const SETTLE_MS = 1_800_000;
const IDLE_POLL_MS = 250;
const CONVERGENCE_MS = 30_000;
const OUTBOX_MS = 95_000;

/** The participants that the recovery checks need. */
export interface Participants {
  readonly world: World;
  readonly workload: Workload;
  readonly operator: Operator;
  readonly membership: Membership;
  readonly reads: Reads;
  readonly senders: EventSenders;
}

export async function recover({ world, workload, operator, membership, reads, senders }: Participants): Promise<void> {
  // Wait out slow writes, which can make a leader step down, and delayed messages such as timeout-now.
  await world.runFor(Math.max(SLOWEST_WRITE_MS, SLOWEST_MESSAGE_MS, LOW_DISK_REPORT_MS));
  if (world.plan.isQuorumFirst) await testBareQuorum(world, workload);
  await startAndAwaitHealthy(world, world.nodes);
  if (world.plan.spares > 0 || world.invariants.voters.changes > 0) await membership.settle();
  // The following scenarios take servers down, and need all others to be able to vote.
  await world.runUntil(
    () => !world.servers.some((server) => world.raftChecks.hasLostLog(server)),
    CONVERGENCE_MS,
    () => 'all logs to recover',
  );
  if (world.plan.hasAllFields) await checkStoredRows(world);
  await testHungDisk(world, workload);
  await testServerReplacement(world, membership);
  await testRollback(world, workload);
  const { elections } = world.invariants;
  await writeOn(world.servers, { world, workload, name: 'fresh', writes: WRITES });
  await readOnEveryServer(world, reads);
  await fireOnTime(world, workload, 'tick');
  await world.levels.untilRaised();
  await untilMigrated(world);
  // The final scenarios then restart, back up and restore a state with deleted runs.
  for (const name of world.plan.hasAllFields ? JOB_NAMES : []) {
    const deletion = drawDeletion(stateOf(world.steadyLeader), name);
    if (deletion !== undefined) workload.submit(world.steadyLeader, workload.make(deletion));
  }
  await senders.checkService(workload);
  await testLargeFanOut(world, workload);
  await untilIdle(world, workload);
  await untilConverged(world);
  world.invariants.workflows.checkIdle();
  world.invariants.checkRows(world);
  await checkAllRows(world);
  checkAttemptOutcomes(world);
  world.invariants.payloads.verify(world.invariants.deletedJobs);
  world.messages.verify();
  const newElections = world.invariants.elections - elections;
  check(newElections === 0, () => `${newElections} elections without a fault`);
  await testFalseHints(world);
  await testLeadershipTransfer(world, workload, operator);
  await upgrade(world, workload);
  if (world.plan.hasSurviveRestarts) await testSurviveRestarts(world);
  if (world.plan.hasQueueScenario) await testQueues(world);
  if (world.plan.hasWorkflowScenario) await addWorkflowScenario(world);
  await testConflictingLog(world);
  await testLateOrder(world);
}

/**
 * Any connected majority must be able to serve while the other servers are down. It excludes servers that have lost
 * data, since they need others to recover.
 */
async function testBareQuorum(world: World, workload: Workload): Promise<void> {
  const random = streamFor(world.seed, STREAMS.bareQuorum);
  const quorum: SimNode[] = [];
  while (2 * quorum.length <= world.servers.length) {
    quorum.push(
      pick(
        random,
        world.servers.filter(
          (server) =>
            !quorum.includes(server) && !world.raftChecks.hasLostLog(server) && !world.damage.lacksState(server),
        ),
      ),
    );
  }
  const alive = world.nodes.filter((node) => quorum.includes(node) || (!node.config.isServer && chance(random, 0.5)));
  world.trace.add('world', `stops all nodes except ${alive.map((node) => node.name).join()}`);
  for (const node of world.nodes) {
    if (alive.includes(node)) continue;
    node.isKeptDown = true;
    node.crash(random, 'any-subset');
  }
  await startAndAwaitHealthy(world, alive);
  await writeOn(quorum, { world, workload, name: 'core', writes: QUORUM_WRITES });
  await fireOnTime(world, workload, 'core-tick');
  for (const node of world.nodes) node.isKeptDown = false;
  world.trace.add('world', 'restarts the other nodes');
}

async function startAndAwaitHealthy(world: World, nodes: readonly SimNode[]): Promise<void> {
  await world.runUntil(
    () => !nodes.some((node) => node.isStopping || node.hasPendingPromises),
    STOP_MS,
    () => 'pending shutdowns and leadership transfers',
  );
  for (const node of nodes) node.start();
  // Wait for a leader that all voters follow; any other may be about to be deposed.
  await world.runUntil(
    () => nodes.every((node) => !world.invariants.voters.now.voters.includes(node.id) || followsLeader(world, node)),
    ELECTION_WAIT_MS,
    () => 'a leader that all voters follow',
  );
  await world.runUntil(
    () => nodes.every((node) => hasSession(world, node)),
    SESSIONS_MS,
    () => 'a session for every node',
  );
}

async function readOnEveryServer(world: World, reads: Reads): Promise<void> {
  let answered = 0;
  for (let count = 0; count < WRITES; count += 1) {
    reads.ask(world.servers[count % world.servers.length] as SimNode, (isAnswered) => {
      if (isAnswered) answered += 1;
    });
  }
  await world.runUntil(
    () => answered === WRITES,
    WRITE_TIMEOUT_MS,
    () => `${WRITES} reads (${answered} answered)`,
  );
}

/**
 * Stops all schedules and waits for active runs to end, cancelling those that no node can take. It repeats, because a
 * delayed request with an unknown outcome may restore a schedule.
 */
export async function untilIdle(world: World, workload: Workload): Promise<void> {
  const untilMs = world.clock.monotonic() + SETTLE_MS;
  for (;;) {
    for (const name of jobsToUnschedule(world)) await pause(world, workload, name);
    await unblockAll(world, workload, names(world));
    const pending = describePendingWork(world);
    if (pending === '') return;
    stopDelayed(world, workload);
    await cancelUnplaceable(world, workload);
    check(world.clock.monotonic() < untilMs, () => `runs did not finish within ${SETTLE_MS / 1000} s: ${pending}`);
    await world.runFor(IDLE_POLL_MS);
  }
}

function jobsToUnschedule(world: World): readonly string[] {
  const isScheduled = ({ schedule, parentJob, after }: Job) =>
    schedule !== '@manually' || parentJob !== '' || after !== null;
  return jobs(world).flatMap((job) => (isScheduled(job) || job.disabled || job.blackout !== null ? [job.name] : []));
}

function names(world: World): readonly string[] {
  return jobs(world).map(({ name }) => name);
}

function jobs(world: World): readonly Job[] {
  const state = stateOf(world.steadyLeader);
  return [...world.invariants.ledger.uids].flatMap((uid) => state.get(keys.job(uid))?.job ?? []);
}

function describePendingWork(world: World): string {
  const state = stateOf(world.steadyLeader);
  for (const uid of world.invariants.ledger.uids) {
    const { openRuns = 0, delayedRuns = 0 } = state.get(keys.status(uid)) ?? {};
    const pending = openRuns + delayedRuns;
    if (pending > 0) return `${state.get(keys.job(uid))?.job.name} has ${pending} open runs`;
    if ((scheduleSummary(state, uid)?.timerMs ?? null) !== null) return `a schedule of ${uid} has not expired`;
    if (activeBackfills(state, uid).some(willContinue)) return `a backfill of ${uid} has times left`;
    const fires = world.invariants.ledger.openCount(uid);
    if (fires > 0) return `${state.get(keys.job(uid))?.job.name} has ${fires} open fires`;
  }
  const { waits, messages } = state.meta;
  if (waits > 0) return `${waits} runs are waiting`;
  return (messages?.due ?? 0) > 0 ? `${messages?.due} notifications are due` : '';
}

/** `untilIdle` lifts pauses, enables jobs (`not-found`) and drains backlogs. Other refusals may be permanent. */
function willContinue(backfill: BackfillRow): boolean {
  const { blocker } = backfill;
  if (!mayStartNext(backfill)) return false;
  return blocker === null || blocker === 'paused' || ['not-found', 'overloaded'].includes(blocker.code);
}

async function untilConverged(world: World): Promise<void> {
  const isEqual = (): boolean =>
    world.servers.every((node) => {
      const progress = node.running?.progress();
      const isCaughtUp = progress?.appliedIndex === world.invariants.lastIndex;
      return isCaughtUp && progress.storedIndex === progress.appliedIndex && !world.raftChecks.hasLostLog(node);
    });
  await world.runUntil(isEqual, CONVERGENCE_MS, () => 'equal, flushed states and recovered logs');
  const hashes = world.servers.map((node) => stateOf(node).rowHash());
  check(new Set(hashes).size === 1, () => `the servers' row hashes differ: ${hashes.join(' ')}`);
  await emptyOutboxes(world);
}

/** The outbox drops an acknowledged result once two servers have its output, which is resent at least every 30 s. */
async function emptyOutboxes(world: World): Promise<void> {
  const untilMs = world.clock.monotonic() + OUTBOX_MS;
  for (let sizes = await outboxSizes(world); sizes.some((size) => size > 0); sizes = await outboxSizes(world)) {
    check(world.clock.monotonic() < untilMs, () => `outboxes still hold ${sizes.join(' ')} results`);
    await world.runFor(1_000);
  }
}

async function outboxSizes(world: World): Promise<readonly number[]> {
  const sizes: number[] = [];
  for (const node of world.nodes) {
    node.running?.work.executor.ask({ type: 'inspect' }, 1_000, (outcome) => {
      if (outcome.type === 'answer' && outcome.answer.type === 'state') sizes.push(outcome.answer.outbox);
    });
  }
  await world.runFor(100);
  check(sizes.length === world.nodes.length, () => `only ${sizes.length} executor actors responded`);
  return sizes;
}

/** Each attempt that was started has an outcome, unless its job is gone. */
function checkAttemptOutcomes(world: World): void {
  const { starts, finished, lateFinishes, deletedJobs } = world.invariants;
  for (const execution of starts.keys()) {
    if (finished.has(execution) || lateFinishes.has(execution)) continue;
    const uid = parseRunId(parseAttemptId(execution)?.run ?? '')?.uid;
    check(uid !== undefined && deletedJobs.has(uid), () => `${execution} was started but has no outcome`);
  }
}
