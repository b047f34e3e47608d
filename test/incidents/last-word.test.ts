/** The last event that a receiver has got agrees with the state of the job. */
import assert from 'node:assert/strict';
import { test } from '../helpers/slow.ts';
import { Scene } from './scene.ts';

const ALL = { on: 'all-problems' };

async function runOnce(scene: Scene, outcome: 'fails' | 'succeeds') {
  scene.failing[outcome === 'fails' ? 'add' : 'delete']('work');
  await scene.run();
  await scene.pass(0.05);
}

async function afterStrayFailures(count: number) {
  const scene = await Scene.start({ receivers: { ops: ALL } });
  await scene.job();
  for (let stray = 0; stray < count; stray += 1) {
    await runOnce(scene, 'fails');
    await runOnce(scene, 'succeeds');
  }
  return scene;
}

test('one failure after the last recovery is exempt from the hourly limit', async () => {
  const scene = await afterStrayFailures(10);

  for (let run = 0; run < 3; run += 1) await runOnce(scene, 'fails');

  assert.deepEqual(scene.heard().slice(19), ['recovered', 'failed']);
});

test('the hourly summaries end with the current state of the job', { slow: true }, async () => {
  for (const outcome of ['fails', 'succeeds'] as const) {
    const scene = await afterStrayFailures(12);

    await runOnce(scene, outcome);
    await scene.cluster.runFor(3_400_000);
    await scene.pass(2);

    assert.deepEqual(
      scene.sent.slice(21).map(({ message }) => `${message.summed} ${message.heldBack}`),
      outcome === 'fails' ? ['recovered 2', 'failed 2'] : ['failed 1', 'recovered 2'],
    );
  }
});

test('a success after a stray failure does not end the incident of a growing backlog', async () => {
  const scene = await Scene.start({ receivers: { ops: ALL, runs: { on: 'failed,recovered' } } });
  await scene.queue({ retries: 0 });
  const worker = scene.worker('working', { slots: 1 });
  const produce = () => scene.enqueue(2);
  await scene.enqueue(30);
  scene.activities.add(produce);
  await scene.pass(4);

  worker.mode = 'throwing';
  while (!scene.heard().includes('failed')) await scene.pass(0.05);
  worker.mode = 'working';
  await scene.pass(1);
  assert.deepEqual(scene.heard(), ['problem growing-backlog', 'failed']);
  scene.activities.delete(produce);
  scene.worker('working', { slots: 100 });
  await scene.pass(6.5);

  assert.deepEqual(scene.heard().slice(2), ['resolved growing-backlog']);
  assert.deepEqual(scene.heard('runs'), ['failed', 'recovered']);
});

test('a further receiver gets the open incidents that it subscribes to, and nobody gets them twice', async () => {
  const scene = await Scene.start({ receivers: { ops: ALL } });
  await scene.queue();
  await scene.enqueue(2);
  await scene.pass(2.5);

  scene.addReceiver('late', ALL);
  scene.addReceiver('other-team', { ...ALL, labels: { team: 'other' } });
  scene.addReceiver('runs', { on: 'failed' });
  await scene.pass(1);

  assert.deepEqual(
    scene.sent.map(({ to, message }) => `${to} ${message.happening} ${message.kind}`),
    ['ops problem unattended-backlog', 'late problem unattended-backlog'],
  );
});

test('a successful run is no recovery while the source of the job is broken', async () => {
  const scene = await Scene.start({ receivers: { ops: ALL, runs: { on: 'failed,recovered' } } });
  const report = (natsProblem: string | null) =>
    scene.submit({ type: 'note-deliveries', jobs: [{ name: 'work', deliveries: [], natsProblem }] });
  await scene.job({ nats_stream: 'ORDERS' });
  await report('stream not found');
  await scene.passUntil(5, () => scene.heard().length > 0);

  await runOnce(scene, 'fails');
  await runOnce(scene, 'succeeds');
  await report(null);
  await scene.pass(6);

  assert.deepEqual(scene.heard(), ['problem broken-source', 'failed', 'resolved broken-source']);
  assert.deepEqual(scene.heard('runs'), ['failed', 'recovered']);
});
