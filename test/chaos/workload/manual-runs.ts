/** Starts manual runs with request IDs, and repeats some requests: the same ID must return the same run. */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../../src/base/random.ts';
import { chance, pick } from '../../sim/draw.ts';
import { call, outcomeOf } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';

export interface ManualRunsOptions {
  readonly servers: readonly NodeProcess[];
  readonly job: string;
  readonly random: Random;
  readonly shouldStop: () => boolean;
  readonly onViolation: (text: string) => void;
}

const ATTEMPTS_MAX = 4;
const THINK_MS_MAX = 1_500;

export class ManualRuns {
  readonly #options: ManualRunsOptions;
  /** Run IDs of acknowledged requests, by request ID. */
  readonly acknowledged = new Map<string, string>();
  unknown = 0;

  constructor(options: ManualRunsOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    const { random, shouldStop, onViolation } = this.#options;
    while (!shouldStop()) {
      const requestId = randomUUID();
      const run = await this.#requestRun(requestId);
      if (run === undefined) this.unknown += 1;
      else {
        const duplicate = [...this.acknowledged].find(([, other]) => other === run);
        if (duplicate !== undefined)
          onViolation(`requests ${duplicate[0]} and ${requestId} returned the same run, ${run}`);
        this.acknowledged.set(requestId, run);
        const repeatedRun = chance(random, 0.3) ? await this.#requestRun(requestId) : undefined;
        if (repeatedRun !== undefined && repeatedRun !== run)
          onViolation(`request ${requestId} created two runs, ${run} and ${repeatedRun}`);
      }
      await pause(random() * THINK_MS_MAX);
    }
  }

  /** Returns the run ID, or undefined if no server acknowledged the request. */
  async #requestRun(requestId: string): Promise<string | undefined> {
    const { servers, job, random } = this.#options;
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const reply = await call(pick(random, servers), 'POST', `/v1/jobs/${job}/run?wait=false`, { requestId });
      if (reply !== undefined && outcomeOf(reply) === 'done') return (reply.json as { run: { id: string } }).run.id;
      await pause(random() * 500);
    }
    return undefined;
  }
}
