/** Problems specify the lost agent or the concurrency key that causes them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FOREVER_MS, Scene } from './scene.ts';

const ON_AGENT = { tags: { role: 'a1' } };

function neededAgents({ cluster }: Scene) {
  return cluster.settled(cluster.context.backend.attention.neededAgents());
}

async function lostNodes({ cluster }: Scene) {
  const filter = { job: undefined, metadata: {}, limit: 10 };
  const { items } = await cluster.settled(cluster.context.backend.attention.list(filter));
  for (const { cause } of items) assert.match(cause, /node a1 was unavailable/);
  return items.map(({ job, kind, lostNode }) => `${job.name} ${kind} ${lostNode}`);
}

test('the problems that a lost agent causes carry its name from the start, and after its return', async () => {
  const scene = await Scene.start({ receivers: { ops: { on: ['missed'] } } });
  scene.durations.set('running', FOREVER_MS);
  await scene.job(ON_AGENT, 'running');
  await scene.job({ ...ON_AGENT, schedule: '50 0 12 * * *' }, 'waiting');
  await scene.run('running');
  await scene.job({ ...ON_AGENT, schedule: '*/2 0 12 * * *' }, 'frequent');
  await scene.pass(0.1);

  scene.cluster.crash(scene.cluster.agent);
  const seen = new Set<string>();
  for (let round = 0; round < 30; round += 1) {
    await scene.pass(0.05);
    for (const line of await lostNodes(scene)) seen.add(line);
  }

  for (const line of ['frequent missed a1', 'waiting unattended-backlog a1']) assert.ok(seen.has(line), line);
  for (const line of seen) assert.match(line, / a1$/);
  assert.ok(scene.sent.length > 0);
  for (const { message } of scene.sent) assert.match(message.reason, /node a1 was unavailable/);
  assert.deepEqual(await neededAgents(scene), ['a1']);
  await scene.cluster.start();
  await scene.pass(0.5);
  assert.deepEqual(await neededAgents(scene), []);
  assert.match((await lostNodes(scene)).join(), /running \S+ a1/);
});

test('one of two agents is needed only by an enabled job that runs on both, until it is drained', async () => {
  const scene = await Scene.start({ moreAgents: 1 });
  const neededBy = (fields: object) =>
    scene.job({ tags: { role: 'a1|a2' }, ...fields }).then(() => neededAgents(scene));
  scene.cluster.crash(scene.cluster.agent);
  await scene.pass(1);

  assert.deepEqual(await neededBy({ targets: 1 }), []);
  assert.deepEqual(await neededBy({ targets: 'all', disabled: true }), []);
  assert.deepEqual(await neededBy({ targets: 2, disabled: false }), ['a1']);
  assert.deepEqual(await neededBy({ targets: 'all' }), ['a1']);
  await scene.ok('POST /v1/nodes/a1/drain');
  assert.deepEqual(await neededAgents(scene), []);
});

test('an agent is not forgotten while it is reported as down', async () => {
  const scene = await Scene.start();
  await scene.job(ON_AGENT);
  scene.cluster.crash(scene.cluster.agent);
  await scene.pass(1);
  await scene.submit({ type: 'note-problem', note: { kind: 'agent-down', subject: 'a1', text: 'unreachable' } });

  scene.cluster.jump(2 * FOREVER_MS);
  await scene.pass(2);

  assert.deepEqual(await neededAgents(scene), ['a1']);
});

test('a blocked concurrency key is reported as such', async () => {
  const scene = await Scene.start();
  scene.durations.set('work', FOREVER_MS);
  await scene.queue({ command: 'true' });
  await scene.enqueue(3, { concurrency_key: 'acme' });

  await scene.pass(10.5);

  assert.deepEqual(
    (await scene.problems()).map(({ cause }) => cause),
    ['it blocks the concurrency key "acme"', 'the concurrency key "acme" is blocked by an earlier run'],
  );
});

test('notify.slower_than allows a queue to snooze for longer', async () => {
  const scene = await Scene.start();
  await scene.queue();
  scene.worker('snoozing');
  await scene.enqueue(3);
  await scene.pass(10.5);
  assert.deepEqual(await scene.shown(), ['snoozed-runs']);

  await scene.queue({ notify: { slower_than: '2h' } });

  assert.deepEqual(await scene.shown(), []);
});
