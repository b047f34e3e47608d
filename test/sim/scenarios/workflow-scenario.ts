/**
 * Tests a random dependency graph in a separate small cluster. Workflow runs overlap and fail, operators cancel, retry
 * and backfill them, leaders crash, and the clocks skip to other dates. Half of the seeds also edit and delete jobs,
 * and some upgrade their servers. `workflow-checks.ts` checks every entry; in the end, every workflow run must finish.
 */
import { type Random, randomInteger } from '../../../src/base/random.ts';
import { DAY_MS } from '../../../src/base/time-units.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { checkAllRows } from '../checks/row-checks.ts';
import { addCounts, type WorkflowCounts } from '../checks/workflow-records.ts';
import { between, chance, pick, STREAMS, streamFor } from '../draw.ts';
import { bringUp } from '../faults/outage.ts';
import { QUIET } from '../plan.ts';
import { followsLeader, hasSession, stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { World } from '../runtime/world.ts';
import { drawDeletion } from '../workload/bulk-action-draws.ts';
import { drawChild, drawGraph, drawRoot, fanOutOf, HOUR_MS } from '../workload/workflow-draws.ts';
import { Workload } from '../workload/workload.ts';

const ROUNDS = 3;
const STEPS = 12;
const STEP_MS_MAX = 400;
const WRITE_TIMEOUT_MS = 5_000;
const REJOIN_MS = 30_000;
/** Longer than a join waits by default. */
const EXPIRY_MS = 8 * DAY_MS;
/** Each expiry may start a job whose children then wait in turn. */
const DRAIN_ROUNDS_MAX = 12;
const DRAIN_MS = 120_000;
/** The rows on disk lag by a flush. */
const FLUSH_MS = 3_000;
const RECENT_RUNS = 8;
/** The clocks start in March. A disabled job would hold its waiting runs. */
const FAR_FUTURE = '0 0 0 1 1 *';

export async function addWorkflowScenario({ seed, trace, invariants }: World): Promise<void> {
  trace.add('world', 'starts the workflow scenario');
  addCounts(invariants.workflows.counts, await testWorkflows(seed, (line) => trace.append(line)));
}

export async function testWorkflows(seed: number, sink: (line: string) => void = () => {}): Promise<WorkflowCounts> {
  const random = streamFor(seed, STREAMS.workflows);
  const clusterShape = { voters: pick(random, [1, 1, 3]), agents: 0, slotsMax: pick(random, [3, 100, 100]) };
  const isUpgraded = chance(random, 0.2);
  const work = { runMsMax: pick(random, [300, 1_500]), failedShare: pick(random, [0.05, 0.2]) };
  const world = new World({ seed, plan: { ...QUIET, ...clusterShape, ...work, isUpgraded }, sink });
  await new WorkflowScenario(world, random).run();
  return world.invariants.workflows.counts;
}

class WorkflowScenario {
  readonly #world: World;
  readonly #random: Random;
  readonly #workload: Workload;
  /** The jobs as last saved. Deleted jobs are kept, so that they can be recreated. */
  readonly #jobs: Job[];
  readonly #editsJobs: boolean;
  /** A third of the seeds generate approvals, cleanup steps, marked steps and reruns, unless they upgrade servers. */
  readonly #hasStepActions: boolean;

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#workload = new Workload(world);
    this.#hasStepActions = !world.plan.isUpgraded && Math.floor(world.seed / 10) % 3 === 1;
    this.#jobs = drawGraph(random, this.#hasStepActions);
    this.#editsJobs = chance(random, 0.5);
  }

  get #roots(): readonly Job[] {
    return this.#jobs.filter(({ name }) => name.startsWith('root'));
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    bringUp(world.nodes);
    await this.#untilHealthy();
    await world.levels.untilRaised();
    const hasFanOut = chance(random, 0.1);
    const jobs = [...this.#jobs, ...(hasFanOut ? fanOutOf(pick(random, this.#jobs).name) : [])];
    for (const { name, parentJob, after, afterAny, afterMatch, schedule, concurrency } of this.#jobs)
      world.trace.add('graph', JSON.stringify({ name, parentJob, after, afterAny, afterMatch, schedule, concurrency }));
    await this.#submit({ type: 'put-jobs', jobs: jobs.map((job) => ({ job, runOnCreate: false })) });
    for (let round = 1; round <= ROUNDS; round += 1) {
      for (let step = 0; step < STEPS; step += 1) {
        const intent = this.#drawIntent();
        if (intent !== undefined) this.#workload.submit(pick(random, world.servers), this.#workload.make(intent));
        await world.runFor(chance(random, 0.3) ? 0 : between(random, 0, STEP_MS_MAX));
      }
      if (round === 1 && world.plan.isUpgraded) await this.#upgrade();
      else if (chance(random, 0.4)) await this.#crash(world.steadyLeader);
      const as = round % 2 === 0 ? 'jump' : 'idle';
      if (chance(random, 0.5)) world.skipTime(between(random, HOUR_MS, 2 * DAY_MS), as);
    }
    // Some workflow runs are still active.
    for (const { name } of this.#jobs) {
      const deletion = drawDeletion(stateOf(world.steadyLeader), name);
      if (deletion !== undefined) await this.#submit(deletion);
    }
    await this.#drain();
    await world.runFor(FLUSH_MS);
    await checkAllRows(world);
  }

  #drawIntent(): Intent | undefined {
    const random = this.#random;
    const { name } = pick(random, this.#jobs);
    const draw = random();
    if (draw < 0.4) return { type: 'run-job', name: pick(random, this.#roots).name };
    if (draw < 0.5) return this.#drawBackfill();
    if (draw < 0.54) return { type: 'run-job', name };
    if (draw < 0.58) {
      const pause = chance(random, 0.3) ? null : { untilMs: this.#world.clock.now() + 1_500, reason: '' };
      return { type: 'set-pause', of: { type: 'job', name }, pause };
    }
    if (draw < 0.68 && this.#editsJobs) return chance(random, 0.3) ? { type: 'delete-job', name } : this.#drawEdit();
    return (this.#hasStepActions && chance(random, 0.7) && this.#drawStepChange()) || this.#drawRepair(name);
  }

  /** One of the last few scheduled times, if the root's zone is UTC. */
  #drawBackfill(): Intent {
    const { name, schedule } = pick(this.#random, this.#roots);
    const day = Math.floor(this.#world.clock.now() / DAY_MS) - randomInteger(this.#random, 1, 2);
    return { type: 'run-job', name, scheduledAtMs: day * DAY_MS + Number(schedule.split(' ')[2] ?? 0) * HOUR_MS };
  }

  #drawEdit(): Intent {
    const [random, jobs] = [this.#random, this.#jobs];
    const index = randomInteger(random, 0, jobs.length - 1);
    const { name } = jobs[index] as Job;
    const isRoot = index < this.#roots.length;
    const job = isRoot ? drawRoot(random, name) : drawChild(random, name, jobs.slice(0, index), this.#hasStepActions);
    jobs[index] = job;
    return { type: 'put-job', job, runOnCreate: false };
  }

  /** Answers an approval request, marks a failed step, or reruns one step. */
  #drawStepChange(): Intent | undefined {
    const random = this.#random;
    const { runs, approvals } = this.#world.invariants.workflows;
    if (runs.length === 0) return undefined;
    if (approvals.length > 0 && chance(random, 0.7))
      return {
        type: 'mark-step',
        ...pick(random, approvals),
        as: chance(random, 0.7) ? 'approved' : 'rejected',
        reason: '',
      };
    const failed = runs.filter(({ end }) => end === 'failed');
    const isMark = failed.length > 0 && chance(random, 0.5);
    const unfinished = this.#world.invariants.workflows.unfinished();
    const settled = runs.filter((run) => !unfinished.includes(run.context.id));
    const { job, context } = pick(random, isMark ? failed : settled.length > 0 ? settled : runs);
    if (!isMark && chance(random, 0.5)) return { type: 'retry-workflow', workflow: context.id, queuesSteps: true };
    if (!isMark) return { type: 'retry-workflow', workflow: context.id, from: job, isAlone: true };
    return {
      type: 'mark-step',
      workflow: context.id,
      step: job,
      as: chance(random, 0.5) ? 'succeeded' : 'skipped',
      reason: '',
    };
  }

  /** Cancels or retries a recent workflow run, or one of its runs. */
  #drawRepair(from: string): Intent | undefined {
    const random = this.#random;
    const runs = this.#world.invariants.workflows.runs;
    const failed = runs.filter(({ end }) => end === 'failed');
    const action = pick(random, ['cancel', 'stop', 'retry', 'retry', 'retry-from', 'run-again'] as const);
    const isForFailure = (action === 'retry' || action === 'run-again') && failed.length > 0;
    const candidates = isForFailure
      ? failed.slice(-RECENT_RUNS)
      : runs.slice(action === 'retry-from' ? -3 * RECENT_RUNS : -RECENT_RUNS);
    if (candidates.length === 0) return undefined;
    const { id, job, context } = pick(random, candidates);
    if (action === 'stop') return { type: 'stop-run', run: id };
    if (action === 'run-again') return { type: 'settle-failures', name: job, action: 'replay', runs: [id] };
    if (action === 'cancel') return { type: 'cancel-workflow', workflow: context.id };
    const start = action === 'retry' ? {} : { from: pick(random, [job, from]) };
    return { type: 'retry-workflow', workflow: context.id, ...start };
  }

  async #submit(intent: Intent): Promise<void> {
    let isDone = false;
    this.#workload.submit(this.#world.steadyLeader, this.#workload.make(intent), (answer) => {
      isDone = answer?.type === 'done';
    });
    await this.#world.runUntil(
      () => isDone,
      WRITE_TIMEOUT_MS,
      () => `a response to ${intent.type}`,
    );
  }

  async #upgrade(): Promise<void> {
    const world = this.#world;
    world.plan = { ...world.plan, newerShare: 1 };
    for (const server of world.servers) await this.#crash(server);
    await world.levels.untilRaised();
  }

  async #crash(server: SimNode): Promise<void> {
    this.#world.trace.add(server.name, 'crashes');
    server.crash(this.#random, 'any-subset');
    await this.#world.runFor(between(this.#random, 0, 2_000));
    server.start();
    await this.#untilHealthy();
  }

  /** Stops the schedules, and lets time pass until every join has expired. */
  async #drain(): Promise<void> {
    const world = this.#world;
    const { workflows } = world.invariants;
    world.plan = { ...world.plan, runMsMax: 100 };
    for (const job of this.#jobs.filter(({ schedule }) => schedule.startsWith('0')))
      await this.#submit({ type: 'put-job', job: { ...job, schedule: FAR_FUTURE }, runOnCreate: false });
    for (let round = 1; round <= DRAIN_ROUNDS_MAX && workflows.unfinished().length > 0; round += 1) {
      await world.runFor(FLUSH_MS);
      world.skipTime(EXPIRY_MS);
      await world.runFor(FLUSH_MS);
    }
    await world.runUntil(
      () => workflows.unfinished().length === 0,
      DRAIN_MS,
      () => `workflow runs ${workflows.unfinished()} to finish`,
    );
  }

  #untilHealthy(): Promise<void> {
    const world = this.#world;
    return world.runUntil(
      () => world.servers.every((server) => followsLeader(world, server) && hasSession(world, server)),
      REJOIN_MS,
      () => 'a leader and a session for every server',
    );
  }
}
