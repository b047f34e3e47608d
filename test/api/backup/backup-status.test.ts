import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupStatusReader } from '../../../src/api/backup/backup-status.ts';
import type { BackupListing } from '../../../src/backup/catalog.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

const SOURCE = { archive: null, uuid: 'u', log: silentLog };

test('a stalled backup directory is listed once, and delays requests only briefly', async (t) => {
  const clock = new VirtualClock();
  const list = t.mock.fn(() => new Promise<BackupListing>(() => {}));
  const read = backupStatusReader({ ...SOURCE, clock, catalog: { list } });

  const first = read();
  clock.advance(3_000);
  assert.deepEqual(await first, { state: 'pending' });
  clock.advance(3_600_000);

  assert.deepEqual(await read(), { state: 'pending' });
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
