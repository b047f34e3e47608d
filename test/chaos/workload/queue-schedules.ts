/** The queue schedules whose outcomes are checked. Each attempt appends a line to a file. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Fire } from '../../helpers/fires.ts';
import { firstMsOf, lastMsOf, type ScheduleHistory } from '../checks/check-misses.ts';
import type { QueueScheduleHistory, ScheduledDelivery } from '../checks/check-queue-schedules.ts';
import { until } from '../cluster/wait.ts';
import { SHELL_TAGS } from './jobs.ts';
import type { World } from './team.ts';
import { FILLS, fingerprint, textOf } from './texts.ts';

const QUEUE = '/v1/queues/reminders';
const SCHEDULES = [
  { key: 'customer-0', schedule: '*/2 * * * * *', everyMs: 2_000, inherits: false },
  { key: 'customer-1', schedule: '@every 3s', everyMs: 3_000, inherits: true },
];
/** A schedule keeps only its last 50 ranges. */
const POLL_MS = 2_000;

export class QueueSchedules {
  readonly #world: World;
  readonly #file: string;
  /** By key, oldest first. */
  readonly #fires = new Map<string, readonly Fire[]>();
  #startsAtMs = 0;
  /** The period in which the schedules were not edited. */
  #fromMs = 0;
  #untilMs = 0;
  #polling = Promise.resolve();

  constructor(world: World) {
    this.#world = world;
    this.#file = join(world.directory, 'queue-schedules.jsonl');
  }

