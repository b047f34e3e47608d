import assert from 'node:assert/strict';
import { test } from '../helpers/slow.ts';
import { Scene } from './scene.ts';

test("all-problems in a job's notify.on is stored as the event types that it stands for", { slow: true }, async () => {
  const scene = await Scene.start();

  await scene.ok('PUT /v1/queues/work', { notify: { on: ['all-problems', 'started', 'failed'] } });

  const on = 'started failed recovered missed slow not-started not-succeeded problem resolved'.split(' ');
  assert.deepEqual(JSON.parse((await scene.call('GET /v1/jobs/work')).text).notify, { on });
  const typo = await scene.call('PUT /v1/queues/work', { notify: { on: 'all-problem' } });
  assert.match(typo.text, /is not allowed.*all-problems/);
});
