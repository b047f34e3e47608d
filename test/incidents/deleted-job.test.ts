import assert from 'node:assert/strict';
import { test } from '../helpers/slow.ts';
import { Scene } from './scene.ts';

test('expected failure: deleting a job never resolves its open incident', { slow: true }, async () => {
  const scene = await Scene.start();
  await scene.queue();
  await scene.enqueue(2);
  await scene.pass(2.5);

  await scene.ok('DELETE /v1/jobs/work');
  await scene.pass(8);

  assert.deepEqual([await scene.shown(), scene.heard()], [[], ['problem unattended-backlog']]);
});
