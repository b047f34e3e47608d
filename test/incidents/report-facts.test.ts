/** The counts, times and causes in incident reports. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PROBLEM_KINDS } from '../../src/jobs/problems/cluster-kinds.ts';
import { BOTH_RECEIVERS, FOREVER_MS, Scene } from './scene.ts';

for (const [title, receivers, count] of [
  ['a switch to incidents', { team: {} }, /^4 failed runs$/m],
  ['the first receiver', {}, /^At least 1 failed run$/m],
] as const)
  test(`the count allows for the failures before ${title}`, async () => {
    const scene = await Scene.start({ receivers });
    await scene.job();
    for (let run = 0; run < 4; run += 1) await scene.runWith('no database');

    scene.addReceiver('team', { on: 'incident' });
    await scene.pass(1);

    assert.match(scene.texts().at(-1) ?? '', count);
  });

test('expired runs are explained in words, and are not called resolved while they are kept', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.queue({ start_within: '10s' });
  await scene.enqueue(3);
  await scene.pass(6);
  scene.worker();
  await scene.enqueue(1);
  await scene.pass(6);

  const [start = '', end = ''] = scene.texts();
  assert.match(start, /no worker or node took the run within start_within\nStart or add workers/);
  assert.equal(scene.reports()[0]?.changes[0]?.cause, 'missed: no-target');
  assert.match(end, /^Closed for work, but failed runs remain/);
  assert.match(end, /Open for 1[01]m.*quiet for the last 5m.*3 failed runs left to retry or discard/);
  assert.match(scene.texts('ops')[0] ?? '', /^.*no worker or node took the run/);
});

test('a run that was lost with its node is reported with the name of the node', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  scene.durations.set('work', FOREVER_MS);
  await scene.job({ tags: { role: 'a1' } });
  await scene.run();
  await scene.pass(0.1);

  scene.cluster.crash(scene.cluster.agent);
  await scene.passUntil(5, () => scene.reports().length > 0);

  assert.match(scene.texts().join(), /: node a1 died/);
});

test('the report of runs that were lost with a node advises on the node and on the runs', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  for (const name of ['first', 'second']) {
    scene.durations.set(name, FOREVER_MS);
    await scene.job({ tags: { role: 'a1' } }, name);
    await scene.run(name);
  }
  await scene.pass(0.1);
  // No job needs the agent any more, so the cluster has no problem whose advice the report could give.
  for (const name of ['first', 'second']) await scene.job({}, name);

  scene.cluster.crash(scene.cluster.agent);
  await scene.passUntil(5, () => scene.reports().length > 0);

  const [, title = '', detail = ''] = scene.texts().join().split('\n');
  assert.match(title, /^2 jobs have been failing since .*: node a1 died$/);
  assert.match(detail, /^2 failed runs\. Check the process and network of node a1, and restart it/);
  assert.match(detail, /may have done some or all of their work, and will not be retried automatically/);
});

test("a cluster problem's incident includes the time for which the problem had to last", async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  const foundMs = scene.cluster.nowMs - PROBLEM_KINDS['server-down'].afterMs;

  await scene.submit({ type: 'note-problem', note: { kind: 'server-down', subject: 's2', text: 'unreachable' } });
  await scene.pass(0.5);

  assert.ok(Math.abs((scene.open()[0]?.sinceMs ?? 0) - foundMs) < 1_000);
});

for (const [title, receivers, later, count] of [
  ['one more failure after the first receiver', {}, 1, /^At least 1 failed run$/m],
  ['two more failures after the first receiver', {}, 2, /^At least 2 failed runs$/m],
  ['two more failures after a switch to incidents', { team: {} }, 2, /^6 failed runs$/m],
] as const)
  test(`the count is true with ${title}`, async () => {
    const scene = await Scene.start({ receivers });
    await scene.job();
    await scene.runWith(undefined);
    for (let run = 0; run < 4; run += 1) await scene.runWith('no database');

    scene.addReceiver('team', { on: 'incident' });
    await scene.cluster.runFor(5_000);
    for (let run = 0; run < later; run += 1) await scene.runWith('no database');
    await scene.pass(0.5);

    assert.match(scene.texts().at(-1) ?? '', count);
  });
