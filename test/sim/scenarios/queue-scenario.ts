/**
 * Tests queues in a separate small cluster with a reliable network, so that liveness can be checked. In each round
 * producers enqueue, workers join and leave, and operators block queues. Then all clocks may skip more than ten
 * minutes, which costs no events. Some seeds upgrade their servers to the next feature level while runs are waiting.
 */
import { RunExplainer } from '../../../src/api/runs/run-explainer.ts';
import { type Random, randomInteger } from '../../../src/base/random.ts';
import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { jobNamed, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent, RunOutcome } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { isTooLate } from '../../../src/scheduler/state/model/run-expiry.ts';
import { checkBacklogCap } from '../checks/backlog-checks.ts';
import { commandsOf } from '../checks/entry-commands.ts';
import { payloadOf } from '../checks/event-checks.ts';
import { checkAllRows } from '../checks/row-checks.ts';
import { START_MS_MAX, StartChecks } from '../checks/start-checks.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick, STREAMS, streamFor } from '../draw.ts';
import { bringUp } from '../faults/outage.ts';
import { QUIET } from '../plan.ts';
import { followsLeader, hasSession, readableState, stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { SimWorker } from '../runtime/sim-worker.ts';
import { World } from '../runtime/world.ts';
import { drawDeletion } from '../workload/bulk-action-draws.ts';
import {
  CALENDAR,
  drawEnqueue,
  drawLimit,
  drawQueue,
  drawWorkerTypes,
  FAR_ZONE,
  LONG_MS,
  QUEUES,
  RUN_TYPES,
  withQueueFields,
} from '../workload/queue-draws.ts';
import { injectWorkerFault } from '../workload/worker-supervisor.ts';
import { Workload } from '../workload/workload.ts';

const ROUNDS = 3;
const STEPS = 12;
const STEP_MS_MAX = 600;
const SETTLE_MS = START_MS_MAX + 3_000;
const BLOCKED_BY_READS_PER_ROUND = 6;
const RETRIED_MAX = 2;
const WRITE_TIMEOUT_MS = 5_000;
const REJOIN_MS = 30_000;
/** Time is skipped after each round. A concurrency key's runs may each wait for two long backoffs in turn. */
const DRAIN_ROUNDS_MAX = 100;
const DRAIN_ROUND_MS = 6_000;

export async function testQueues({ seed, plan, trace }: World): Promise<void> {
  const random = streamFor(seed, STREAMS.queues);
  const clusterShape = { voters: pick(random, [1, 1, 3]), agents: 0, isThreaded: plan.isThreaded };
  const isUpgraded = chance(random, 0.4);
  const work = { runMsMax: pick(random, [200, 3_000]), failedShare: pick(random, [0, 0.3]) };
  trace.add('world', 'starts the queue scenario');
  const world = new World({
    seed,
    plan: { ...QUIET, ...clusterShape, ...work, isUpgraded, delayMsMax: between(random, 1, 20) },
    sink: (line) => trace.append(line),
  });
  await new QueueScenario(world, random).run();
}

class QueueScenario {
  readonly #world: World;
  readonly #random: Random;
  readonly #workload: Workload;
  readonly #starts: StartChecks;
  /** Attempts that were assigned to a worker since a server last went down. */
  readonly #assignedSinceCrash = new Set<string>();
  /** Failed runs whose jobs keep them for longer than the scenario. */
  readonly #retainedFailures: string[] = [];

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#workload = new Workload(world);
    this.#starts = new StartChecks(world);
    world.invariants.followUps.keepsAllResults = true;
    world.onCommitted = (state, command, events) => {
      for (const [subcommand, commandEvents] of command === undefined ? [] : commandsOf(command, events))
        if (subcommand.type === 'run-job' || subcommand.type === 'run-jobs')
          checkBacklogCap(state, subcommand.uid, outcomesIn(commandEvents));
      for (const event of events) this.#record(state, event);
      this.#starts.verify(state);
    };
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    bringUp(world.nodes);
    await this.#untilHealthy();
    await world.levels.untilRaised();
    await this.#setBlackout(0);
    await this.#submit(drawLimit(random));
    if (chance(random, 0.4)) await this.#submit({ type: 'set-settings', settings: { pendingRunsMax: 20 } });
    for (const name of QUEUES) {
      const job = drawQueue(random, name);
      await this.#put(world.plan.isUpgraded ? job : withQueueFields(random, job));
    }
    this.#verifyEverySecond();
    for (let round = 1; round <= ROUNDS; round += 1) {
      for (let step = 0; step < STEPS; step += 1) await this.#step();
      await this.#deleteRuns(this.#retainedFailures);
      if (round === 1 && world.plan.isUpgraded) await this.#upgrade();
      else if (chance(random, 0.3)) await this.#crash(world.steadyLeader);
      if (chance(random, 0.5)) world.skipTime(between(random, LONG_MS, 3 * LONG_MS));
      await world.runFor(SETTLE_MS);
      for (let remaining = BLOCKED_BY_READS_PER_ROUND; remaining > 0; remaining -= 1) await this.#readBlockedBy();
      await checkAllRows(world);
    }
    await this.#drain();
    await this.#retryFailures();
    await this.#deleteRuns([]);
    world.invariants.payloads.verify(new Set());
    // The rows on disk lag by a flush, and may date from just after a time skip.
    await world.runFor(SETTLE_MS);
    await checkAllRows(world);
    const { undecided } = world.invariants.followUps;
    check(undecided.length === 0, () => `the follow-ups of ${undecided} have neither started nor been refused`);
  }

  #record(state: State, event: StateEvent): void {
    this.#starts.record(state, event);
    if (event.type === 'run-ended' && isRetainedFailure(state, event)) this.#retainedFailures.push(event.run);
    if (event.type === 'assigned') this.#assignedSinceCrash.add(event.execution);
    // After a server crash, the cluster cannot know which attempts it had sent.
    if (event.type !== 'finished' || event.outcome !== 'lost' || !this.#assignedSinceCrash.has(event.execution)) return;
    const wasSent = this.#starts.workers.some(({ sentAttempts }) => sentAttempts.has(event.execution));
    check(wasSent, () => `${event.execution} was marked lost, but was never sent to a worker`);
  }

  #verifyEverySecond(): void {
    const world = this.#world;
    world.clock.after(1_000, () => {
      const state = world.leader === undefined ? null : readableState(world.leader);
      if (state?.meta.appliedIndex === world.invariants.lastIndex) world.guard(() => this.#starts.verify(state));
      this.#verifyEverySecond();
    });
  }

  async #step(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const name = pick(random, QUEUES);
    const alive = this.#starts.workers.filter(({ isOver, isLeaving }) => !isOver && !isLeaving);
    const draw = random();
    if (draw < 0.25)
      this.#startWorker(
        name,
        randomInteger(random, 1, 3),
        chance(random, 0.3) ? FAR_ZONE : {},
        drawWorkerTypes(random),
      );
    else if (draw < 0.45) await this.#operate(name);
    const state = stateOf(world.steadyLeader);
    const submission = this.#workload.makeWithPayloads(drawEnqueue(random, hasFeature(state, 'run-expiry')), state);
    this.#workload.submit(pick(random, world.servers), submission);
    // Wait briefly, so that the worker fault below often hits while the new run is being delivered.
    await world.runFor(between(random, 0, 2 * world.plan.delayMsMax));
    if (draw > 0.75 && alive.length > 0) injectWorkerFault(pick(random, alive), random);
    await world.runFor(between(random, 0, STEP_MS_MAX));
  }

  /** Blocks or unblocks a queue, or cancels a run. */
  async #operate(name: string): Promise<void> {
    const random = this.#random;
    const untilMs = chance(random, 0.5) ? null : this.#world.clock.now() + pick(random, [5_000, LONG_MS]);
    const action = pick(random, ['pause', 'resume', 'toggle', 'blackout', 'limit', 'cancel'] as const);
    const { waitingRuns } = this.#starts;
    const isOfType = hasFeature(stateOf(this.#world.steadyLeader), 'type-controls') && chance(random, 0.5);
    if (action === 'pause' || action === 'resume')
      await this.#pause(
        name,
        action === 'pause' ? { untilMs, reason: '' } : null,
        isOfType ? pick(random, RUN_TYPES) : undefined,
      );
    else if (action === 'toggle') await this.#submit({ type: 'toggle-job', name, disabled: chance(random, 0.5) });
    else if (action === 'blackout') await this.#setBlackout(pick(random, [0, LONG_MS]));
    else if (action === 'limit') await this.#submit(drawLimit(random));
    else if (waitingRuns.length > 0) await this.#submit({ type: 'stop-run', run: pick(random, waitingRuns) });
  }

  async #deleteRuns(spared: readonly string[]): Promise<void> {
    for (const name of QUEUES) {
      const deletion = drawDeletion(stateOf(this.#world.steadyLeader), name, spared);
      if (deletion !== undefined) await this.#submit(deletion);
    }
  }

  #startWorker(job: string, slots: number, tags: Readonly<Record<string, string>>, types?: readonly string[]): void {
    const { workers } = this.#starts;
    workers.push(
      new SimWorker(this.#world, this.#random, { name: `worker-${workers.length + 1}`, job, slots, tags, types }),
    );
  }

  /** Closes the calendar from midnight until about `forMs` from now. Calendars have whole minutes. */
  async #setBlackout(forMs: number): Promise<void> {
    const untilMs = Math.floor((this.#world.clock.now() + forMs) / 60_000) * 60_000;
    const until = new Date(untilMs).toISOString();
    const value = { closed: [`${until.slice(0, 10)} 00:00-${until.slice(11, 16)} Z`] };
    await this.#submit({ type: 'set-record', kind: 'calendar', name: CALENDAR, value });
    this.#starts.blackoutUntilMs = untilMs;
  }

  #pause(
    name: string,
    pause: Extract<Intent, { readonly type: 'set-pause' }>['pause'],
    runType?: string,
  ): Promise<void> {
    return this.#submit({ type: 'set-pause', of: { type: 'job', name, ...(runType && { runType }) }, pause });
  }

  #put(job: Job): Promise<void> {
    return this.#submit({ type: 'put-job', job, runOnCreate: false });
  }

  async #submit(intent: Intent): Promise<void> {
    let isDone = false;
    this.#workload.submit(this.#world.steadyLeader, this.#workload.make(intent), (answer) => {
      const isRefused = answer?.type !== 'done' || answer.result.type === 'refused';
      // A run may have ended since it was picked.
      isDone = !isRefused || intent.type === 'stop-run';
    });
    await this.#world.runUntil(
      () => isDone,
      WRITE_TIMEOUT_MS,
      () => `an accepted ${intent.type}`,
    );
  }

  /** Restarts the servers with the next build, and then sets the queue fields of some jobs. */
  async #upgrade(): Promise<void> {
    const world = this.#world;
    world.plan = { ...world.plan, newerShare: 1 };
    for (const server of world.servers) await this.#crash(server);
    await world.levels.untilRaised();
    for (const name of QUEUES) {
      const row = jobNamed(stateOf(world.steadyLeader), name);
      if (row !== undefined && chance(this.#random, 0.5)) await this.#put(withQueueFields(this.#random, row.job));
    }
  }

  async #crash(server: SimNode): Promise<void> {
    const world = this.#world;
    world.trace.add(server.name, 'crashes');
    server.crash(this.#random, 'any-subset');
    for (const worker of this.#starts.workers) worker.reconnect(server);
    await world.runFor(between(this.#random, 0, 2_000));
    server.start();
    await this.#untilHealthy();
    for (const worker of this.#starts.workers) worker.markUnavailable();
    this.#assignedSinceCrash.clear();
  }

  async #readBlockedBy(): Promise<void> {
    const world = this.#world;
    const { waitingRuns } = this.#starts;
    const backend = pick(this.#random, world.servers).running?.backend;
    if (waitingRuns.length === 0 || backend == null) return;
    const run = pick(this.#random, waitingRuns);
    let isRead = false;
    const read = async (): Promise<void> => {
      const found = await backend.runs.get(run);
      // In production, a timer in the server process refreshes these cached cluster facts.
      await backend.refreshFacts();
      const fields =
        found &&
        (await new RunExplainer({ backend, clock: world.clock }).fields({ run: found.run, telling: undefined }));
      if (fields !== undefined) world.guard(() => this.#starts.checkBlockedBy(run, fields.blocked_by));
      isRead = true;
    };
    read().catch((error: unknown) => world.guard(() => check(false, () => `reading ${run} throws ${String(error)}`)));
    const isOver = (): boolean => {
      world.requestMicrotasks();
      return isRead;
    };
    await world.runUntil(isOver, WRITE_TIMEOUT_MS, () => `a read of ${run}`);
  }

  /** Unblocks all queues, and waits for every run to finish. */
  async #drain(): Promise<void> {
    const world = this.#world;
    world.plan = { ...world.plan, runMsMax: 200, failedShare: 0 };
    await this.#setBlackout(0);
    for (const name of QUEUES) {
      await this.#pause(name, null);
      const state = stateOf(this.#world.steadyLeader);
      const row = jobNamed(state, name);
      for (const { runType } of (row && statusRow(state, row.uid).typePauses) ?? [])
        await this.#pause(name, null, runType);
      await this.#submit({ type: 'toggle-job', name, disabled: false });
      this.#startWorker(name, 8, FAR_ZONE);
    }
    await this.#untilAllEnd();
  }

  async #untilAllEnd(): Promise<void> {
    const world = this.#world;
    for (let round = 1; this.#starts.activeRuns > 0; round += 1) {
      check(
        round <= DRAIN_ROUNDS_MAX,
        () => `${this.#starts.activeRuns} runs did not finish: ${this.#starts.waitingRuns}`,
      );
      world.skipTime(LONG_MS);
      const untilMs = world.clock.monotonic() + DRAIN_ROUND_MS;
      await world.run(() => this.#starts.activeRuns === 0 || world.clock.monotonic() > untilMs);
    }
  }

  /** Checks that failures are retained regardless of `keep_runs`, and that a retry delivers the same payload until it expires. */
  async #retryFailures(): Promise<void> {
    const world = this.#world;
    const { payloads } = world.invariants;
    const rows = this.#retainedFailures.map((run) => {
      const row = stateOf(world.steadyLeader).get(keys.run(...partsOfRun(run)));
      check(row !== undefined, () => `failed run ${run} has a payload but was not retained`);
      return row;
    });
    for (const row of rows.slice(0, RETRIED_MAX)) {
      const { id, job, change } = row;
      const hasExpired = (): boolean => isTooLate(row, stateOf(world.steadyLeader).meta.loggedMs);
      const wasExpired = hasExpired();
      const payload = payloadOf(change);
      const [before, failures] = [payloads.receiptsOf(payload), this.#retainedFailures.length];
      await this.#submit({ type: 'settle-failures', name: job, action: 'retry', runs: [id] });
      await this.#untilAllEnd();
      const isLost = this.#retainedFailures.length > failures;
      const isDelivered = payloads.receiptsOf(payload) > before;
      check(isDelivered || isLost || hasExpired(), () => `the retry of ${id} does not deliver ${payload}`);
      check(!isDelivered || !wasExpired, () => `the retry of ${id} delivers ${payload} after its expiry`);
    }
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

function outcomesIn(events: readonly StateEvent[]): readonly RunOutcome[] {
  return events.flatMap((event): readonly RunOutcome[] => {
    if (event.type !== 'answered' || event.isStale) return [];
    const { result } = event;
    if (result.type === 'runs') return result.runs;
    return result.type === 'run' || result.type === 'refused' ? [result] : [];
  });
}

/** A cancelled run also ends as failed if its attempt is lost, but must not be retried. */
function isRetainedFailure(state: State, event: Extract<StateEvent, { readonly type: 'run-ended' }>): boolean {
  const isStopped = state.get(keys.run(...partsOfRun(event.run)))?.isStopped === true;
  return event.state === 'failed' && !isStopped && jobNamed(state, event.job)?.job.keepFailuresForMs != null;
}
