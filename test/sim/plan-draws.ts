/** Swarm testing: each seed enables a random subset of the faults, each at a random intensity. */
import type { Random } from '../../src/base/random.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { between, chance, pick, STREAMS, streamFor } from './draw.ts';
import { NO_JOB_BURSTS, type Plan, QUIET, SLOWEST_MESSAGE_MS, SLOWEST_WRITE_MS } from './plan.ts';
import { FLEET_MAX, VOTERS_MAX } from './runtime/members.ts';

export function drawPlan(seed: number): Plan {
  const random = streamFor(seed, STREAMS.plan);
  const hasMembershipChanges = chance(random, 0.4);
  const fields = drawFields(streamFor(seed, STREAMS.fields));
  return {
    ...drawMembers(random, hasMembershipChanges),
    ...drawNetwork(random),
    ...drawDisks(random),
    ...drawProcesses(random),
    ...drawLimits(random),
    ...drawWork(random),
    ...drawDivergenceFaults(streamFor(seed, STREAMS.divergence), hasMembershipChanges),
    ...drawFleet(streamFor(seed, STREAMS.fleet)),
    // A server outside the cluster when the feature level rises would be too old to join.
    newerShare: hasMembershipChanges ? 0 : betweenOrZero(streamFor(seed, STREAMS.levels), 0.1, 1),
    ...drawLevel(streamFor(seed, STREAMS.initialLevels)),
    hasMigration: fields.hasAllFields && !hasMembershipChanges && chance(streamFor(seed, STREAMS.migrationPlan), 0.5),
    ...drawLowDisk(streamFor(seed, STREAMS.lowDisk)),
    ...drawNotifications(streamFor(seed, STREAMS.notifications)),
    ...drawFinalScenarios(streamFor(seed, STREAMS.finalScenarios)),
    rowMs: drawRowMs(streamFor(seed, STREAMS.costs)),
    ...drawWorkers(streamFor(seed, STREAMS.workers)),
    ...fields,
    ...drawJobBursts(streamFor(seed, STREAMS.jobBurstPlan), fields.hasAllFields),
    hasOldZones: chance(streamFor(seed, STREAMS.zones), 0.3),
    ...drawCopies(streamFor(seed, STREAMS.staleCopies), hasMembershipChanges),
    membershipEveryMs: hasMembershipChanges ? between(random, 300, 10_000) : 0,
    // Choosing a quorum is ambiguous while membership changes.
    isQuorumFirst: !hasMembershipChanges && chance(random, 0.5),
  };
}

type Part<Keys extends keyof Plan> = Pick<Plan, Keys>;

/** A random value in the range, or 0 (disabled) in half of the seeds. */
function betweenOrZero(random: Random, low: number, high: number): number {
  return chance(random, 0.5) ? between(random, low, high) : 0;
}

function fromAnyRange(random: Random, ...ranges: readonly (readonly [low: number, high: number])[]): number {
  const [low, high] = pick(random, ranges);
  return between(random, low, high);
}

function drawMembers(random: Random, hasMembershipChanges: boolean): Part<'voters' | 'agents' | 'spares'> {
  const voters = chance(random, 0.5) ? 3 : pick(random, [1, 2, 4, 5, 5, 6, 7]);
  const spares = hasMembershipChanges ? Math.min(VOTERS_MAX - voters, pick(random, [0, 1, 1, 2])) : 0;
  return { voters, spares, agents: pick(random, [0, 1, 2, 2, 3]) };
}

function drawNetwork(
  random: Random,
): Part<
  | 'lossShare'
  | 'duplicateShare'
  | 'delayMsMax'
  | 'slowShare'
  | 'slowMsMax'
  | 'partitionEveryMs'
  | 'partitionMsMax'
  | 'clogEveryMs'
  | 'clogMsMax'
  | 'downEveryMs'
  | 'downMsMax'
  | 'hintLossShare'
  | 'hintSlowShare'
  | 'hintSlowMsMax'
  | 'wrongHintEveryMs'
