import assert from 'node:assert/strict';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { type Token, TokenCache } from '../../../src/api/access/token-cache.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { ExpiryWatch } from '../../../src/monitoring/outlook/expiry-watch.ts';
import { storedExpiries } from '../../../src/monitoring/outlook/stored-expiries.ts';
import { encodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { StateRow } from '../../../src/scheduler/state/model/state-row.ts';
import { VolatileStorage } from '../../../src/store/sorted-rows.ts';

/** Each token is created on day 0, and its hash is its name. */
async function setup(lifetimeDays: Readonly<Record<string, number>>) {
  const storage = new VolatileStorage();
  const write = promisify(storage.write.bind(storage));
  const put = (key: string, row: object) => write([{ type: 'put', key, value: encodeRow(row as StateRow) }]);
  const rows = Object.entries(lifetimeDays).map(
    ([name, days]) =>
      ({
        type: 'record',
        name,
        modifiedMs: 0,
        value: { hash: name, role: 'runner', expiresMs: days * DAY_MS },
      }) as Token,
  );
  for (const row of rows) await put(keys.token(row.name), row);
  const tokens = new TokenCache({
    tokens: { list: async () => rows, recordsIndex: () => 1 },
    listen: () => () => {},
    catchUp: async () => {},
  });
  let nowMs = 0;
  const sources = storedExpiries(new DiskReader(() => storage), tokens);
  const watch = new ExpiryWatch({ sources, clock: { now: () => nowMs }, metrics: { replace() {} }, log: silentLog });
  const warningsOn = async (day: number): Promise<string[]> => {
    nowMs = day * DAY_MS;
    return (await watch.refresh()).map(({ name }) => name);
  };
  return { tokens, put, write, warningsOn };
}

test('a token causes a warning in its last two weeks, while it is in use and not revoked', async () => {
  const { tokens, write, warningsOn } = await setup({ weekly: 90, unused: 90, retired: 90 });

  await tokens.find('retired');
  await warningsOn(40);
  await tokens.find('weekly');
  const warnings = [await warningsOn(70), await warningsOn(75.9), await warningsOn(76), await warningsOn(91)];
  await write([{ type: 'delete', key: keys.token('weekly') }]);

  assert.deepEqual([...warnings, await warningsOn(91)], [[], [], ['weekly'], ['weekly'], []]);
});

test("an idle worker's stream keeps its token in use until it closes", async () => {
  const { tokens, warningsOn } = await setup({ workers: 90 });

  const close = tokens.watch('workers', () => {});
  await warningsOn(1);
  const whileOpen = await warningsOn(80);
  close();

  assert.deepEqual([whileOpen, await warningsOn(103)], [['workers'], []]);
});

test('the 100 tokens that expire first are reported', async () => {
  const lifetimes = Object.fromEntries(Array.from({ length: 101 }, (_, at) => [`t${at}`, 1 - at / 200]));
  const { tokens, warningsOn } = await setup(lifetimes);

  for (const name of Object.keys(lifetimes)) await tokens.find(name);

  assert.deepEqual(await warningsOn(0), Object.keys(lifetimes).slice(1).reverse());
});

test('only a join token that further agents may need causes a warning', async () => {
  const { put, warningsOn } = await setup({});
  const changes = { fleet: {}, unused: { uses: 0 }, exhausted: { usesMax: 3 }, setup: { createdMs: 29.9 * DAY_MS } };

  for (const [id, change] of Object.entries(changes))
    await put(keys.joinToken(id), { type: 'join-token', id, uses: 3, createdMs: 0, expiresMs: 30 * DAY_MS, ...change });

  assert.deepEqual([await warningsOn(23), await warningsOn(29.99), await warningsOn(37)], [[], ['fleet'], []]);
});

test('a calendar that jobs use causes a warning in its last 60 days', async () => {
  const { put, warningsOn } = await setup({});

  await put(keys.meta, { type: 'meta', calendarJobs: { holidays: 1 } });
  for (const name of ['holidays', 'unused'])
    await put(keys.calendar(name), { type: 'record', name, value: { closed: ['1970-12-31'] } });

  assert.deepEqual([await warningsOn(304), await warningsOn(305)], [[], ['holidays']]);
});
