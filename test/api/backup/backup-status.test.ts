import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupStatusReader } from '../../../src/api/backup/backup-status.ts';
import type { BackupListing } from '../../../src/backup/catalog.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

const HOUR_MS = 3_600_000;
const SOURCE = { archive: null, uuid: 'u', log: silentLog, location: '/b', everyMs: HOUR_MS, firstDueMs: () => null };
const PENDING = { state: 'pending', location: '/b', every_ms: HOUR_MS, continuous: false };

test('a stalled backup directory is listed once, and delays requests only briefly', async (t) => {
  const clock = new VirtualClock();
  const list = t.mock.fn(() => new Promise<BackupListing>(() => {}));
  const read = backupStatusReader({ ...SOURCE, clock, catalog: { list } });

  const first = read();
  clock.advance(3_000);
  assert.deepEqual(await first, PENDING);
  clock.advance(3_600_000);

  assert.deepEqual(await read(), PENDING);
  assert.equal(list.mock.callCount(), 1);
});

test("an unreadable backup directory is listed again later, and another cluster's backup does not count", async (t) => {
  const clock = new VirtualClock();
  const catalog = {
    list: async (): Promise<BackupListing> => ({ own: [], others: [{ name: 'a', bytes: 1, atMs: 1 }] }),
  };
  t.mock.method(catalog, 'list', () => Promise.reject(new Error('access denied')), { times: 1 });
  const read = backupStatusReader({ ...SOURCE, clock, catalog });

  const states = [(await read()).state, (await read()).state];
  clock.advance(5_000);
  const { state, last_backup_at: last } = await read();

  assert.deepEqual([states, state, last], [['unreadable', 'unreadable'], 'ok', null]);
});

test('the next backup is due at the end of the interval, and is overdue an hour later', async () => {
  const clock = new VirtualClock();
  clock.advance(HOUR_MS - (clock.now() % HOUR_MS) + 1_000);
  const dueMs = clock.now() - 1_000 + HOUR_MS;
  const own = [clock.now() + 100 * HOUR_MS, clock.now()].map((atMs) => ({ name: String(atMs), bytes: 1, atMs }));
  const read = backupStatusReader({ ...SOURCE, clock, catalog: { list: async () => ({ own, others: [] }) } });

  const seen = [];
  for (const _hour of [0, 1, 2]) {
    const { next_backup_at: next, overdue } = await read();
    seen.push([Date.parse(next ?? ''), overdue]);
    clock.advance(HOUR_MS);
  }

  assert.deepEqual(seen, [
    [dueMs, false],
    [dueMs, false],
    [dueMs, true],
  ]);
});

test('the first backup is due only once the cluster has had a job, and can be overdue too', async () => {
  const clock = new VirtualClock();
  let dueMs: number | null = null;
  const catalog = { list: async () => ({ own: [], others: [] }) };
  const read = backupStatusReader({ ...SOURCE, clock, catalog, firstDueMs: () => dueMs });

  const empty = await read();
  dueMs = clock.now();
  clock.advance(2 * HOUR_MS);

  assert.deepEqual([empty.next_backup_at, empty.overdue, (await read()).overdue], [null, false, true]);
});