> {
  return {
    lossShare: betweenOrZero(random, 0.01, 0.3),
    duplicateShare: betweenOrZero(random, 0.01, 0.5),
    delayMsMax: fromAnyRange(random, [1, 10], [10, 150]),
    slowShare: betweenOrZero(random, 0.001, 0.05),
    slowMsMax: between(random, 200, SLOWEST_MESSAGE_MS),
    partitionEveryMs: betweenOrZero(random, 3_000, 30_000),
    partitionMsMax: between(random, 500, 15_000),
    clogEveryMs: betweenOrZero(random, 1_000, 15_000),
    clogMsMax: fromAnyRange(random, [100, 3_000], [3_000, 20_000]),
    downEveryMs: chance(random, 0.3) ? between(random, 10_000, 60_000) : 0,
    downMsMax: fromAnyRange(random, [100, 2_000], [2_000, 15_000]),
    hintLossShare: betweenOrZero(random, 0.05, 1),
    hintSlowShare: betweenOrZero(random, 0.05, 0.5),
    hintSlowMsMax: between(random, 50, 3_000),
    wrongHintEveryMs: betweenOrZero(random, 100, 5_000),
  };
}

function drawDisks(
  random: Random,
): Part<'writeDelayMsMax' | 'stallEveryMs' | 'stallMsMax' | 'diskFailEveryMs' | 'diskFlakeEveryMs'> {
  return {
    writeDelayMsMax: chance(random, 0.1)
      ? between(random, 60, SLOWEST_WRITE_MS)
      : fromAnyRange(random, [0, 5], [5, 60]),
    stallEveryMs: betweenOrZero(random, 2_000, 20_000),
    stallMsMax: fromAnyRange(random, [100, 3_000], [1_000, 10_000]),
    diskFailEveryMs: betweenOrZero(random, 5_000, 60_000),
    diskFlakeEveryMs: betweenOrZero(random, 5_000, 60_000),
  };
}

function drawProcesses(
  random: Random,
): Part<
  | 'crashEveryMs'
  | 'outageMsMax'
  | 'crashAtStartShare'
  | 'loopStallEveryMs'
  | 'loopStallMsMax'
  | 'pauseEveryMs'
  | 'pauseMsMax'
  | 'isThreaded'
  | 'hopMsMax'
  | 'threadDeathEveryMs'
  | 'secondProcessEveryMs'
  | 'skewEveryMs'
  | 'skewMsMax'
  | 'jumpEveryMs'
  | 'driftMax'
> {
  const isThreaded = chance(random, 0.5);
  return {
    crashEveryMs: betweenOrZero(random, 2_000, 20_000),
    outageMsMax: fromAnyRange(random, [100, 2_000], [2_000, 30_000]),
    crashAtStartShare: betweenOrZero(random, 0.05, 0.5),
    loopStallEveryMs: betweenOrZero(random, 500, 10_000),
    loopStallMsMax: between(random, 50, 2_000),
    pauseEveryMs: betweenOrZero(random, 1_500, 20_000),
    // A node that is silent for seven seconds loses its session.
    pauseMsMax: fromAnyRange(random, [500, 5_000], [8_000, 40_000]),
    isThreaded,
    hopMsMax: fromAnyRange(random, [0, 0.5], [0.5, 20]),
    threadDeathEveryMs: isThreaded ? betweenOrZero(random, 5_000, 60_000) : 0,
    secondProcessEveryMs: betweenOrZero(random, 2_000, 20_000),
    skewEveryMs: betweenOrZero(random, 1_000, 10_000),
    skewMsMax: between(random, 10, 500),
    jumpEveryMs: betweenOrZero(random, 2_000, 20_000),
    driftMax: betweenOrZero(random, 0.001, 0.1),
  };
}

function drawLimits(
  random: Random,
): Part<
  'keepEntries' | 'logBytesMax' | 'electionTicks' | 'appendBytesMax' | 'inflightMessagesMax' | 'inflightBytesMax'
