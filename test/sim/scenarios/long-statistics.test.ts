/** One count from the events follows a series of clusters, and must equal their statistics throughout. */
import assert from 'node:assert/strict';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/time-units.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { ClientResult, Intent } from '../../../src/scheduler/state/model/intent.ts';
import { decodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../../src/scheduler/state/model/rows.ts';
import { test } from '../../helpers/slow.ts';
import { checkAllRows } from '../checks/row-checks.ts';
import { StatisticsChecks } from '../checks/statistics-checks.ts';
import { between, chance, pick } from '../draw.ts';
import { stateOf } from '../runtime/node-status.ts';
import { healthyWorld, untilLeader } from '../runtime/quiet-world.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';
import { runsStartedBy } from './lost-cluster.ts';
import { resetClockOf } from './quorum-loss.ts';
import { copyRows, restoreAfter } from './restore.ts';

const HOURLY = '0 0 * * * *';
const JOBS: Readonly<Record<string, Partial<Job>>> = {
  hourly: { schedule: HOURLY, retries: 1 },
  child: { schedule: '', after: ['hourly'] },
  everywhere: { schedule: HOURLY, targets: 2 },
  queue: { onPause: 'hold' },
  manual: {},
};
const WAIT_MS = 60_000;

test('over 500 days with failovers, restores and a clock reset, the statistics equal a count from the events', {
  slow: true,
}, async () => {
  const history = new History(await healthyWorld(1, { voters: 3, agents: 0, runMsMax: 200, failedShare: 0.3 }));
  await history.createJobs();
  const startMs = history.world.clock.now();

  await history.live(130);
  await history.restore(3);
  await history.live(130);
  await history.undoDeletion('manual');
  await history.restore(1);
  await history.live(200);
  await history.resetClock(365);
  await history.live(50);

  assert.ok(history.world.clock.now() - startMs > 500 * DAY_MS);
  assert.ok(history.compare() > 1_000 && history.failovers >= 5);
  const counted = new Set(history.count.outcomes.flatMap(({ figures }) => Object.keys(figures)));
  for (const field of ['succeeded', 'partiallyFailed', 'failed', 'cancelled', 'skipped', 'missed', 'durations'])
    assert.ok(counted.has(field), `no outcome was counted as ${field}`);
  await checkAllRows(history.world);
});

class History {
  readonly count = new StatisticsChecks();
  readonly #random: Random = seededRandom(7);
  world: World;
  failovers = 0;
  #workload: Workload;

  constructor(world: World) {
    this.world = world;
    this.#workload = this.#follow(world);
  }

  async createJobs(): Promise<void> {
    await this.world.levels.untilRaised();
    for (const name of Object.keys(JOBS))
      await this.#submit({ type: 'put-job', job: jobNamed(name), runOnCreate: false });
    await this.#submit({
      type: 'put-schedules',
      name: 'queue',
      schedules: [{ key: 'ann', timing: { schedule: '*/30 * * * * *' } }],
    });
  }

  /** The cluster is awake for a moment on most days. */
  async live(days: number): Promise<void> {
    const [random, { world }] = [this.#random, this];
    // The ledger expects every schedule outcome to be stored, and the check of a new cluster resets the settings.
    await this.#submit({ type: 'set-settings', settings: { keepFiresMs: 2_000 * DAY_MS } });
    for (const untilMs = world.clock.now() + days * DAY_MS; world.clock.now() < untilMs;) {
      world.skipTime(between(random, 0.2, 2) * DAY_MS);
      const run = await this.#submit({ type: 'run-job', name: pick(random, ['manual', 'everywhere']) });
      if (run.type === 'run' && chance(random, 0.2)) await this.#submit({ type: 'stop-run', run: run.run.id });
      if (chance(random, 0.03)) await this.#failOver();
      await world.runFor(500);
      if (chance(random, 0.05)) this.compare();
    }
    await this.#untilIdle();
    this.compare();
  }

  /** Loses the cluster some days after a backup, which has an active run. */
  async restore(lostDays: number): Promise<void> {
    const { world: lostWorld, count } = this;
    await this.#submit({ type: 'run-job', name: 'manual', terms: { delayMs: HOUR_MS } });
    await lostWorld.runFor(3_000);
    const rows = await copyRows(lostWorld);
    const meta = decodeRow<MetaRow>(Buffer.from(JSON.stringify(rows.find(([key]) => key === keys.meta)?.[1])));
    const before = count.outcomes.filter(({ index }) => index <= meta.appliedIndex);
    const [uids, timesWithRun] = [this.#uids(), [...count.timesWithRun]];
    await this.live(lostDays);
    // The new cluster counts its entries from 1.
    count.outcomes = before.map((outcome) => ({ ...outcome, index: 0 }));
    count.timesWithRun.clear();
    for (const time of timesWithRun) count.timesWithRun.add(time);
    const lost = { ...runsStartedBy(lostWorld), uids };
    await restoreAfter(lostWorld, { rows, lost }, this.#random, async (world) => {
      if (world !== this.world) this.#workload = this.#follow(world);
    });
    await this.#deleteProbe();
  }

  async undoDeletion(name: string): Promise<void> {
    const uidOf = () => stateOf(this.world.steadyLeader).get(keys.name(name))?.uid ?? assert.fail();
    const deleted = uidOf();
    await this.#submit({ type: 'delete-job', name });
    await this.#submit({ type: 'put-job', job: jobNamed(name), runOnCreate: false, remains: { statisticsSinceMs: 0 } });
    this.count.outcomes = this.count.outcomes.map((one) => (one.uid === deleted ? { ...one, uid: uidOf() } : one));
    this.compare();
  }

  /** The clocks jump ahead and stay wrong for two days. Then the scheduled times of the false future come again. */
  async resetClock(aheadDays: number): Promise<void> {
    const { world, count } = this;
    world.skipTime(aheadDays * DAY_MS, 'jump');
    await world.runFor(70_000);
    await this.live(2);
    await world.runFor(3_000);
    world.skipTime(-aheadDays * DAY_MS);
    const nowMs = world.clock.now();
    const queue = stateOf(world.steadyLeader).get(keys.name('queue'))?.uid;
    const today = Math.floor(nowMs / DAY_MS);
    count.outcomes = count.outcomes.map(({ day, figures, ...outcome }) => {
      const { firstMs, uid } = outcome;
      const everyMs = uid === queue ? 30_000 : HOUR_MS;
      const pastTimes = firstMs === undefined ? Infinity : Math.max(0, Math.floor((nowMs - firstMs) / everyMs) + 1);
      const kept = Object.entries(figures).map(([field, figure]) => [field, Math.min(figure, pastTimes)]);
      return { ...outcome, day: Math.min(day, today), figures: Object.fromEntries(kept) };
    });
    for (const time of count.timesWithRun) if (Number(time.split(' ')[1]) > nowMs) count.timesWithRun.delete(time);
    await resetClockOf(world, this.#random, (successor) => {
      this.#workload = this.#follow(successor);
    });
    await this.#deleteProbe();
  }

  /** Returns the number of compared days. */
  compare(): number {
    const { servers, invariants } = this.world;
    const states = servers.flatMap((server) => server.running?.consensus?.state ?? []);
    const state = states.find(({ meta }) => meta.appliedIndex === invariants.lastIndex) ?? assert.fail();
    return this.count.compare(state, this.#uids());
  }

  #follow(world: World): Workload {
    this.world = world;
    world.plan = { ...world.plan, failedShare: 0.3 };
    world.onCommitted = (state, _command, events) => this.count.applied(state, events);
    return new Workload(world, `day-${Math.floor(world.clock.now() / DAY_MS)}`);
  }

  #uids(): string[] {
    return Object.keys(JOBS).map((name) => stateOf(this.world.steadyLeader).get(keys.name(name))?.uid ?? assert.fail());
  }

  /** Each new cluster is checked with a job that is due every second. */
  async #deleteProbe(): Promise<void> {
    await this.#submit({ type: 'delete-job', name: 'after' });
    this.compare();
  }

  async #failOver(): Promise<void> {
    const leader = this.world.steadyLeader;
    leader.crash(this.#random, 'any-subset');
    await untilLeader(this.world);
    leader.start();
    await this.world.runFor(3_000);
    this.failovers += 1;
  }

  #untilIdle(): Promise<void> {
    const isIdle = (uid: string) => stateOf(this.world.steadyLeader).get(keys.status(uid))?.openRuns === 0;
    return this.world.runUntil(
      () => this.#uids().every(isIdle),
      WAIT_MS,
      () => 'the end of all runs',
    );
  }

  async #submit(intent: Intent): Promise<ClientResult> {
    let result: ClientResult | undefined;
    this.#workload.submit(this.world.steadyLeader, this.#workload.make(intent), (answer) => {
      if (answer?.type === 'done') result = answer.result;
    });
    await this.world.runUntil(
      () => result !== undefined,
      WAIT_MS,
      () => `a response to ${intent.type}`,
    );
    return result as ClientResult;
  }
}

function jobNamed(name: string): Job {
  return { ...PLAIN_JOB, name, targets: 1, keepRuns: 2, keepResults: 2, ...JOBS[name] };
}
