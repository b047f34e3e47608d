import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { MigrationCounts } from './checks/migration-checks.ts';
import { Violation } from './checks/violation.ts';
import type { WorkflowCounts } from './checks/workflow-records.ts';
import { STREAMS, streamFor } from './draw.ts';
import { Faults } from './faults/faults.ts';
import { Fleet } from './faults/fleet.ts';
import type { HintCounts } from './faults/hints.ts';
import { Membership, type MembershipCounts } from './faults/membership.ts';
import { Operator, type OperatorCounts } from './faults/operator.ts';
import { type Plan, withBasicJobs, withoutFaults } from './plan.ts';
import { drawPlan } from './plan-draws.ts';
import type { BurstCounts } from './runtime/burst-paths.ts';
import { untilLeader } from './runtime/quiet-world.ts';
import { World } from './runtime/world.ts';
import { testEmptyServers } from './scenarios/empty-servers.ts';
import { Migration } from './scenarios/migration.ts';
import { testQuorumLoss } from './scenarios/quorum-loss.ts';
import { recover } from './scenarios/recovery.ts';
import { testRestore } from './scenarios/restore.ts';
import { EventSenders } from './workload/event-senders.ts';
import { JobBursts } from './workload/job-bursts.ts';
import { type ReadCounts, Reads } from './workload/reads.ts';
import { Registers } from './workload/registers.ts';
import { WorkerSupervisor } from './workload/worker-supervisor.ts';
import { Workload, type WorkloadCounts } from './workload/workload.ts';

export interface SimulationOptions {
  readonly seed: number;
  /** The number of events with faults, excluding the recovery. Default 20,000. */
  readonly events?: number;
  /** Limits the fault phase by virtual time instead of by events. */
  readonly virtualMs?: number;
  /** Default: drawn from the seed. */
  readonly plan?: Plan;
  /** Generates only the basic job fields; see `withBasicJobs`. */
  readonly hasBasicJobs?: boolean;
  readonly sink?: (line: string) => void;
  /**
   * Adds disaster scenarios at the end: empty servers start under the names of real ones, and some seeds then restore
   * from a backup or recover from a single server.
   */
  readonly hasDisasters?: boolean;
}

export interface SimulationReport {
  readonly seed: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly entries: number;
  readonly starts: number;
  readonly elections: number;
  readonly counts: WorkloadCounts;
  readonly hints: HintCounts;
  readonly operator: OperatorCounts;
  readonly membership: MembershipCounts;
  readonly reads: ReadCounts;
  readonly workflows: WorkflowCounts;
  readonly bursts: BurstCounts;
  readonly migration: MigrationCounts;
  /** The new jobs that continued from a stream position. */
  readonly keptPositions: number;
  readonly digest: string;
  readonly failure: { readonly message: string; readonly lastLines: string } | null;
}

export const EVENTS_DEFAULT = 20_000;
/**
 * The queue scenario, the workflow scenario and bursts of due jobs each shorten the fault phase by this fraction, so
 * that seeds take about the same time with or without them.
 */
const SCENARIO_EVENT_FRACTION = 0.25;
/** The probability of each disaster recovery scenario. They are slow, and vary little between seeds. */
const DISASTER_PROBABILITY = 0.07;

/** Runs one seed: a cluster under faults for a number of events, then without faults until it is idle. */
export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  const {
    seed,
    events = EVENTS_DEFAULT,
    virtualMs,
    plan: fullPlan = drawPlan(seed),
    hasBasicJobs = false,
    sink,
  } = options;
  const drawn = hasBasicJobs ? withBasicJobs(fullPlan) : fullPlan;
  const plan = drawn.hasMigration ? { ...drawn, firstLevel: OLDEST_LEVEL, isSettled: true } : drawn;
  const world = new World({ seed, plan, ...(sink === undefined ? {} : { sink }) });
  const workload = new Workload(world);
  const faults = new Faults(world);
  const operator = new Operator(world);
  const membership = new Membership(world);
  const fleet = new Fleet(world, operator);
  const reads = new Reads(world);
  const registers = new Registers(world);
  const senders = new EventSenders(world);
  const bursts = new JobBursts(world, workload, faults);
  const participants = [
    workload,
    faults,
    operator,
    membership,
    fleet,
    reads,
    registers,
    new WorkerSupervisor(world),
    senders,
    bursts,
  ];
  let failure: SimulationReport['failure'] = null;
  try {
    for (const node of world.nodes) node.start();
    const migration = plan.hasMigration ? new Migration(world) : undefined;
    if (plan.isSettled) await waitUntilReady(world, () => migration?.saveOldJobs(workload));
    for (const participant of participants) participant.start();
    await migration?.upgrade();
    const extras = [plan.hasQueueScenario, plan.hasWorkflowScenario, plan.burstJobs > 0].filter(Boolean).length;
    const faultEvents = events * (1 - SCENARIO_EVENT_FRACTION * extras);
    await (virtualMs === undefined ? world.run(() => world.events >= faultEvents) : world.runFor(virtualMs));
    for (const participant of participants) participant.isStopped = true;
    fleet.end();
    world.endFaults();
    await recover({ world, workload, operator, membership, reads, senders });
    registers.verify();
    if (options.hasDisasters === true) await runDisasterScenarios(world);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    failure = { message: error.message, lastLines: world.trace.lastLines() };
  }
  return {
    seed,
    events: world.events,
    virtualMs: world.clock.monotonic(),
    entries: world.invariants.lastIndex,
    starts: world.invariants.starts.size,
    elections: world.invariants.elections,
    counts: workload.counts,
    hints: world.hints.counts,
    operator: operator.counts,
    membership: membership.counts,
    reads: reads.counts,
    workflows: world.invariants.workflows.counts,
    bursts: bursts.counts,
    migration: world.invariants.migration.counts,
    keptPositions: world.invariants.positions.count,
    digest: world.trace.digest(),
    failure,
  };
}

/** Waits for a leader and the initial feature level, and calls `prepare`, with faults disabled. */
async function waitUntilReady(world: World, prepare: () => Promise<void> | undefined): Promise<void> {
  const { plan } = world;
  world.plan = withoutFaults(plan);
  await untilLeader(world);
  await world.levels.untilRaised();
  await prepare();
  world.plan = plan;
}

async function runDisasterScenarios(world: World): Promise<void> {
  await testEmptyServers(streamFor(world.seed, STREAMS.emptyServers), (line) => world.trace.append(line));
  const random = streamFor(world.seed, STREAMS.disasterRecovery);
  const draw = random();
  if (draw < DISASTER_PROBABILITY) await testRestore(world, random);
  else if (draw < 2 * DISASTER_PROBABILITY) await testQuorumLoss(world, random);
}