> {
  const isSmall = chance(random, 0.5);
  // At least 3 ticks: with clock drift, heartbeats can be over a tick apart, so 2 would depose healthy leaders.
  const electionTicks = chance(random, 0.5) ? 6 : Math.max(3, Math.floor(between(random, 2, 5)));
  return {
    ...drawCompaction(random),
    electionTicks,
    appendBytesMax: isSmall ? Math.floor(between(random, 16, 64)) * 1_024 : QUIET.appendBytesMax,
    inflightMessagesMax: isSmall ? Math.floor(between(random, 1, 8)) : QUIET.inflightMessagesMax,
    inflightBytesMax: isSmall ? Math.floor(between(random, 1, 64)) * 1_024 : QUIET.inflightBytesMax,
  };
}

/** Faults that make logs diverge, to test their repair. */
function drawDivergenceFaults(
  random: Random,
  hasMembershipChanges: boolean,
): Part<'damageShare' | 'isolateLeaderEveryMs' | 'shortTermShare' | 'shortTermMsMax' | 'appendEntriesMax'> {
  return {
    // An unaffected majority is hard to guarantee while membership changes.
    damageShare: hasMembershipChanges ? 0 : betweenOrZero(random, 0.1, 1),
    isolateLeaderEveryMs: betweenOrZero(random, 1_000, 10_000),
    shortTermShare: betweenOrZero(random, 0.2, 0.9),
    shortTermMsMax: fromAnyRange(random, [0, 20], [20, 500]),
    appendEntriesMax: chance(random, 0.5) ? Math.floor(fromAnyRange(random, [1, 3], [3, 20])) : QUIET.appendEntriesMax,
  };
}

/** Some clusters have agents of the previous release, and some have faults injected while they bootstrap. */
function drawLevel(random: Random): Part<'firstLevel' | 'agentLevel' | 'isSettled'> {
  const agentLevel = chance(random, 0.2) ? OLDEST_LEVEL : KNOWN_LEVEL;
  return { firstLevel: KNOWN_LEVEL, agentLevel, isSettled: chance(random, 0.8) };
}

/** Most seeds have no fleet, which keeps their traces short and unchanged. */
function drawFleet(
  random: Random,
): Part<'fleet' | 'scaleEveryMs' | 'awayMsMax' | 'wipedShare' | 'rollEveryMs' | 'isUpgraded'> {
  const isUpgraded = chance(random, 0.25);
  const isLarge = chance(random, 0.3);
  return {
    isUpgraded,
    fleet: isLarge ? Math.floor(between(random, 3, FLEET_MAX + 1)) : 0,
    scaleEveryMs: isLarge ? betweenOrZero(random, 1_000, 10_000) : 0,
    awayMsMax: fromAnyRange(random, [1_000, 6_000], [6_000, 60_000]),
    wipedShare: betweenOrZero(random, 0.1, 1),
    rollEveryMs: isLarge ? betweenOrZero(random, 5_000, 40_000) : 0,
  };
}

/** Low disk space is rare, because rejected and shed runs exercise nothing else. */
function drawLowDisk(random: Random): Part<'lowDiskEveryMs' | 'lowDiskMsMax'> {
  return {
    lowDiskEveryMs: chance(random, 0.2) ? between(random, 3_000, 30_000) : 0,
    lowDiskMsMax: fromAnyRange(random, [1_000, 5_000], [5_000, 30_000]),
  };
}

/** Only some seeds have notifications, because each adds up to two log entries. */
function drawNotifications(random: Random): Part<'hasNotifications' | 'undeliveredShare' | 'unansweredShare'> {
  return {
    hasNotifications: chance(random, 0.4),
    undeliveredShare: betweenOrZero(random, 0.01, 0.2),
    unansweredShare: chance(random, 0.2) ? 0.05 : 0,
  };
}

/** Scenarios for after the random faults. Large fan-out is rare, because it costs as much as several seeds. */
function drawFinalScenarios(
  random: Random,
): Part<'hasHungDisk' | 'isReplaced' | 'isRolledBack' | 'hasLargeFanOut' | 'hasSurviveRestarts'> {
  return {
    hasHungDisk: chance(random, 0.5),
    isReplaced: chance(random, 0.4),
    isRolledBack: chance(random, 0.4),
    hasLargeFanOut: chance(random, 0.06),
    hasSurviveRestarts: chance(random, 0.25),
  };
}