  async put(): Promise<void> {
    const { admin } = this.#world;
    const values = '"$CARILLON_SCHEDULE_KEY" "$CARILLON_RUN" "$CARILLON_SCHEDULED_AT" "$payload"';
    const command = `payload=$(cat) && printf '{"key":"%s","run":"%s","time":"%s","payload":%s}\\n' ${values} >>'${this.#file}'`;
    const queue = { command, tags: SHELL_TAGS };
    await writeFile(this.#file, '');
    await admin.require(`PUT ${QUEUE}`, queue);
    // The times before the start are skipped, which leaves some to backfill.
    this.#startsAtMs = Date.now() + 7_000;
    const documents = SCHEDULES.map(({ key, schedule }) => ({
      key,
      schedule,
      payload: payloadOf(key),
      inherit: false,
    }));
    const schedules = documents.map((one) => ({ ...one, starts_at: new Date(this.#startsAtMs).toISOString() }));
    await admin.require(`PUT ${QUEUE}/schedules`, { schedules });
    // One schedule opts in, and then follows an edit of its queue.
    const inheriting = { ...documents[1], schedule: '@every 3s from 2020-01-04T09:00:00Z', inherit: true };
    // The other keeps its times, as two cycles that take turns.
    const alternating = ['01', '02'].map((day) => `*/2 * * * * * every 2 days from 2020-01-${day}`).join('\n');
    const cycles = { ...schedules[0], schedule: alternating };
    await admin.require(`PUT ${QUEUE}/schedules`, { schedules: [inheriting, cycles] });
    await admin.require(`PUT ${QUEUE}`, { ...queue, concurrency: 'forbid', jitter: '1s' });
    this.#fromMs = Date.now();
    this.#polling = this.#poll();
    // `end` reports an error.
    this.#polling.catch(() => {});
  }

  /** Removes the schedules once all times up to now have an outcome, so that the cluster can become idle. */
  async end(faultsEndMs: number): Promise<void> {
    const areDecided = async (): Promise<boolean> => {
      await this.#readFires();
      return SCHEDULES.every(({ key, everyMs }) => {
        const fires = this.#firesOf(key);
        return (
          fires.every(({ outcome }) => outcome !== 'open') &&
          fires.some((fire) => lastMsOf(fire) + everyMs > this.#untilMs)
        );
      });
    };
    // After a timeout, the check reports what is missing.
    await until('the queue schedules fire', async () => {
      const recent = (await this.#deliveries()).filter(({ scheduledAtMs }) => scheduledAtMs > faultsEndMs);
      return new Set(recent.map(({ key }) => key)).size === SCHEDULES.length;
    }).catch(() => {});
    this.#untilMs = Date.now();
    await this.#polling;
    await until('the queue schedules have caught up', areDecided).catch(() => {});
    for (const { key } of SCHEDULES) await this.#world.admin.require(`DELETE ${QUEUE}/schedules?key=${key}`);
  }

  /** Call this on the idle cluster and before any restore, because a restored cluster appends to the same file. */
  async histories(faultsEndMs: number): Promise<readonly (QueueScheduleHistory & ScheduleHistory)[]> {
    const { admin, coverage } = this.#world;
    const all = await this.#deliveries();
    for (const { scheduledAtMs } of all)
      coverage.add('checked', scheduledAtMs > faultsEndMs ? 'queue-fires-after-faults' : 'queue-fires-under-faults');
    const pages = await admin.pages<{ items: { schedule: string; scheduled_at: string }[] }>(
      'GET /v1/runs/find?job=reminders&phase=failed&consistent=true',
    );
    const failed = pages.flatMap(({ items }) => items);
    return SCHEDULES.map(({ key, everyMs, inherits }) => {
      const fires = this.#firesOf(key);
      const deliveries = all.filter((delivery) => delivery.key === key);
      return {
        name: key,
        everyMs,
        // A range may have begun earlier.
        firstMs: Math.min(Math.ceil(this.#fromMs / everyMs) * everyMs, ...fires.slice(0, 1).map(firstMsOf)),
        untilMs: this.#untilMs,
        startsAtMs: inherits ? 0 : this.#startsAtMs,
        forbidsOverlap: inherits,
        payload: fingerprint(JSON.stringify(payloadOf(key))),
        fires,
        deliveries,
        started: new Set(deliveries.map(({ scheduledAtMs }) => scheduledAtMs)),
        failedTimes: failed.filter(({ schedule }) => schedule === key).map((run) => Date.parse(run.scheduled_at)),
        faultsEndMs,
      };
    });
  }

  async #poll(): Promise<void> {
    for (; this.#untilMs === 0; await pause(POLL_MS)) await this.#readFires();
  }

  async #readFires(): Promise<void> {
    for (const { key } of SCHEDULES) {
      const path = `${QUEUE}/schedules/fires?key=${key}&limit=1000&from=0&to=4000000000000`;
      const kept = (await this.#world.admin.read<{ items: Fire[] }>(path)).items.toReversed();
      const keptFromMs = Math.min(...kept.map(firstMsOf));
      const dropped = this.#fires.get(key)?.filter((fire) => lastMsOf(fire) < keptFromMs) ?? [];
      this.#fires.set(key, [...dropped, ...kept]);
    }
  }

  #firesOf(key: string): readonly Fire[] {
    return (
      this.#fires.get(key)?.filter((fire) => lastMsOf(fire) >= this.#fromMs && firstMsOf(fire) <= this.#untilMs) ?? []
    );
  }

  async #deliveries(): Promise<(ScheduledDelivery & { readonly key: string })[]> {
    const lines = (await readFile(this.#file, 'utf8')).split('\n').slice(0, -1);
    return lines.map((line) => {
      const { key, run, time, payload } = JSON.parse(line);
      return { key, run, scheduledAtMs: Date.parse(time), payload: fingerprint(JSON.stringify(payload)) };
    });
  }
}

/** Two backfills race for the same times, and the check of the deliveries finds any time that ran twice. */
export async function backfillQueueSchedules({ admin }: World): Promise<void> {
  await Promise.all([1, 2].map(() => admin.send(`POST ${QUEUE}/schedules/backfill?also=skipped`)));
}

function payloadOf(key: string): object {
  return { text: textOf(key, { fill: FILLS.join(''), bytes: 200, isEscaped: true }) };
}
