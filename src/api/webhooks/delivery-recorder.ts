/**
 * Records webhook deliveries that started no run. Anyone can send one, so they are counted in memory, and a server
 * proposes at most one small log entry per interval for all of them. Counts that it has not proposed yet are lost if
 * it stops.
 */
import { type RefusedDelivery, withRefusedDelivery } from '../../jobs/runs/refused-deliveries.ts';
import type { NotedDeliveries } from '../../scheduler/state/model/intent.ts';
import type { RecorderOptions } from '../access/denials.ts';
import { shorten } from '../json.ts';

export const RECORD_EVERY_MS = 2_000;
export const JOBS_PER_ENTRY = 20;
/** Deliveries to further jobs are not recorded until some of these are. */
const WAITING_JOBS_MAX = 1_000;
const MESSAGE_LENGTH_MAX = 300;

export type UnusedDelivery = Omit<RefusedDelivery, 'count' | 'firstMs' | 'lastMs'>;

export class DeliveryRecorder {
  readonly #options: RecorderOptions;
  /** By job name, in the order of their first delivery. */
  readonly #waiting = new Map<string, readonly RefusedDelivery[]>();
  #isBusy = false;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  add(job: string, delivery: UnusedDelivery): void {
    const { clock } = this.#options;
    const known = this.#waiting.get(job);
    if (known === undefined && this.#waiting.size >= WAITING_JOBS_MAX) return;
    const nowMs = clock.now();
    const message = shorten(delivery.message, MESSAGE_LENGTH_MAX);
    const added = { ...delivery, message, count: 1, firstMs: nowMs, lastMs: nowMs };
    this.#waiting.set(job, withRefusedDelivery(known ?? [], added));
    if (!this.#isBusy) this.#sendAfter(0);
  }

  #sendAfter(delayMs: number): void {
    this.#isBusy = true;
    this.#options.clock.after(delayMs, () => {
      const jobs = [...this.#waiting].slice(0, JOBS_PER_ENTRY).map(([name, deliveries]) => ({ name, deliveries }));
      for (const { name } of jobs) this.#waiting.delete(name);
      if (jobs.length === 0) this.#isBusy = false;
      else void this.#send(jobs, this.#options.makeRequestId());
    });
  }

  /** Retries with the same request ID, so nothing is counted twice. */
  async #send(jobs: readonly NotedDeliveries[], requestId: string): Promise<void> {
    const { backend, clock } = this.#options;
    const isDone = await backend.submit({ requestId, bodyHash: '', intent: { type: 'note-deliveries', jobs } }).then(
      ({ type }) => type !== 'failed',
      () => false,
    );
    if (isDone) this.#sendAfter(RECORD_EVERY_MS);
    else clock.after(RECORD_EVERY_MS, () => void this.#send(jobs, requestId));
  }
}
