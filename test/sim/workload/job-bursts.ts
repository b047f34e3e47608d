/** Makes many jobs due in the same instant, and aims leader faults at the moments when followers defer their entries. */
import { randomInteger } from '../../../src/base/random.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { between, chance, pick, STREAMS } from '../draw.ts';
import type { Faults } from '../faults/faults.ts';
import { type BurstCounts, watchBurstPaths } from '../runtime/burst-paths.ts';
import { Participant } from '../runtime/participant.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB, TEAMS } from './job-draws.ts';
import type { Workload } from './workload.ts';

const PREFIX = 'burst-';
/** Fits the smallest append of any plan. */
const JOBS_PER_REQUEST = 8;
/** Results are held only if they arrive during the burst. */
const SHORT_RUN_MS_MAX = 150;
/** Outlasts a deferral, which a recorded result would end. */
const LONG_RUN_MS = 2_000;
const FAULT_DELAY_MS_MAX = 100;
const POLL_MS = 500;

export class JobBursts extends Participant {
  /** Only of the fault phase, and only if the plan has bursts. */
  readonly counts: BurstCounts = {};
  readonly #workload: Workload;
  readonly #faults: Faults;
  #nextSaveMs = 0;
  #runMsMin = 0;
  #isFaultAimed = false;

  constructor(world: World, workload: Workload, faults: Faults) {
    super(world, STREAMS.jobBursts);
    this.#workload = workload;
    this.#faults = faults;
  }

  start(): void {
    const { world, random } = this;
    if (world.plan.burstJobs === 0) return;
    watchBurstPaths((path, count) => {
      if (this.isStopped) return;
      this.counts[path] = (this.counts[path] ?? 0) + count;
      if (path === 'deferrals' && this.#isFaultAimed) this.#failLeader();
    });
    world.behaviourOf = ({ job }) =>
      job.startsWith(PREFIX) && chance(random, 0.95)
        ? { runMs: this.#runMsMin + randomInteger(random, 0, SHORT_RUN_MS_MAX), outcome: 'succeeded', outputBytes: 5 }
        : undefined;
    this.repeat(POLL_MS, () => this.#saveJobs());
  }

  /** The schedule has one or two times a day, so that the bursts end with the faults. */
  #saveJobs(): void {
    const { clock, leader, plan } = this.world;
    if (leader === undefined || clock.now() < this.#nextSaveMs) return;
    const due = new Date(clock.now() + 2_000);
    const first = due.getUTCSeconds();
    const seconds = new Set([first, Math.min(59, first + pick(this.random, [0, 0, 1, 3]))]);
    const schedule = `${[...seconds].join()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
    // Some edits hit jobs that still wait for a slot.
    this.#nextSaveMs = due.getTime() + between(this.random, 0, 8_000);
    this.#isFaultAimed = chance(this.random, plan.burstFaultShare);
    this.#runMsMin = chance(this.random, 0.25) ? LONG_RUN_MS : 0;
    const remaining = Array.from({ length: plan.burstJobs }, (_, number) => this.#drawJob(number, schedule));
    while (remaining.length > 0) {
      const jobs = remaining.splice(0, JOBS_PER_REQUEST).map((job) => ({ job, runOnCreate: false }));
      this.#workload.submit(leader, this.#workload.make({ type: 'put-jobs', jobs }));
    }
  }

  /** Most results are routine. The label exposes a job to the other clients' pauses. */
  #drawJob(number: number, schedule: string): Job {
    const { random } = this;
    return {
      ...PLAIN_JOB,
      name: `${PREFIX}${number}`,
      schedule,
      timezone: 'UTC',
      targets: 1,
      concurrency: chance(random, 0.05) ? 'forbid' : 'allow',
      ...(chance(random, 0.2) && { metadata: { team: pick(random, TEAMS) } }),
    };
  }

  #failLeader(): void {
    this.#isFaultAimed = false;
    this.world.clock.after(this.random() * FAULT_DELAY_MS_MAX, () => this.#faults.failLeader());
  }
}
