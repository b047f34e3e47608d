/** What goes wrong in one seed; `plan-draws.ts` draws it. */
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';

/** Of what happens again and again `…EveryMs` is the mean time between two; 0: never. */
export interface Plan {
  /** Servers that vote, one to seven. */
  readonly voters: number;
  readonly agents: number;
  /** Servers more, which may be made voters. */
  readonly spares: number;

  // The network.

  /** Of frames between nodes. */
  readonly lossShare: number;
  readonly duplicateShare: number;
  /** Ordinary frames take up to this long; unequal delays reorder. */
  readonly delayMsMax: number;
  /** Some take up to seconds, so that they meet the next life of a node, or the next session. */
  readonly slowShare: number;
  readonly slowMsMax: number;
  readonly partitionEveryMs: number;
  readonly partitionMsMax: number;
  /** A way from one node to another lets nothing through, then all at once. */
  readonly clogEveryMs: number;
  readonly clogMsMax: number;
  /** The whole network is gone, with all that is under way and all that is sent meanwhile. */
  readonly downEveryMs: number;
  readonly downMsMax: number;
  /** Of the transport's hints that nobody listens at a server. */
  readonly hintLossShare: number;
  readonly hintSlowShare: number;
  readonly hintSlowMsMax: number;
  /** Hints about a server that is up. */
  readonly wrongHintEveryMs: number;

  // Disks.

  readonly writeDelayMsMax: number;
  readonly stallEveryMs: number;
  readonly stallMsMax: number;
  /** A disk takes nothing more (it is full, say), which ends its node. */
  readonly diskFailEveryMs: number;
  /** One write is said to have failed, and may be there; all later ones would succeed. Ends its node as well. */
  readonly diskFlakeEveryMs: number;
  /** Disks that are nearly full for a while: of any node, or of most servers. */
  readonly crampEveryMs: number;
  readonly crampMsMax: number;
  /** Of servers that start again, as long as most have a whole log: what they had stored of it is broken or gone. */
  readonly damageShare: number;
  /** The directory of a server that runs is copied. */
  readonly copyEveryMs: number;
  /** Of servers that start again: with the last copy of their directory, if the others know that it is an old one. */
  readonly putBackShare: number;

  // Processes, threads and clocks.

  readonly crashEveryMs: number;
  readonly outageMsMax: number;
  /** Of starts after an outage that meet a crash within milliseconds, wherever they are by then. */
  readonly crashAtStartShare: number;
  /** The feature level that all servers know at first. */
  readonly firstLevel: number;
  /** The feature level that agents report. They are never upgraded. */
  readonly agentLevel: number;
  /** Faults start only when the cluster has a leader and is at `firstLevel`. */
  readonly isSettled: boolean;
  /** Of servers that start again: with a newer build, which knows one feature level more. */
  readonly newerShare: number;
  /** A thread does nothing for a while: its event loop is held up. */
  readonly loopStallEveryMs: number;
  readonly loopStallMsMax: number;
  /** A process is stopped and goes on, as by signals. */
  readonly pauseEveryMs: number;
  readonly pauseMsMax: number;
  /** Consensus and work live on two threads. */
  readonly isThreaded: boolean;
  /** Of a batch of messages from one thread to the other. */
  readonly hopMsMax: number;
  /** What it takes a server to change a row of the state. */
  readonly rowMs: number;
  readonly threadDeathEveryMs: number;
  /** Whoever leads is not heard any more by some or all, and may crash or have its disk hang. */
  readonly toppleEveryMs: number;
  /** Of new leaders: the same happens to them as soon as they are elected. */
  readonly shortReignShare: number;
  readonly reignMsMax: number;
  /** Somebody starts a second process on the directory of one that runs. */
  readonly intruderEveryMs: number;
  /** One server has an older version of the zone data. */
  readonly hasOldZones: boolean;
  /** Wall clocks that are set by a little. */
  readonly skewEveryMs: number;
  readonly skewMsMax: number;
  /** The clock of one server goes wrong by minutes to days, forward or back, for a while. */
  readonly jumpEveryMs: number;
  /** By how much of their speed monotonic clocks are too fast or too slow at most. */
  readonly driftMax: number;

