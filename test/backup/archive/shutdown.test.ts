/** When all servers stop at once, the leadership changes during the shutdown. No acknowledged write may stay unshipped. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { silentLog } from '../../../src/base/telemetry.ts';
import { test } from '../../helpers/slow.ts';
import { ArchivedCluster } from './archived-cluster.ts';

const SLOW = { slow: true } as const;

async function formerLeader(archived: ArchivedCluster, ticksSince: number) {
  let term: number | null = 1;
  const archiver = archived.newArchiver({ leadingTerm: () => term });
  await archived.enqueue();
  await archived.tick(1, archiver);
  term = null;
  await archived.tick(ticksSince, archiver);
  return archiver;
}

test('a server that has just handed over the leadership ships the rest when it stops', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const archiver = await formerLeader(archived, 2);
  const last = await archived.enqueue();

  await archiver.stop();

  assert.deepEqual(await archived.replayed(), last);
});

test('its last segment does not disturb a successor that keeps running', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const archiver = await formerLeader(archived, 1);
  archived.archiver = archived.newArchiver();
  await archived.ship();
  const beforeStop = await archived.enqueue();

  await archiver.stop();

  assert.deepEqual(await archived.replayed(), beforeStop);
  const last = await archived.ship();
  await archived.tick(25);
  assert.deepEqual([await archived.replayed(), archived.problem, archived.warnings], [last, null, []]);
});

for (const hasTicked of [false, true])
  test(
    `a new leader without a quorum ships the rest ${hasTicked ? 'after' : 'before'} its first tick`,
    SLOW,
    async (t) => {
      const archived = await ArchivedCluster.start(t);
      await archived.ship();
      const last = await archived.enqueue();
      const archiver = archived.newArchiver({ catchUp: () => new Promise(() => {}) });
      if (hasTicked) await Promise.race([archiver.tick(), nextTurn()]);

      await archiver.stop();

      assert.deepEqual(await archived.replayed(), last);
    },
  );

test('a server that led long ago ships nothing when it stops', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const archiver = await formerLeader(archived, 20);
  await archived.enqueue();
  const files = archived.files('log');

  await archiver.stop();

  assert.deepEqual(archived.files('log'), files);
});

test('a stopping leader warns if it cannot ship the rest in time', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const warnings: string[] = [];
  const log = { ...silentLog, warn: (text: string) => void warnings.push(text) };
  const archiver = archived.newArchiver({ log, exportLog: () => new Promise(() => {}) });

  await archiver.stop();

  assert.match(warnings.join(), /may not have shipped its last entries: timed out after 2 s$/);
});
