/** Keeps workers running for the jobs that need them, as a supervisor would, and kills, stops, blocks and resizes them. */
import type { Random } from '../../../src/base/random.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { between, pick, STREAMS } from '../draw.ts';
import { readableState } from '../runtime/node-status.ts';
import { Participant } from '../runtime/participant.ts';
import { SimWorker } from '../runtime/sim-worker.ts';
import { WORKER_JOBS } from './job-draws.ts';
import { drawWorkerTypes } from './queue-draws.ts';

const SUPERVISE_MS = 1_000;
/** Many jobs require this tag. */
const CAPACITY = { slots: 2, tags: { my_role: 'web' } };
/** Longer than the timeout for a silent worker. */
const BLOCK_MS_MAX = 25_000;

export class WorkerSupervisor extends Participant {
  #workers: SimWorker[] = [];
  #count = 0;

  constructor(world: Participant['world']) {
    super(world, STREAMS.workers);
  }

  start(): void {
    const { plan } = this.world;
    if (plan.workersPerJob === 0) return;
    this.#supervise();
    this.repeat(plan.workerFaultEveryMs, () => {
      if (this.#workers.length > 0) injectWorkerFault(pick(this.random, this.#workers), this.random);
    });
  }

  /** Continues after fault injection ends. A worker keeps running if its job is deleted or changes executor. */
  #supervise(): void {
    const { clock, plan } = this.world;
    this.#workers = this.#workers.filter(({ isOver, isLeaving }) => !isOver && !isLeaving);
    const jobs = WORKER_JOBS.filter((name) => this.#needsWorkers(name));
    for (const job of jobs) {
      const jobWorkers = this.#workers.filter(({ options }) => options.job === job);
      if (jobWorkers.length >= plan.workersPerJob) continue;
      // Each job gets one dedicated worker, which takes all types.
      const hasDedicated = jobWorkers.some(
        ({ options }) => options.others?.length === 0 && options.types === undefined,
      );
      const others = hasDedicated ? jobs.filter((otherJob) => otherJob !== job) : [];
      const types = hasDedicated ? drawWorkerTypes(this.random) : undefined;
      this.#count += 1;
      this.#workers.push(
        new SimWorker(this.world, this.random, { name: `program-${this.#count}`, job, others, types, ...CAPACITY }),
      );
    }
    clock.after(SUPERVISE_MS, () => this.#supervise());
  }

  #needsWorkers(name: string): boolean {
    const state = readableState(pick(this.random, this.world.servers));
    const uid = state?.get(keys.name(name))?.uid;
    return uid !== undefined && state?.get(keys.job(uid))?.job.executor === 'worker';
  }
}

export function injectWorkerFault(worker: SimWorker, random: Random): void {
  const fault = pick(random, ['process', 'machine', 'leave', 'block', 'resize'] as const);
  if (fault === 'leave') worker.leave();
  else if (fault === 'resize') worker.setSlots(pick(random, [1, 2, 4]));
  else if (fault === 'block') worker.block(between(random, 0, BLOCK_MS_MAX));
  else worker.kill(fault);
}
