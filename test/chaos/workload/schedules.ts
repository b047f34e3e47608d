/** The scheduled jobs whose fires are checked. Each execution appends a line to a file, to record every start. */
import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { call, type HttpReply, outcomeOf } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';

export interface ScheduledJob {
  readonly name: string;
  /** The interval between scheduled times. */
  readonly everyMs: number;
  /** The first scheduled time, as returned when the job was created. */
  readonly firstMs: number;
}

/** A line that a started execution wrote. */
export interface Start {
  readonly job: string;
  readonly execution: string;
  readonly fence: number;
  /** NaN for a manual run. */
  readonly scheduledAtMs: number;
  /** By the agent's clock, which no fault changes. Rounded down to a second. */
  readonly startedAtMs: number;
}

export const MANUAL_JOB = 'by-hand';
const EVERY_SECOND = { name: 'each-second', schedule: '* * * * * *', everyMs: 1_000 };
const EVERY_TWO_SECONDS = [1, 2, 3].map((number) => ({
  name: `every-two-${number}`,
  schedule: '@every 2s',
  everyMs: 2_000,
}));
/** The fewest jobs that the leader treats as a burst. */
export const BURST_JOBS: readonly string[] = Array.from({ length: 20 }, (_, number) => `burst-${number}`);
const BURST = BURST_JOBS.map((name) => ({ name, schedule: '*/10 * * * * *', everyMs: 10_000 }));

/** Counts the scheduled times at which every job of the burst started. */
export function countBursts(starts: readonly Start[]): number {
  const counts = new Map<number, number>();
  for (const { job, scheduledAtMs } of starts)
    if (BURST_JOBS.includes(job)) counts.set(scheduledAtMs, (counts.get(scheduledAtMs) ?? 0) + 1);
  return [...counts.values()].filter((count) => count === BURST_JOBS.length).length;
}

export class Schedules {
  readonly #file: string;
  readonly #servers: readonly NodeProcess[];
  #jobs: readonly ScheduledJob[] = [];

  constructor(directory: string, servers: readonly NodeProcess[]) {
    this.#file = join(directory, 'starts.txt');
    this.#servers = servers;
  }

  get jobs(): readonly ScheduledJob[] {
    return this.#jobs;
  }

  async put(): Promise<void> {
    await appendFile(this.#file, '');
    const jobs: ScheduledJob[] = [];
    for (const { name, schedule, everyMs } of [EVERY_SECOND, ...EVERY_TWO_SECONDS, ...BURST]) {
      const reply = await this.#requestWithRetry('POST', '/v1/jobs', this.#body(name, schedule));
      const { next } = reply.json as { readonly next: string };
      jobs.push({ name, everyMs, firstMs: Date.parse(next) });
    }
    await this.#requestWithRetry('POST', '/v1/jobs', this.#body(MANUAL_JOB, '@manually'));
    this.#jobs = jobs;
  }

  /**
   * Stops the schedules, and returns for each job the time just before its update. Uses `@manually`, because disabling
   * a job would block its waiting runs.
   */
  async end(): Promise<ReadonlyMap<string, number>> {
    const endedAtMs = new Map<string, number>();
    for (const { name } of this.#jobs) {
      endedAtMs.set(name, Date.now());
      await this.#requestWithRetry('POST', '/v1/jobs', this.#body(name, '@manually'));
    }
    return endedAtMs;
  }

  async starts(): Promise<readonly Start[]> {
    const text = await readFile(this.#file, 'utf8');
    return text
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => {
        const [job = '', execution = '', fence = '', second = '', scheduledAt = ''] = line.split(' ');
        return {
          job,
          execution,
          fence: Number(fence),
          scheduledAtMs: Date.parse(scheduledAt),
          startedAtMs: 1_000 * Number(second),
        };
      });
  }

  #body(name: string, schedule: string): unknown {
    // One write of a short line to a file opened for appending is not torn.
    const line = '"$CARILLON_JOB $CARILLON_EXECUTION $CARILLON_FENCE $(date +%s) $CARILLON_SCHEDULED_AT"';
    const command = `echo ${line} >> '${this.#file}'`;
    return { name, schedule, command, tags: { my_role: 'web:1' }, keep_runs: 100_000 };
  }

  /** Retries on each server in turn, with the same request ID, until the request succeeds. */
  async #requestWithRetry(method: string, path: string, body?: unknown): Promise<HttpReply> {
    const requestId = `${method}-${path}-${performance.now()}-${JSON.stringify(body ?? '').length}`;
    const endMs = performance.now() + RETRY_MS_MAX;
    for (;;) {
      for (const server of this.#servers) {
        const reply = await call(server, method, path, { requestId, ...(body === undefined ? {} : { body }) });
        if (reply !== undefined && outcomeOf(reply) === 'done') return reply;
        if (reply !== undefined && [400, 404, 422].includes(reply.status)) throw new Error(`${path}: ${reply.text}`);
      }
      if (performance.now() > endMs) throw new Error(`${method} ${path} failed on every server`);
      await pause(200);
    }
  }
}

const RETRY_MS_MAX = 60_000;
