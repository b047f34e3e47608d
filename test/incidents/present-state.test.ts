/** A message is written from the state at the time at which it is sent. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerBackend } from '../../src/api/server-backend.ts';
import { MINUTE_MS, Scene, TEAM_AND_PAGER } from './scene.ts';

const ERROR = 'db1: connection refused';
const HR = { metadata: { team: 'hr' } };

/** The receivers know that `first` is failing, and `second` has joined it since. */
async function delayedUpdate(receivers: Record<string, object> = TEAM_AND_PAGER) {
  const scene = await Scene.start({ receivers });
  await scene.failingJob('first', ERROR, HR);
  await scene.pass(0.2);
  await scene.failingJob('second', ERROR, HR);
  await scene.pass(0.2);
  assert.equal(scene.reports().length, 1);
  scene.sent.length = 0;
  return scene;
}

test('an update tells in the past tense of a job that has joined and recovered', async () => {
  const scene = await delayedUpdate();

  for (const name of ['first', 'second']) await scene.runWith(undefined, name);
  await scene.pass(7);

  const [update = '', end = '', ...others] = scene.texts();
  assert.match(update, /^Update: second failed at 12:00 UTC, and has succeeded since/);
  assert.match(end, /^Resolved: 2 jobs have recovered/);
  assert.deepEqual(others, []);
});

test('an update calls only those jobs failing that still are', async () => {
  const scene = await delayedUpdate();

  await scene.runWith(undefined, 'second');
  await scene.pass(7);

  assert.equal(scene.texts().length, 1, scene.transcript());
  assert.match(scene.texts().join(), /^Update: first has been failing.*Affected earlier, but no longer: second/s);
});

for (const [title, query] of [
  ['an acknowledgement', ''],
  ['a maintenance period', '?maintenance=true&until=1h'],
] as const)
  test(`${title} withdraws an update that is waiting`, async () => {
    const scene = await delayedUpdate();

    await scene.ok(`POST /v1/jobs/second/take${query}`);
    await scene.pass(2);

    assert.deepEqual(scene.sent, []);
  });

test('a receiver that is given to another team hears nothing of the former team', async () => {
  const scene = await delayedUpdate({ team: { on: 'incident', labels: { team: 'hr' } } });

  scene.addReceiver('team', { on: 'incident', labels: { team: 'marketing' }, url: 'http://127.0.0.1/marketing' });
  await scene.pass(7);

  assert.deepEqual(scene.texts(), []);
});

test('a receiver with new labels is told of the end of the jobs that it knew, and of no others', async () => {
  const scene = await delayedUpdate({ team: { on: 'incident', labels: { team: 'hr' } } });

  scene.addReceiver('team', { on: 'incident', labels: { team: 'marketing' } });
  await scene.pass(7);

  assert.match(scene.texts().join(), /^Closed for first, but the job is no longer reported to this receiver/);
  assert.doesNotMatch(scene.texts().join(), /second/);
});

test('an update does not ask for an agent to be started that is back', async () => {
  const scene = await Scene.start({ receivers: TEAM_AND_PAGER });
  const problem = { kind: 'agent-down', subject: 'a1' } as const;
  await scene.job({ tags: { role: 'a1' }, schedule: '*/5 * * * * *', start_within: '2s' });
  await scene.submit({
    type: 'note-problem',
    note: { ...problem, text: 'agent a1 is unreachable', advice: 'Start it.' },
  });
  await scene.pass(0.2);
  scene.cluster.crash(scene.cluster.agent);
  await scene.pass(0.5);
  const earlier = scene.texts().length;

  await scene.cluster.start();
  (scene.cluster.context.backend as ServerBackend).clusterProblems.setEnding([problem]);
  await scene.pass(2);

  const later = scene.texts().slice(earlier).join();
  assert.match(later, /work had a problem.*node a1 was unavailable/);
  assert.doesNotMatch(later, /Start it|has needed attention/);
});

for (const receiver of ['team', 'pager']) {
  async function unreachableAt(change: (scene: Scene) => Promise<unknown>, minutes: number) {
    const scene = await Scene.start({ receivers: TEAM_AND_PAGER });
    scene.unreachable.add(receiver);
    for (const name of ['first', 'second']) await scene.failingJob(name, ERROR);
    await scene.pass(0.5);
    await change(scene);
    await scene.pass(minutes);
    scene.unreachable.clear();
    await scene.pass(1.2);
    return scene;
  }

  test(`a message that has waited for ${receiver} omits a job that was acknowledged meanwhile`, async () => {
    const scene = await unreachableAt((scene) => scene.ok('POST /v1/jobs/second/take'), 0.2);

    assert.deepEqual(
      scene.changes(receiver).map(({ change, names }) => `${change} ${names}`),
      ['opened first'],
    );
  });

  test(`a fault that began and ended while ${receiver} was unreachable is not called present`, async () => {
    const repair = (scene: Scene) => scene.runWith(undefined, 'first').then(() => scene.runWith(undefined, 'second'));
    const scene = await unreachableAt(repair, 6);
    await scene.skip(10 * MINUTE_MS);

    assert.deepEqual(
      scene.changes(receiver).map(({ change, names }) => `${change} ${names}`),
      [...(receiver === 'pager' ? ['opened first,second'] : []), 'resolved first,second'],
    );
    assert.doesNotMatch(scene.texts(receiver).join(), /been failing/);
  });

  test(`a message that waits for ${receiver} is not written again while nothing changes`, async () => {
    const scene = await unreachableAt(async () => {}, 3);

    const [{ atMs, message } = assert.fail()] = scene.sent.filter(({ to }) => to === receiver);
    assert.ok(atMs - message.atMs > 3 * MINUTE_MS);
  });
}

test('a page that a request without a response may have opened is closed, although its job is in maintenance', async () => {
  const scene = await Scene.start({ receivers: TEAM_AND_PAGER });
  scene.unreachable.add('pager');
  await scene.failingJob('first', ERROR);
  await scene.pass(0.5);

  await scene.ok('POST /v1/jobs/first/take?maintenance=true&until=1h');
  await scene.runWith(undefined, 'first');
  await scene.pass(0.5);
  scene.unreachable.clear();
  await scene.pass(6);

  assert.deepEqual(
    scene.changes('pager').map(({ change }) => change),
    ['resolved'],
  );
});
