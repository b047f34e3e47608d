/**
 * Tests `--survive-restarts`. During each run, its node pauses or its disk hangs, and then it resumes, is killed or is
 * restarted. If the node returns in time, the first attempt succeeds. However long it is away, attempts never overlap.
 *
 * Uses a separate small cluster, because lease and margin are randomised and must be equal on all nodes.
 */
import type { Random } from '../../../src/base/random.ts';
import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { DEFAULT_RETRY } from '../../../src/jobs/runs/retry.ts';
import { DEFAULT_TIMING, type Timing } from '../../../src/node/self.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick, STREAMS, streamFor } from '../draw.ts';
import { drawNodeFault, injectNodeFault } from '../faults/node-faults.ts';
import { bringUp } from '../faults/outage.ts';
import { QUIET } from '../plan.ts';
import { followsLeader, hasSession, stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const RUNS = 8;
const LEASES_MS = [2_000, DEFAULT_TIMING.leaseMs, DEFAULT_TIMING.leaseMs, 10_000];
const MARGINS_MS = [500, DEFAULT_TIMING.marginMs, DEFAULT_TIMING.marginMs, 5_000];
/** The default of `restart-timeout`. No node is away for so long here. */
const RESTART_TIMEOUT_MS = 300_000;
/** The part of lease plus margin that a host needs to terminate work: its grace period and a reserve. */
const TERMINATION_MS = 2_000;
/** A leader looks for silent nodes only every five seconds, and a retry has its delay. */
const RETRIED_MS = 7_000;
const WRITE_TIMEOUT_MS = 5_000;
const REJOIN_MS = 30_000;
/** A host learns from its node's next heartbeat which results are stored. */
const EXPIRY_MS = 3_000;

interface Scenario {
  readonly world: World;
  readonly workload: Workload;
  readonly random: Random;
  /** The leader declares a node down after this much silence. */
  readonly downMs: number;
  /** A node that returns within this time keeps even the work that would be retried elsewhere. */
  readonly inTimeMs: number;
}

interface StartedRun {
  readonly run: string;
  /** The node of the first attempt. */
  readonly node: SimNode;
  readonly attempts: readonly string[];
}

export async function testSurviveRestarts({ seed, plan, trace }: World): Promise<void> {
  const random = streamFor(seed, STREAMS.surviveRestarts);
  const timing = { leaseMs: pick(random, LEASES_MS), marginMs: pick(random, MARGINS_MS) };
  trace.add('world', `starts the survive-restarts scenario, lease ${timing.leaseMs} ms, margin ${timing.marginMs} ms`);
  // Without an agent, the fault always hits a server, whose disk is also needed to commit the result.
  const clusterShape = { voters: pick(random, [1, 3]), agents: pick(random, [0, 1, 1]), isThreaded: plan.isThreaded };
  const world = new World({
    seed,
    plan: { ...QUIET, ...clusterShape, delayMsMax: between(random, 1, 20), writeDelayMsMax: between(random, 1, 20) },
    settings: { timing, outlivedMs: RESTART_TIMEOUT_MS },
    sink: (line) => trace.append(line),
  });
  bringUp(world.nodes);
  await untilHealthy(world);
  const downMs = timing.leaseMs + timing.marginMs;
  const scenario = { world, workload: new Workload(world), random, downMs, inTimeMs: inTimeMsOf(timing) };
  for (let number = 1; number <= RUNS; number += 1) await runWithFault(scenario, `outliving-${number}`);
  await world.runUntil(
    () => world.hosts.kept.length === 0,
    EXPIRY_MS,
    () => `the hosts to release ${world.hosts.kept.join()}`,
  );
}

/** A node's last lease renewal may be half a lease old. */
function inTimeMsOf({ leaseMs, marginMs }: Pick<Timing, 'leaseMs' | 'marginMs'>): number {
  return leaseMs / 2 + marginMs - TERMINATION_MS;
}

async function runWithFault(scenario: Scenario, name: string): Promise<void> {
  const { world, random, downMs, inTimeMs } = scenario;
  const retriedMs = downMs + RETRIED_MS;
  const fault = drawNodeFault(random, { downMs, retriedMs });
  const faultDelayMs = between(random, 0, 2_000);
  // The attempt either finishes during the fault, or would still be running when another node retries it.
  const isShort = chance(random, 0.5);
  const runMs = faultDelayMs + (isShort ? between(random, 0, 1.5 * fault.firstMs) : retriedMs);
  const onLost = chance(random, isShort ? 0.5 : 0.9) ? 'retry' : 'fail';
  const retry = { ...DEFAULT_RETRY, delayMs: pick(random, [0, DEFAULT_RETRY.delayMs]) };
  const job: Job = { ...PLAIN_JOB, name, targets: 1, retries: 1, retry, onLost };
  const { run, node, attempts } = await startRun(scenario, job, runMs);

  await world.runFor(faultDelayMs);
  const fromMs = world.clock.monotonic();
  await injectNodeFault(node, fault, scenario);
  // A second fault may hit before the restarted node has contacted a leader or stored its adopted runs.
  if (chance(random, 0.2)) await injectNodeFault(node, drawNodeFault(random, { downMs, retriedMs }), scenario);
  await untilHealthy(world);
  const downtimeMs = Math.round(world.clock.monotonic() - fromMs);

  const row = () => (world.leader === undefined ? undefined : stateOf(world.leader).get(keys.run(...partsOfRun(run))));
  await world.runUntil(
    () => row()?.finishedMs != null,
    runMs + REJOIN_MS,
    () => `${run} to finish`,
  );
  if (onLost === 'retry' && downtimeMs >= inTimeMs) return;
  const outcome = world.invariants.finished.get(attempts[0] ?? '')?.outcome;
  const downtimeNote = `though ${node.name} was back after ${downtimeMs} ms`;
  check(attempts.length === 1, () => `${run} was run ${attempts.length} times, ${downtimeNote}`);
  check(row()?.phase === 'succeeded', () => `${run} is ${row()?.phase}, its attempt ${outcome}, ${downtimeNote}`);
}

/** Waits for the first attempt to start, which takes `runMs`. Later attempts are short, and are added to `attempts`. */
async function startRun({ world, workload, random }: Scenario, job: Job, runMs: number): Promise<StartedRun> {
  const attempts: string[] = [];
  let run = '';
  world.behaviourOf = (task) => {
    const other = world.hosts.alive.find((running) => running.run === task.run && running.execution !== task.execution);
    world.guard(() =>
      check(other === undefined, () => `${task.execution} started while ${other?.execution} is still running`),
    );
    run = task.run;
    attempts.push(task.execution);
    const ignoresSigterm = chance(random, 0.5);
    return { runMs: attempts.length === 1 ? runMs : 0, outcome: 'succeeded', outputBytes: 5, ignoresSigterm };
  };
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: true }));
  await world.runUntil(
    () => attempts.length > 0,
    WRITE_TIMEOUT_MS,
    () => `an attempt of '${job.name}'`,
  );
  const started = world.invariants.starts.get(attempts[0] ?? '');
  return { run, attempts, node: world.nodes.find(({ name }) => name === started?.node) as SimNode };
}

function untilHealthy(world: World): Promise<void> {
  return world.runUntil(
    () =>
      world.servers.every((server) => followsLeader(world, server)) &&
      world.nodes.every((node) => hasSession(world, node)),
    REJOIN_MS,
    () => 'a leader and a session for every node',
  );
}