  // Limits of raft.

  /** Few, so that followers that lag are given snapshots. */
  readonly keepEntries: number;
  readonly logBytesMax: number;
  /** Few make many candidates stand at the same time. */
  readonly electionTicks: number;
  readonly appendBytesMax: number;
  /** Few, so that what a leader has found in its log does not travel with what it adds. */
  readonly appendEntriesMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;

  // Work and operators.

  readonly runMsMax: number;
  readonly failedShare: number;
  /** That do the work of jobs. */
  readonly programs: number;
  /** One of them ends, and another takes its place. */
  readonly programDeathEveryMs: number;
  /** Of any node; few make work wait. */
  readonly slotsMax: number;
  /** Calls that put, change, pause, delete and run jobs. */
  readonly operateEveryMs: number;
  /** Many calls within a second, all to one server. */
  readonly burstEveryMs: number;
  readonly burstMax: number;
  /** Jobs also get the fields of `job-field-draws.ts`. */
  readonly hasAllFields: boolean;
  /** Webhook calls and NATS messages. */
  readonly eventEveryMs: number;
  /** Orders to hand leadership over. */
  readonly transferEveryMs: number;
  /** Stops in order of any node. */
  readonly stopEveryMs: number;
  readonly drainMsMax: number;
  /** Changes of who votes. */
  readonly membershipEveryMs: number;
  /** Reads that must see what was acknowledged before. */
  readonly readEveryMs: number;
  /** Somebody wants to be told of each run. */
  readonly isTold: boolean;
  /** Of tries to deliver a message. */
  readonly undeliveredShare: number;
  /** The messenger never says what came of it. */
  readonly unansweredShare: number;

  // Many agents.

  /** Agents more, as a large cluster has them. */
  readonly fleet: number;
  /** One of them is stopped or killed, stays away for a while and comes back. */
  readonly scaleEveryMs: number;
  readonly awayMsMax: number;
  /** Of those that come back: with an empty disk. */
  readonly wipedShare: number;
  /** All nodes are stopped and started again, one after another. */
  readonly rollEveryMs: number;

  /** When the faults are over a majority must do alone first: all others are dead. */
  readonly isCoreFirst: boolean;
  /** Then the disk of one server hangs, and nothing else is wrong. */
  readonly isHungOnce: boolean;
  /** One server loses its disk, and comes back with an empty one. */
  readonly isReplaced: boolean;
  /** One server comes back with an old copy of its directory. */
  readonly isRolledBack: boolean;
  /** A parent has hundreds of children, and a run hundreds of attempts. */
  readonly isCrowded: boolean;
  /** Servers restart with a newer build under load: after the faults, or during a queue or workflow trial. */
  readonly isUpgraded: boolean;
  /** At last a small cluster of its own has work that outlives its nodes. */
  readonly isOutlived: boolean;
  /** Another small cluster has a trial of queues. */
  readonly hasQueueTrial: boolean;
  /** And another one has a random graph of dependent jobs. */
  readonly hasWorkflowTrial: boolean;
}

/** No write takes longer, but on a disk that hangs. */
export const SLOWEST_WRITE_MS = 1_000;
/** The same of a message. */
export const SLOWEST_MESSAGE_MS = 5_000;

