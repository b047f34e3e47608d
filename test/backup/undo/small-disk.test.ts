/** Undoing the purge of large payloads, when the disk has no room for more than the quota. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { test } from '../../helpers/slow.ts';
import { shrinkPayloadQuota } from '../../helpers/small-payload-quota.ts';
import { printed, UndoCluster } from './undo-cluster.ts';

const WORK = ['work-a', 'work-b', 'work-c'];

async function purgedOnSmallDisk(t: TestContext, purge: string) {
  shrinkPayloadQuota(t, 2);
  const cluster = await UndoCluster.start(t);
  await cluster.enqueue(...WORK.map((name) => ({ payload: `${name} ${'x'.repeat(70_000)}`, delay: '72h' })));
  for (const { drive } of cluster.archived.cluster.servers) drive.setFreeBytes(2 ** 29);
  for (let seconds = 0; seconds < 15; seconds += 1) await cluster.archived.cluster.runFor(1_000);
  assert.ok(cluster.archived.cluster.state.meta.payloadShortage);
  const undo = printed(await cluster.cli(purge), 'restore');
  return { cluster, undo };
}

test('the restore that a purge prints needs no room for the payloads', { slow: true }, async (t) => {
  const { cluster, undo } = await purgedOnSmallDisk(t, 'queue purge mail');

  await cluster.cli(undo);

  assert.deepEqual((await cluster.drain()).toSorted(), WORK);
});

test('a restore without room for deleted payloads continues once the queue has drained', { slow: true }, async (t) => {
  const { cluster, undo } = await purgedOnSmallDisk(t, 'queue purge mail --delete-payloads');
  const { code, text } = await cluster.attempt(undo);
  assert.notEqual(code, 0);
  assert.match(text, /no room for large payloads.*repeat this command to continue/s);

  await cluster.cli(printed(text, 'job resume'));
  await cluster.drain();
  await cluster.cli(undo);

  assert.deepEqual((await cluster.drain()).toSorted(), WORK);
});
