/** Known gaps in what needs attention and who is notified. */
import assert from 'node:assert/strict';
import { test } from '../helpers/slow.ts';
import { Scene } from './scene.ts';

const SLOW = { slow: true };

test('expected failure: a join that an overlap with an earlier manual run skips needs no attention', SLOW, async () => {
  const scene = await Scene.start();
  await scene.job();
  for (const name of ['left', 'right']) await scene.job({ after: 'work', concurrency: 'forbid' }, name);
  await scene.job({ after: 'left, right' }, 'join');
  scene.durations.set('left', 20_000);
  await scene.run('left');
  await scene.pass(0.1);

  await scene.run();
  await scene.pass(2);

  assert.match((await scene.call('GET /v1/workflows?job=work')).text, /"state":"incomplete"/);
  assert.deepEqual([await scene.ok('GET /v1/jobs/join/executions'), await scene.shown(), scene.heard()], [[], [], []]);
});

test("expected failure: each run of a frequent parent restarts a join's after_timeout", SLOW, async () => {
  const scene = await Scene.start();
  await scene.job({ schedule: '@every 20s' });
  await scene.job({}, 'idle');
  await scene.job({ after: 'work, idle', after_timeout: '1m' }, 'join');

  await scene.pass(3);

  assert.deepEqual([await scene.shown(), scene.heard()], [[], []]);
});
