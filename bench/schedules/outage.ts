/** An outage across the mornings of two of ten time zones, and its repair with `job missed` and `job backfill`. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { connect } from '../../src/client/connect.ts';
import { CATCH_UP_WINDOW_MS } from '../../src/jobs/schedule/catch-up.ts';
import type { Figure } from '../figure.ts';
import { type BenchContext, discard, pause, type SystemUnderTest, waitFor } from '../harness.ts';
import { MAIN } from '../node.ts';
import { Servers } from '../production/servers.ts';
import { findSides } from '../queues/sides.ts';
import { dailyAt } from './schedulers.ts';

const ZONES = `Europe/Helsinki Europe/Berlin Europe/London America/Sao_Paulo America/New_York America/Los_Angeles
  Pacific/Auckland Australia/Sydney Asia/Tokyo Asia/Kolkata`.split(/\s+/);
const QUEUE = 'reports';
const CUSTOMERS_MAX = 100_000;
const SCHEDULES_PER_CALL = 500;
const MARGIN_MS = 3_000;
const PHASE_MS_MAX = 90_000;
const HALF_DAY_MS = 43_200_000;

type Client = Awaited<ReturnType<typeof connect>>;

export async function outage(context: BenchContext): Promise<Figure[]> {
  const { sides, missing } = await findSides('outage', context.scale, ['cluster']);
  const system = await sides[0]?.start();
  if (system === undefined) return [...missing];
  try {
    const client = await connect(system.urls, { note: () => {} });
    return await measure(context, system, client).finally(() => client.close());
  } finally {
    await discard(system);
  }
}

async function measure({ scale, progress }: BenchContext, system: SystemUnderTest, client: Client): Promise<Figure[]> {
  const servers = new Servers(system);
  const queue = await client.queue<string>(QUEUE);
  const perZone = Math.ceil(Math.min(CUSTOMERS_MAX, scale.jobCounts.at(-1) ?? 0) / ZONES.length);
  const save = async (zone: number, dueMs: number): Promise<string[]> => {
    const keys = Array.from({ length: perZone }, (_none, place) => `customer-${place * ZONES.length + zone}`);
    const timing = { ...dailyAt(dueMs, ZONES[zone] as string), catch_up: 'none' } as const;
    for (let at = 0; at < perZone; at += SCHEDULES_PER_CALL)
      await queue.scheduleMany(
        keys.slice(at, at + SCHEDULES_PER_CALL).map((key) => ({ key, payload: key, ...timing })),
      );
    return keys.map((key) => `${key} ${dueMs}`);
  };

  progress.step(`outage: saving ${perZone * ZONES.length} schedules`);
  const startMs = Date.now();
  await Promise.all([3, 4, 5, 6, 7, 8, 9].map((zone) => save(zone, startMs + HALF_DAY_MS)));
  // The other three zones get as long as these seven took.
  const morningMs = Math.ceil((2 * Date.now() - startMs + MARGIN_MS) / 1_000) * 1_000;
  const endMs = morningMs + CATCH_UP_WINDOW_MS + MARGIN_MS;
  const [first, second, spared] = await Promise.all([save(0, morningMs), save(1, morningMs + 1_000), save(2, endMs)]);
  const missed = [...first, ...second];
  for (const server of servers.all) servers.kill(server);
  if (Date.now() >= morningMs) throw new Error('the schedules fell due before the outage');

  progress.step('outage: all servers are down');
  await pause(endMs - Date.now());
  await Promise.all(servers.all.map((server) => servers.restart(server)));
  const handled: string[] = [];
  queue.work(
    (key, { scheduled_at: scheduledAt }) => void handled.push(`${key} ${new Date(scheduledAt ?? 0).getTime()}`),
    { slots: 256 },
  );
  if (!(await waitFor(() => handled.length >= spared.length, PHASE_MS_MAX)))
    throw new Error('the third zone did not run');

  progress.step(`outage: listing and backfilling ${missed.length} times`);
  const list = async (): Promise<string[]> => {
    const lines = (await cli(system, `job missed ${QUEUE} --limit ${CUSTOMERS_MAX}`)).split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line)).map(({ key, first: time }) => `${key} ${Date.parse(time)}`);
  };
  const backfill = (): Promise<string> => cli(system, `job backfill ${QUEUE} --missing`);
  const leader = await servers.leader();
  const listMs = Date.now();
  const listed = await list();
  const backfillMs = Date.now();
  const killLeader = async (): Promise<number> => {
    await waitFor(() => handled.length > spared.length, PHASE_MS_MAX, 5);
    servers.kill(leader);
    return handled.length - spared.length;
  };
  const [report, killedAfter] = await Promise.all([backfill(), killLeader()]);
  await waitFor(() => handled.length >= spared.length + missed.length, PHASE_MS_MAX);
  const doneMs = Date.now();
  await backfill();
  await pause(MARGIN_MS);
  const { enqueued } = JSON.parse(report) as { enqueued: number };
  return [
    { label: 'job missed', measures: { count: listed.length, maxMs: backfillMs - listMs } },
    {
      label: 'job backfill, until the last run',
      measures: { count: enqueued, maxMs: doneMs - backfillMs },
      note: `the leader was killed after ${killedAfter} runs`,
      isFailure: enqueued !== missed.length,
    },
    compare('times that were listed wrongly or not at all', missed, listed),
    compare('times that did not run exactly once', [...spared, ...missed], handled),
    compare('times that are still listed', [], await list()),
  ].map((figure) => ({ benchmark: 'outage', ...figure }));
}

async function cli({ urls }: SystemUnderTest, command: string): Promise<string> {
  const options = { env: { ...process.env, CARILLON_URL: urls.join() }, maxBuffer: 2 ** 27, timeout: PHASE_MS_MAX };
  return (await promisify(execFile)(process.execPath, [MAIN, ...command.split(' '), '--json'], options)).stdout;
}

function compare(label: string, expected: readonly string[], actual: readonly string[]): Omit<Figure, 'benchmark'> {
  const absent = new Set(expected);
  const extra = actual.filter((time) => !absent.delete(time)).length;
  const count = absent.size + extra;
  return { label, measures: { count }, note: `${absent.size} missing, ${extra} extra`, isFailure: count > 0 };
}
