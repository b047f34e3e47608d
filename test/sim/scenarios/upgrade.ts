/**
 * A rolling upgrade without other faults, while jobs fire every second. No scheduled time may be missed, no attempt
 * lost or late, and no available node omitted from an all-nodes run. The servers return with a newer build, and the
 * cluster must reach its feature level.
 */
import type { Random } from '../../../src/base/random.ts';
import { statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { AttemptRow, FireRow } from '../../../src/scheduler/state/model/rows.ts';
import { type HistoryEntry, historyEntry } from '../../../src/scheduler/state/model/run-history.ts';
import { attemptOf } from '../../../src/scheduler/state/model/run-lookup.ts';
import { type RunRow, reasonOf } from '../../../src/scheduler/state/model/run-row.ts';
import { check } from '../checks/violation.ts';
import { pick, STREAMS, streamFor } from '../draw.ts';
import type { Plan } from '../plan.ts';
import { followsLeader, hasSession, stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { pause } from '../workload/pause.ts';
import type { Workload } from '../workload/workload.ts';

/** With fewer servers, losing one loses the quorum. */
const SERVERS_MIN = 3;
/** The in-flight capacity needed for one second of runs on a fleet. */
const ENTRIES_MIN = 16;
const BYTES_MIN = 16 * 1024;
const WRITE_TIMEOUT_MS = 5_000;
const STOP_MS = 15_000;
const START_MS = 20_000;
const STOP_TIMEOUTS = { transferMs: 2_000, drainMs: 5_000 };
/** Attempts finish well within the drain timeout. */
const RUN_MS_MAX = 100;
/** Long enough for orders and responses to be in flight when the leader stops. */
const DELAY_MS_MAX = 20;
const OUTAGE_MS_MAX = 3_000;
/** Allows for a failover, including the new leader's wait for nodes to report. */
const LATENESS_MS_MAX = 5_000;
/** A node whose session is this old is known to be alive. */
const PROPAGATION_MS = 1_000;
const SETTLE_MS = 10_000;
/** The jobs are staggered, so that one is always due soon after a leader stops. */
const JOBS = 5;
const PUT_EVERY_MS = 190;

interface SavedJob {
  readonly name: string;
  readonly uid: string;
  readonly targets: 'all' | number;
}

/** Plans with a tiny replication window cannot sustain this load, and would correctly miss runs. */
function canSustainLoad({ appendEntriesMax, inflightMessagesMax, inflightBytesMax }: Plan): boolean {
  return appendEntriesMax * inflightMessagesMax >= ENTRIES_MIN && inflightBytesMax >= BYTES_MIN;
}

/** A period in which a node was available, from its session start until its shutdown began. */
interface Uptime {
  readonly node: SimNode;
  readonly fromMs: number;
  untilMs: number;
}

export async function upgrade(world: World, workload: Workload): Promise<void> {
  if (!world.plan.isUpgraded || world.servers.length < SERVERS_MIN || !canSustainLoad(world.plan)) return;
  world.trace.add('world', 'is upgraded');
  const times = { runMsMax: RUN_MS_MAX, delayMsMax: DELAY_MS_MAX, outageMsMax: OUTAGE_MS_MAX };
  world.plan = { ...world.plan, ...times, failedShare: 0, newerShare: 1 };
  const jobs: SavedJob[] = [];
  for (let number = 1; number <= JOBS; number += 1) {
    jobs.push(await saveJob(world, workload, `upgrade-${number}`, number === 1 ? 1 : 'all'));
    await world.runFor(PUT_EVERY_MS);
  }
  const uptimes = await restartAll(world);
  for (const { name } of jobs) await pause(world, workload, name);
  await world.runFor(SETTLE_MS);
  await world.levels.untilRaised();
  const state = stateOf(world.steadyLeader);
  for (const { uid, targets } of jobs) {
    checkFires(state, uid);
    checkRuns(state, uid, targets === 'all' ? uptimes : []);
  }
}

async function restartAll(world: World): Promise<readonly Uptime[]> {
  const random = streamFor(world.seed, STREAMS.upgrade);
  const uptimes = new Map<SimNode, Uptime>();
  const endedUptimes: Uptime[] = [];
  const fromMs = world.clock.now();
  for (const node of world.nodes) uptimes.set(node, { node, fromMs, untilMs: Number.POSITIVE_INFINITY });
  for (const node of shuffled(random, world.nodes)) {
    const uptime = uptimes.get(node);
    if (uptime !== undefined) endedUptimes.push({ ...uptime, untilMs: world.clock.now() });
    await restart(world, node);
    uptimes.set(node, { node, fromMs: world.clock.now(), untilMs: Number.POSITIVE_INFINITY });
  }
  return [...endedUptimes, ...uptimes.values()];
}

async function restart(world: World, node: SimNode): Promise<void> {
  const { incarnations } = node;
  let isDrained = false;
  world.trace.add(node.name, 'is asked to stop for its upgrade');
  node.stop(STOP_TIMEOUTS, () => {
    isDrained = true;
  });
  await world.runUntil(
    () => !node.isUp,
    STOP_MS,
    () => `${node.name} to stop`,
  );
  check(isDrained, () => `${node.name} stopped for its upgrade without draining`);
  await world.runUntil(
    () =>
      node.incarnations > incarnations &&
      hasSession(world, node) &&
      (!node.config.isServer || followsLeader(world, node)),
    START_MS,
    () => `${node.name} to rejoin after its upgrade`,
  );
}

async function saveJob(world: World, workload: Workload, name: string, targets: 'all' | number): Promise<SavedJob> {
  let uid = '';
  const job = { ...PLAIN_JOB, name, schedule: '@every 1s', targets, keepRuns: 1_000, startWithinMs: null };
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }), (answer) => {
    if (answer?.type === 'done' && answer.result.type === 'job') uid = answer.result.job.uid;
  });
  await world.runUntil(
    () => uid !== '',
    WRITE_TIMEOUT_MS,
    () => `job '${name}' to be saved`,
  );
  return { name, uid, targets };
}

