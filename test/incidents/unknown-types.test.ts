/** Runs of a type that no worker takes are a problem, however the queue's other types are doing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../api/http-transport.ts';
import { BOTH_RECEIVERS, Scene } from './scene.ts';

test('an unknown type is reported by name while older runs drain at a rate limit, until a worker takes it', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.ok('PUT /v1/limits/api?rate=10/minute');
  await scene.queue({ limits: { api: 1 } });
  scene.worker('working', { types: { work: ['known'] } });
  await scene.enqueue(45, { type: 'known' });
  await scene.pass(0.1);
  await scene.enqueue(2, { type: 'digest' });
  await scene.enqueue(1, { type: 'invoice' });

  await scene.pass(3);

  const [problem] = await scene.problems();
  assert.deepEqual(
    [problem?.kind, problem?.summary, problem?.cause],
    ['unattended-backlog', '3 runs waiting with no worker', 'no connected worker takes the types digest and invoice'],
  );
  assert.match(scene.texts().join(), /digest and invoice/);
  assert.match(scene.texts('ops').join(), /digest and invoice/);

  scene.worker('working', { types: { work: ['digest', 'invoice'] } });
  await scene.pass(0.2);
  assert.deepEqual(await scene.shown(), []);
  await scene.passUntil(15, () => scene.open().length === 0);
});

test('a typed run without any worker names its type while it waits, and after it has expired', async () => {
  const scene = await Scene.start();
  await scene.queue({ start_within: '2m' });
  const id = at(await scene.enqueue(1, { type: 'digest' }), 'runs.0.id');

  await scene.pass(1.2);
  const [problem] = await scene.problems();
  await scene.pass(1);

  assert.equal(problem?.cause, 'waiting for a worker that takes the type digest');
  assert.equal(at(await scene.ok(`GET /v1/runs/${id}`), 'why'), 'no connected worker took the type digest');
});

test('an unknown type in a paused queue is no problem', async () => {
  const scene = await Scene.start();
  await scene.queue();
  scene.worker('working', { types: { work: ['known'] } });
  await scene.ok('POST /v1/jobs/work/pause?until=1h');
  await scene.enqueue(1, { type: 'digest' });

  await scene.pass(2);

  assert.deepEqual(await scene.shown(), []);
});

test('an unknown type is reported although its runs expire before they have waited a minute', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.queue();
  scene.worker('working', { types: { work: ['known'] } });

  for (let step = 0; step < 18; step += 1) {
    await scene.enqueue(1, { type: 'digest', start_within: '20s' });
    await scene.pass(1 / 6);
  }

  assert.equal((await scene.problems())[0]?.cause, 'no connected worker takes the type digest');
  assert.match(scene.texts('ops').join(), /digest/);
});