/** Few seeds have workers, because the event loop must await their requests. */
function drawWorkers(random: Random): Part<'workersPerJob' | 'workerFaultEveryMs'> {
  return {
    workersPerJob: chance(random, 0.3) ? pick(random, [1, 2]) : 0,
    workerFaultEveryMs: betweenOrZero(random, 5_000, 30_000),
  };
}

function drawFields(
  random: Random,
): Part<'hasAllFields' | 'eventEveryMs' | 'hasQueueScenario' | 'hasWorkflowScenario'> {
  const hasAllFields = chance(random, 0.6);
  const eventEveryMs = hasAllFields ? between(random, 100, 1_500) : 0;
  return {
    hasAllFields,
    eventEveryMs,
    hasQueueScenario: chance(random, 0.35),
    hasWorkflowScenario: chance(random, 0.35),
  };
}

/** Seeds with all fields have no bursts, because they must keep catching the bugs of `bugs/field-bugs.ts`. */
function drawJobBursts(random: Random, hasAllFields: boolean): Part<keyof typeof NO_JOB_BURSTS> & Partial<Plan> {
  if (hasAllFields || chance(random, 0.5)) return NO_JOB_BURSTS;
  return {
    burstJobs: Math.floor(between(random, 22, 31)),
    burstFaultShare: between(random, 0.4, 1),
    slotFactor: pick(random, [1, 8]),
    // A follower defers nothing while a client waits on it.
    operateEveryMs: between(random, 2_000, 8_000),
    readEveryMs: between(random, 1_000, 8_000),
    burstEveryMs: 0,
  };
}

/** Disabled during membership changes, when an unaffected majority is hard to guarantee. */
function drawCopies(random: Random, hasMembershipChanges: boolean): Part<'copyEveryMs' | 'rollbackShare'> {
  const copyEveryMs = betweenOrZero(random, 1_000, 20_000);
  return { copyEveryMs: hasMembershipChanges ? 0 : copyEveryMs, rollbackShare: between(random, 0.3, 1) };
}

/** Models a fast or a busy machine. On a slower one, a large cluster with runs every second would fall behind. */
function drawRowMs(random: Random): number {
  return fromAnyRange(random, [0, 0.01], [0.01, 0.03]);
}

function drawCompaction(random: Random): Part<'keepEntries' | 'logBytesMax'> {
  if (chance(random, 0.3)) return { keepEntries: 8_192, logBytesMax: 128 * 1024 * 1024 };
  return {
    keepEntries: Math.floor(fromAnyRange(random, [1, 4], [4, 40])),
    logBytesMax: Math.floor(between(random, 0, 30_000)),
  };
}

function drawWork(
  random: Random,
): Part<
  | 'runMsMax'
  | 'failedShare'
  | 'slotsMax'
  | 'operateEveryMs'
  | 'burstEveryMs'
  | 'burstMax'
  | 'transferEveryMs'
  | 'stopEveryMs'
  | 'drainMsMax'
  | 'readEveryMs'
> {
  // This unused draw keeps the plans of existing regression seeds unchanged.
  betweenOrZero(random, 0.01, 0.5);
  return {
    runMsMax: fromAnyRange(random, [0, 1_000], [1_000, 12_000]),
    failedShare: betweenOrZero(random, 0.05, 0.4),
    slotsMax: chance(random, 0.5) ? 100 : Math.floor(between(random, 1, 4)),
    operateEveryMs: between(random, 150, 1_500),
    burstEveryMs: betweenOrZero(random, 500, 8_000),
    burstMax: Math.floor(between(random, 5, 60)),
    transferEveryMs: betweenOrZero(random, 300, 10_000),
    stopEveryMs: betweenOrZero(random, 3_000, 30_000),
    drainMsMax: fromAnyRange(random, [0, 500], [500, 5_000]),
    readEveryMs: fromAnyRange(random, [20, 100], [100, 2_000]),
  };
}