/** Every fire from before the schedule was stopped must have run. */
function checkFires(state: State, uid: string): void {
  const { fireHead } = statusRow(state, uid);
  for (let key = fireHead; key !== null;) {
    const fire = state.get(keys.fire(uid, key)) as FireRow;
    check(
      fire.outcome === 'ran' || fire.generation > 1,
      () =>
        `${fire.count} fires of ${uid} since ${fire.firstMs} were ${fire.outcome} ${fire.reason} during the upgrade`,
    );
    key = fire.older;
  }
}

function checkRuns(state: State, uid: string, uptimes: readonly Uptime[]): void {
  const { finishedFirst, finishedNext } = statusRow(state, uid);
  for (let number = finishedFirst; number < finishedNext; number += 1) {
    const { run: key } = historyEntry(state, uid, number) as HistoryEntry;
    const run = state.get(keys.run(uid, key)) as RunRow;
    check(run.phase === 'succeeded', () => `${run.id} was ${run.phase} ${reasonOf(run)} during the upgrade`);
    const firstAttempts: AttemptRow[] = [];
    for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
      const attempts = attemptsOf(state, run, ordinal);
      const [assigned] = attempts;
      const last = attempts.at(-1);
      if (assigned !== undefined) firstAttempts.push(assigned);
      // The node was shutting down when the order arrived and did not return in time, so the run omits it.
      if (last?.state === 'refused') continue;
      const latenessMs = (last?.startedMs ?? Number.POSITIVE_INFINITY) - (run.scheduledAtMs ?? 0);
      check(latenessMs <= LATENESS_MS_MAX, () => `${last?.id} started ${latenessMs} ms late during the upgrade`);
    }
    for (const { node, fromMs, untilMs } of uptimes) {
      const assignedMs = firstAttempts[0]?.assignedMs ?? 0;
      if (node.config.slots === 0 || assignedMs < fromMs + PROPAGATION_MS || assignedMs >= untilMs) continue;
      check(
        firstAttempts.some((execution) => execution.node === node.id),
        () => `all-nodes run ${run.id} omitted the available node ${node.name}`,
      );
    }
  }
}

function attemptsOf(state: State, run: RunRow, ordinal: number): readonly AttemptRow[] {
  const attempts: AttemptRow[] = [];
  for (;;) {
    const row = attemptOf(state, run, ordinal, attempts.length + 1);
    if (row === undefined) return attempts;
    attempts.push(row);
  }
}

function shuffled<Item>(random: Random, items: readonly Item[]): readonly Item[] {
  const remaining = [...items];
  const order: Item[] = [];
  while (remaining.length > 0) {
    const item = pick(random, remaining);
    remaining.splice(remaining.indexOf(item), 1);
    order.push(item);
  }
  return order;
}
