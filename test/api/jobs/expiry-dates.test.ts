/** A date in `expires_at` includes that day. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const SCHEDULES = '/v1/queues/mail/schedules';
const TIMING = { schedule: '0 9 * * *', timezone: 'Europe/Berlin', starts_at: '2037-03-29' };

async function setup() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const send = async (method: string, url: string, body?: unknown) =>
    (await cluster.send([{ method, url, body }]))[0] ?? assert.fail();
  await send('PUT', '/v1/queues/mail', {});
  /** Saves a job and a queue schedule, and returns what each has stored. */
  return async (expiresAt: string) => {
    const timing = { ...TIMING, expires_at: expiresAt };
    const job = await send('POST', '/v1/jobs', { name: 'offer', command: 'true', ...timing });
    await send('PUT', SCHEDULES, { schedules: [{ key: 'a', ...timing }] });
    const stored = [job.json, at((await send('GET', SCHEDULES)).json, 'items.0')];
    return {
      ends: stored.map((one) => at(one, 'expires_at')),
      next: stored.map((one) => at(one, 'next')),
      warning: String(job.headers['carillon-warning']),
    };
  };
}

test('a job or queue schedule still runs on the date in expires_at, also if DST starts on that day', async () => {
  const save = await setup();

  const { ends, next } = await save('2037-03-29');

  assert.deepEqual(ends, Array(2).fill('2037-03-29T21:59:59.999Z'));
  assert.deepEqual(next, Array(2).fill('2037-03-29T07:00:00Z'));
  assert.deepEqual((await save('2037-03-29')).ends, ends);
});

test('a date that is stored as the start of its day keeps that instant, until the advised time is saved', async () => {
  const save = await setup();
  await save('2037-06-30T00:00:00+02:00');

  const { ends, warning } = await save('2037-06-30');
  const advised = await save(/write (2037[\dT:.+-]+)/.exec(warning)?.[1] ?? assert.fail(warning));

  assert.deepEqual(ends, Array(2).fill('2037-06-29T22:00:00Z'));
  assert.deepEqual(advised.ends, Array(2).fill('2037-06-30T21:59:59.999Z'));
});
