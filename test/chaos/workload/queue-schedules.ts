import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { checkQueueSchedules, type QueueScheduleHistory, silentSchedules } from '../checks/check-queue-schedules.ts';
import type { Finding } from '../checks/ledger.ts';
import { until } from '../cluster/wait.ts';
import { SHELL_TAGS } from './jobs.ts';
import type { World } from './team.ts';
import { FILLS, fingerprint, textOf } from './texts.ts';

const QUEUE = '/v1/queues/reminders';
const FILE = 'queue-schedules.jsonl';
const SCHEDULES = ['*/2 * * * * *', '@every 3s'].map((schedule, index) => {
  const key = `customer-${index}`;
  return { key, schedule, payload: { text: textOf(key, { fill: FILLS.join(''), bytes: 200, isEscaped: true }) } };
});

export async function startQueueSchedules({ admin, directory }: World): Promise<void> {
  const file = join(directory, FILE);
  const line = `'{"run":"%s","scheduled_at":"%s","payload":%s}\\n' "$CARILLON_RUN" "$CARILLON_SCHEDULED_AT" "$payload"`;
  await writeFile(file, '');
  const queue = { command: `payload=$(cat) && printf ${line} >>'${file}'`, tags: SHELL_TAGS };
  await admin.require(`PUT ${QUEUE}`, queue);
  // The times before the start are skipped, which leaves some to backfill.
  const startsAt = new Date(Date.now() + 7_000).toISOString();
  await admin.require(`PUT ${QUEUE}/schedules`, {
    schedules: SCHEDULES.map((one) => ({ ...one, starts_at: startsAt })),
  });
  // One schedule opts in, and then follows an edit of its queue.
  const inheriting = { ...SCHEDULES[1], schedule: '@every 3s from 2020-01-04T09:00:01Z', inherit: true };
  await admin.require(`PUT ${QUEUE}/schedules`, { schedules: [inheriting] });
  await admin.require(`PUT ${QUEUE}`, { ...queue, concurrency: 'forbid', jitter: '1s' });
}

/** Two backfills race for the same times, and the check of the deliveries finds any time that ran twice. */
export async function backfillQueueSchedules({ admin }: World): Promise<void> {
  await Promise.all([1, 2].map(() => admin.send(`POST ${QUEUE}/schedules/backfill?also=skipped`)));
}

/** Removes the schedules once they have fired again, so that the cluster can become idle. */
export async function endQueueSchedules(world: World, faultsEndMs: number): Promise<void> {
  const haveFired = async (): Promise<boolean> => silentSchedules(await readHistory(world, faultsEndMs)).length === 0;
  // After a timeout, the check reports which schedules are silent.
  await until('the queue schedules fire', haveFired).catch(() => {});
  for (const { key } of SCHEDULES) await world.admin.require(`DELETE ${QUEUE}/schedules?key=${key}`);
}

/** Call this before any restore, because a restored cluster appends to the same file. */
export async function checkScheduledDeliveries(world: World, faultsEndMs: number): Promise<readonly Finding[]> {
  const history = await readHistory(world, faultsEndMs);
  for (const { scheduledAtMs } of history.deliveries)
    world.coverage.add(
      'checked',
      scheduledAtMs > faultsEndMs ? 'queue-fires-after-faults' : 'queue-fires-under-faults',
    );
  return checkQueueSchedules(history);
}

async function readHistory({ directory }: World, faultsEndMs: number): Promise<QueueScheduleHistory> {
  const lines = (await readFile(join(directory, FILE), 'utf8')).split('\n').slice(0, -1);
  const deliveries = lines.map((line) => {
    const {
      run,
      scheduled_at: time,
      payload,
    } = JSON.parse(line) as { run: string; scheduled_at: string; payload: unknown };
    return { run, scheduledAtMs: Date.parse(time), payload: fingerprint(JSON.stringify(payload)) };
  });
  const payloads = new Map(SCHEDULES.map(({ key, payload }) => [key, fingerprint(JSON.stringify(payload))]));
  return { payloads, deliveries, faultsEndMs };
}
