/** A clock that is a year ahead, with the report and the recovery of the manual. For virtual and real servers. */
import assert from 'node:assert/strict';
import { at } from '../api/http-transport.ts';

const YEAR_MS = 365 * 86_400_000;
const HOUR_MS = 3_600_000;

/** Attempts of the job `flaky` must fail. */
export interface ClockWorld {
  call(method: string, path: string, body?: unknown): Promise<{ readonly status: number; readonly text: string }>;
  trueMs(): number;
  setClocks(aheadMs: number): Promise<void>;
  wait(ms: number): Promise<void>;
  /** Stops the cluster, and starts it with these clocks. */
  reboot(aheadMs: number): Promise<void>;
  /** Stops the cluster, resets its time and starts it. */
  reset(): Promise<void>;
  verify(): Promise<void>;
}

export async function playFalseFuture(world: ClockWorld, fault: 'jump' | 'boot'): Promise<void> {
  const ok = async (method: string, path: string, body?: unknown): Promise<unknown> => {
    const { status, text } = await world.call(method, `/v1/${path}`, body);
    assert.ok(status < 300, `${path}: ${text}`);
    return JSON.parse(text);
  };
  const read = async (path: string, field: string) => at(await ok('GET', `${path}?consistent=true`), field);
  const start = async (job: string, body = {}) =>
    `runs/${at(await ok('POST', `jobs/${job}/run?wait=false`, body), 'run.id')}`;
  const until = async (isTrue: () => Promise<boolean>): Promise<void> => {
    for (let seconds = 0; !(await isTrue()); seconds += 1) {
      assert.ok(seconds < 90, `timed out waiting for ${isTrue}`);
      await world.wait(1_000);
    }
  };
  const grows = async (path: string, field: string): Promise<void> => {
    const before = Number(await read(path, field));
    await until(async () => Number(await read(path, field)) > before);
  };
  const reports = async (): Promise<boolean[]> => [
    /cluster time is \S+ ahead/.test((await world.call('GET', '/readyz?verbose')).text),
    /--reset-clock/.test(JSON.stringify(await ok('GET', 'doctor'))),
  ];
  const job = { schedule: '@manually', command: 'true', targets: 1, timezone: 'Asia/Tokyo' };
  await ok('PUT', 'limits/api?units=5&rate=1/5s');
  await ok('POST', 'jobs', { ...job, name: 'tick', schedule: '*/10 * * * * *', limits: { api: 1 } });
  await ok('POST', 'jobs', { ...job, name: 'flaky', command: 'false', retries: 1, retry: { delay: '20s' } });
  for (const name of ['plain', 'paused']) await ok('POST', 'jobs', { ...job, name });
  await ok('PUT', 'queues/mail', {});
  await ok('PUT', 'queues/mail/schedules', { schedules: [{ key: 'ann', schedule: '*/10 * * * * *' }] });
  const waiting = await start('mail');
  const distant = await start('plain', { delay: '400d' });
  const distantStart = await read(distant, 'begins_at');
  assert.equal(typeof distantStart, 'string');
  await grows('jobs/tick', 'success_count');

  await (fault === 'jump' ? world.setClocks(YEAR_MS) : world.reboot(YEAR_MS));
  await world.wait(fault === 'jump' ? 180_000 : 12_000);
  await ok('POST', 'jobs/paused/pause?until=1h');
  const [delayed, retrying] = [await start('plain', { delay: '20s' }), await start('flaky')];
  await until(async () => (await read(retrying, 'phase')) === 'retrying');
  await world.setClocks(0);
  await until(async () => (await reports()).every(Boolean));
  await world.reset();

  assert.deepEqual(await reports(), [false, false]);
  await grows('jobs/tick', 'success_count');
  await grows('queues/mail', 'waiting');
  await until(async () => (await read(delayed, 'phase')) === 'succeeded');
  await until(async () => (await read(retrying, 'phase')) === 'failed');
  assert.ok((await start('plain')) > delayed);
  assert.equal(await read(waiting, 'phase'), 'waiting');
  assert.equal(await read(distant, 'begins_at'), distantStart);
  const pausedMs = Date.parse(String(await read('jobs/paused', 'paused.until'))) - world.trueMs();
  assert.ok(pausedMs > HOUR_MS / 2 && pausedMs <= HOUR_MS, `paused for ${pausedMs} ms`);
  await world.verify();
}
