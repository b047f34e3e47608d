/** What a worker has been told, and its random requests apart from polls. */
import type { Random } from '../../src/base/random.ts';
import { pick } from '../helpers/seed.ts';
import { chance } from '../sim/draw.ts';
import { at } from './http-transport.ts';
import type { ApiRequest } from './virtual-cluster.ts';

export const WORKER_ID = 'f'.repeat(32);

export class WorkerDraws {
  place: unknown = null;
  /** The newest ones. */
  executions: readonly unknown[] = [];
  readonly #fences = new Map<unknown, unknown>();

  learn(place: unknown, tasks: readonly unknown[]): void {
    this.place = place;
    this.executions = [...this.executions, ...tasks.map((task) => at(task, 'execution'))].slice(-3);
    for (const task of tasks) this.#fences.set(at(task, 'execution'), at(task, 'fence'));
  }

  checkpoint(random: Random, otherRun: string): ApiRequest {
    const execution = pick(random, [...this.executions, `${otherRun}-0-1`]);
    const [fence = 1, seq] = [this.#fences.get(execution), pick(random, [1, 2, 3, 0])];
    const checkpoint = pick(random, [{ row: seq }, null, '']);
    return { method: 'POST', url: '/v1/work/checkpoint', body: { execution, fence, seq, checkpoint } };
  }

  heartbeat(random: Random, job: string): ApiRequest {
    const fields = Object.entries({ stall: '1-0', fence: pick(random, [0, 1e9]), hand_back: true });
    const stall = Object.fromEntries(fields.filter(() => chance(random, 0.5)));
    const body = { worker: WORKER_ID, jobs: [job], place: this.place, ...stall };
    return { method: 'POST', url: '/v1/work/heartbeat', body };
  }
}