/** A cluster that nothing happens to. */
export const QUIET: Plan = {
  voters: 3,
  agents: 2,
  spares: 0,
  lossShare: 0,
  duplicateShare: 0,
  delayMsMax: 1,
  slowShare: 0,
  slowMsMax: 0,
  partitionEveryMs: 0,
  partitionMsMax: 0,
  clogEveryMs: 0,
  clogMsMax: 0,
  downEveryMs: 0,
  downMsMax: 0,
  hintLossShare: 0,
  hintSlowShare: 0,
  hintSlowMsMax: 0,
  wrongHintEveryMs: 0,
  writeDelayMsMax: 2,
  stallEveryMs: 0,
  stallMsMax: 0,
  diskFailEveryMs: 0,
  diskFlakeEveryMs: 0,
  crampEveryMs: 0,
  crampMsMax: 0,
  damageShare: 0,
  copyEveryMs: 0,
  putBackShare: 0,
  crashEveryMs: 0,
  outageMsMax: 0,
  crashAtStartShare: 0,
  firstLevel: KNOWN_LEVEL,
  agentLevel: KNOWN_LEVEL,
  isSettled: false,
  newerShare: 0,
  loopStallEveryMs: 0,
  loopStallMsMax: 0,
  pauseEveryMs: 0,
  pauseMsMax: 0,
  isThreaded: false,
  hopMsMax: 0.2,
  rowMs: 0.01,
  threadDeathEveryMs: 0,
  toppleEveryMs: 0,
  shortReignShare: 0,
  reignMsMax: 0,
  intruderEveryMs: 0,
  hasOldZones: false,
  skewEveryMs: 0,
  skewMsMax: 0,
  jumpEveryMs: 0,
  driftMax: 0,
  keepEntries: 8_192,
  logBytesMax: 128 * 1024 * 1024,
  electionTicks: 6,
  appendBytesMax: 512 * 1024,
  appendEntriesMax: 4_096,
  inflightMessagesMax: 64,
  inflightBytesMax: 4 * 1024 * 1024,
  runMsMax: 2_000,
  failedShare: 0.1,
  programs: 0,
  programDeathEveryMs: 0,
  slotsMax: 100,
  operateEveryMs: 1_000,
  burstEveryMs: 0,
  burstMax: 0,
  hasAllFields: false,
  eventEveryMs: 0,
  transferEveryMs: 0,
  stopEveryMs: 0,
  drainMsMax: 2_000,
  membershipEveryMs: 0,
  readEveryMs: 0,
  fleet: 0,
  scaleEveryMs: 0,
  awayMsMax: 0,
  wipedShare: 0,
  rollEveryMs: 0,
  isTold: false,
  undeliveredShare: 0,
  unansweredShare: 0,
  isCoreFirst: false,
  isHungOnce: false,
  isReplaced: false,
  isRolledBack: false,
  isCrowded: false,
  isUpgraded: false,
  isOutlived: false,
  hasQueueTrial: false,
  hasWorkflowTrial: false,
};

/** After the faults: what is left of a plan, since it says what the cluster is and does, not what goes wrong. */
export function calmed(plan: Plan): Plan {
  const { voters, agents, spares, fleet, isThreaded, driftMax, keepEntries, logBytesMax, appendBytesMax } = plan;
  const { rowMs, hasOldZones, programs, isOutlived, hasQueueTrial, hasWorkflowTrial, hasAllFields } = plan;
  const { appendEntriesMax, inflightMessagesMax, inflightBytesMax, runMsMax, failedShare, slotsMax } = plan;
  const { outageMsMax, isCoreFirst, isHungOnce, isReplaced, isRolledBack, isCrowded, isUpgraded, isTold } = plan;
  const members = { rowMs, hasOldZones, programs, isTold, voters, agents, spares, fleet, isThreaded, driftMax };
  const trials = {
    isCoreFirst,
    isHungOnce,
    isReplaced,
    isRolledBack,
    isCrowded,
    isUpgraded,
    isOutlived,
    hasQueueTrial,
    hasWorkflowTrial,
  };
  const compaction = { keepEntries, logBytesMax };
  const limits = { ...compaction, appendBytesMax, appendEntriesMax, inflightMessagesMax, inflightBytesMax };
  return { ...QUIET, ...members, ...trials, ...limits, runMsMax, failedShare, slotsMax, outageMsMax, hasAllFields };
}

/** Without the draws of `job-field-draws.ts` and without events: a seed chosen before those existed keeps its story. */
export function withBasicJobs(plan: Plan): Plan {
  return { ...plan, hasAllFields: false, eventEveryMs: 0, hasQueueTrial: false, hasWorkflowTrial: false };
}

/** For the first line of a trace: what this plan has that a quiet one has not. */
export function planText(plan: Plan): string {
  return Object.entries(plan)
    .filter(([key, value]) => value !== QUIET[key as keyof Plan])
    .map(([key, value]) => `${key}=${typeof value === 'number' ? Number(value.toPrecision(4)) : value}`)
    .join(' ');
}
