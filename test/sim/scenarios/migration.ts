import { type Random, randomInteger } from '../../../src/base/random.ts';
import { OLD_DEFAULTS, PUBLIC_DEFAULTS } from '../../../src/jobs/fields/defaults-field.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { hasFeature, KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import type { QueueSchedule } from '../../../src/scheduler/state/model/schedule-rows.ts';
import { between, chance, pick, STREAMS, streamFor } from '../draw.ts';
import { stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { drawTags, drawZone, JOB_NAMES, PLAIN_JOB } from '../workload/job-draws.ts';
import { submitAndWait } from '../workload/pause.ts';
import type { Workload } from '../workload/workload.ts';

/** The clients edit the first names while they are converted, and leave the others to the leader. */
const NAMES = [...JOB_NAMES.slice(0, 3), 'old-1', 'old-2', 'old-3', 'old-4'];
/** With and without a pipeline, and one in which `pipefail` would change a branch. */
const COMMANDS = ['true', 'stop; start', 'cat a | gzip', 'if cat a | grep b; then true; fi'];
/** An hour is left out, because only schedules with fixed hours get a DST rule. */
const SOME_HOURS = '*/10 * 0-22 * * *';
/** Heavy faults can prevent the rise. The recovery then completes the upgrade. */
const UPGRADE_MS = 30_000;
const CRASH_SHARE = 0.3;
/** Twice the longest pause between passes, on a slow clock. */
const MIGRATION_MS = 140_000;

export class Migration {
  readonly #world: World;
  readonly #random: Random;

  constructor(world: World) {
    this.#world = world;
    this.#random = streamFor(world.seed, STREAMS.migration);
  }

  /** Call before the faults start. */
  async saveOldJobs(workload: Workload): Promise<void> {
    const save = (intent: Intent) => submitAndWait(this.#world, workload, workload.make(intent), 'an old job');
    for (const [index, name] of NAMES.entries()) {
      const job = this.#drawJob(name, index % 2 === 0 ? OLD_DEFAULTS : PUBLIC_DEFAULTS);
      await save({ type: 'put-job', job, runOnCreate: false });
      if (job.schedule !== '@manually') continue;
      await save({ type: 'put-schedules', name, schedules: ['a', 'old'].map((key) => this.#drawSchedule(key)) });
    }
  }

  /** Restarts the servers with the current build until the migration has ended. */
  async upgrade(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const untilMs = world.clock.monotonic() + UPGRADE_MS;
    let isDone = false;
    world.onCommitted = (state, command) => {
      isDone = hasFeature(state, 'corrected-defaults') && state.meta.isMigrating !== true;
      if (state.meta.isMigrating === true && command?.type.startsWith('migrate-') && chance(random, CRASH_SHARE))
        world.clock.after(between(random, 0, 50), () => this.#restart(world.leader));
    };
    while (!isDone && world.clock.monotonic() < untilMs) {
      this.#restart(world.servers.find((server) => server.isUp && isBehind(server)));
      await world.runFor(between(random, 100, 1_000));
    }
    world.onCommitted = undefined;
  }

  #restart(server: SimNode | undefined): void {
    if (server?.isUp !== true) return;
    this.#world.trace.add(server.name, 'crashes and restarts during the upgrade');
    server.crash(this.#random, 'any-subset');
    server.start();
  }

  #drawJob(name: string, defaults: number): Job {
    const random = this.#random;
    const isQueue = ['old-1', 'old-2'].includes(name) || chance(random, 0.3);
    return {
      ...PLAIN_JOB,
      name,
      defaults,
      schedule: isQueue ? '@manually' : pick(random, [SOME_HOURS, SOME_HOURS, '@every 7s']),
      executorConfig: { command: pick(random, COMMANDS), shell: 'true' },
      tags: chance(random, 0.5) ? drawTags(random) : null,
      targets: chance(random, defaults === OLD_DEFAULTS ? 0.2 : 0.7) ? randomInteger(random, 1, 2) : null,
      timezone: chance(random, 0.4) ? drawZone(random) : '',
      jitterMs: chance(random, 0.2) ? 1_000 : PLAIN_JOB.jitterMs,
    };
  }

  #drawSchedule(key: string): QueueSchedule {
    const random = this.#random;
    const timing = {
      schedule: pick(random, [SOME_HOURS, '*/10 * * * * *']),
      expiresAtMs: Math.floor(this.#world.clock.now()) + randomInteger(random, 10_000, 2 * UPGRADE_MS),
      ...(chance(random, 0.2) && { inherit: true as const }),
      ...(chance(random, 0.3) && { timezone: drawZone(random) }),
    };
    return { key, timing, terms: { priority: 3 }, change: { payload: '7', acceptedFor: 'shell' } };
  }
}

/** Call after the faults. A server that holds the level may still keep the cluster below it. */
export async function untilMigrated(world: World): Promise<void> {
  const state = () => stateOf(world.steadyLeader);
  if (!hasFeature(state(), 'corrected-defaults')) return;
  await world.runUntil(
    () => state().meta.isMigrating !== true,
    MIGRATION_MS,
    () => 'the migration to end',
  );
  world.invariants.migration.verify(state());
}

function isBehind({ knownLevel, heldLevel = knownLevel }: SimNode): boolean {
  return heldLevel < KNOWN_LEVEL;
}
