import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../api/http-transport.ts';
import { shrinkPayloadQuota } from '../helpers/small-payload-quota.ts';
import { Scene } from './scene.ts';

test('a queue that refuses large payloads for lack of disk space is a problem until there is space again', async (context) => {
  shrinkPayloadQuota(context, 2);
  const scene = await Scene.start();
  const { drive } = scene.cluster.server;
  const enqueue = (length: number) =>
    scene.call('POST /v1/jobs/work/run?wait=false', { payload: 'x'.repeat(length), delay: '5h' });
  await scene.queue();
  drive.setFreeBytes(2 ** 29);
  const withinQuota = [await enqueue(70_000), await enqueue(70_000)];
  await scene.pass(0.5);

  const [small, refused] = [await enqueue(60_000), await enqueue(70_000)];

  assert.deepEqual(
    [...withinQuota, small, refused].map(({ status }) => status),
    [202, 202, 202, 429],
  );
  assert.match(String(at(refused.json, 'detail')), /job 'work' has no room for large payloads: .* disk space/);
  await scene.pass(1);
  assert.match(JSON.stringify(await scene.problems()), /full-queue.*refuses large payloads.*too little disk space on/);
  drive.setFreeBytes(2 ** 31);
  await scene.pass(3);
  assert.deepEqual([(await enqueue(70_000)).status, await scene.shown()], [202, []]);
});
