/** An open incident must not hide what happens next. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sharedCauseOf } from '../../src/jobs/problems/shared-cause.ts';
import { at } from '../api/http-transport.ts';
import { MINUTE_MS, Scene } from './scene.ts';

const start = () => Scene.start({ receivers: { team: { on: 'incident' } } });

async function after(scene: Scene, minutes: number) {
  await scene.pass(0.2);
  await scene.skip(minutes * MINUTE_MS);
  await scene.pass(0.5);
}

test('each request for an approval is reported', async () => {
  const scene = await start();
  await scene.job();
  await scene.job({ after: 'work', approve_within: '24h' }, 'step');

  for (let request = 0; request < 3; request += 1) {
    const workflow = at(await scene.run(), 'run.workflow');
    await after(scene, 1);
    await scene.ok(`POST /v1/workflows/${workflow}/mark?step=step&as=approved`);
    await after(scene, 10);
  }

  assert.equal(scene.changes().filter(({ change }) => change === 'opened').length, 3);
});

test('a second outage is reported, although one job has kept the first one open', async () => {
  const [scene, names] = [await start(), ['a', 'b', 'c', 'nightly']];
  for (const name of names) await scene.job({}, name).then(() => scene.runWith('no database', name));
  await after(scene, 1);
  for (const name of ['a', 'b', 'c']) await scene.runWith(undefined, name);
  await after(scene, 60);
  await after(scene, 60);

  for (const name of ['a', 'b']) await scene.runWith('no database', name);
  await scene.pass(0.5);

  assert.deepEqual(
    scene.changes().map(({ jobs }) => jobs),
    [4, 1, 3],
  );
});

test('a large incident has not recovered if a job beyond its first 50 names was only disabled', async () => {
  const [scene, names] = [await start(), Array.from({ length: 51 }, (_, index) => `job-${index}`)];
  for (const name of names) await scene.job({}, name).then(() => scene.runWith('no database', name));
  await after(scene, 1);

  for (const name of names.slice(0, 50)) await scene.runWith(undefined, name);
  await scene.ok('POST /v1/jobs/job-50/disable');
  await after(scene, 6);

  assert.equal(scene.changes().at(-1)?.caveat, 'some of the jobs are disabled');
});

test('an acknowledgement silences stray failures, although runs succeed in between', async () => {
  const scene = await start();
  await scene.job();
  await scene.runWith('flap');
  await after(scene, 1);
  await scene.ok('POST /v1/jobs/work/take');

  for (let run = 0; run < 8; run += 1) {
    await scene.runWith(run % 2 === 0 ? undefined : 'flap');
    await after(scene, 2);
  }

  assert.equal(scene.reports().length, 1, scene.transcript());
});

test('an infrequent job whose errors all differ does not open an incident with each run', async () => {
  const scene = await start();
  await scene.job();

  for (const error of ['one', 'two', 'three', 'four', 'five']) {
    await scene.runWith(error);
    await after(scene, 20);
  }

  assert.equal(scene.changes().filter(({ change }) => change === 'opened').length, 2);
});

test('a lost agent does not explain the errors after its return', async () => {
  const scene = await start();
  scene.durations.set('work', MINUTE_MS);
  await scene.job({ tags: { role: 'a1' } });
  await scene.run();
  await scene.pass(0.1);
  scene.cluster.crash(scene.cluster.agent);
  await scene.pass(1.5);
  scene.durations.clear();
  await scene.cluster.start();
  await scene.pass(0.5);

  for (let run = 0; run < 3; run += 1) await scene.runWith('no such file');
  await scene.pass(0.5);

  assert.match(scene.transcript(), /opened agent-down a1.*opened error \w+ \(1\): exit code 1: no such file/s);
});

test('HTTP jobs share an error only if they call the same host', () => {
  const keyOf = (httpHost: string) =>
    sharedCauseOf({ kind: 'failed-run', cause: 'status 500', errorId: 'g', job: { httpHost } });

  assert.deepEqual(['shop', 'bank:8443'].map(keyOf), ['error g shop', 'error g bank:8443']);
});

test('a job that is deleted and created again has not recovered', async () => {
  const scene = await start();
  await scene.job();
  await scene.runWith('no database');
  await after(scene, 1);

  await scene.ok('DELETE /v1/jobs/work');
  await scene.job();
  await after(scene, 6);

  assert.equal(scene.changes().at(-1)?.caveat, 'the job is still without a successful run');
});

test('a second try that fails with another error is reported', async () => {
  const scene = await start();
  await scene.job();

  for (const error of ['no database', 'wrong password']) {
    await scene.runWith(error);
    await scene.pass(0.7);
  }

  assert.match(scene.transcript(), /wrong password/);
});
