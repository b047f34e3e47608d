/** The incidents that 0.16 has left open keep their keys and their jobs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { errorPattern } from '../../src/jobs/runs/failure-cause.ts';
import { groupIdOf } from '../../src/scheduler/state/failures/error-groups.ts';
import { Scene, WITH_HTTP } from './scene.ts';

const refused = (host: string) => `psql: connection to "${host}" failed`;
const TAR = 'tar: /backup/a.tar: Cannot write: No space left on device\ntar: Error is not recoverable: exiting now';

/** Stores an incident as 0.16 leaves it after its first message. */
async function toldByRelease(scene: Scene, names: readonly string[], cause: string, ownKey?: string) {
  const id = groupIdOf(errorPattern(cause, true));
  const { nowMs } = scene.cluster;
  const incident = {
    key: ownKey ?? `error ${id}`,
    kind: 'failed-run',
    sinceMs: nowMs,
    summary: '',
    cause,
    zone: 'UTC',
  } as const;
  const tracked = {
    incident: { ...incident, jobs: names.length, names, count: names.length },
    ...{ unsent: null, changedMs: nowMs, toldMs: nowMs, updates: 0, relapses: 0 },
    ...{ isAcknowledged: false, goneMs: null, isResolved: false },
  };
  await scene.submit({
    type: 'report-incidents',
    recipient: 'ann@example.org',
    writes: [{ key: incident.key, revision: 0, tracked }],
    reports: [],
  });
}

const SUBSCRIBED = { notify: { on: ['incident'], to: ['ann@example.org'] } };

test('jobs that 0.16 has grouped stay together, and a later variant is separate', async () => {
  const scene = await Scene.start({ receivers: {} });
  for (const name of ['staging', 'payroll']) await scene.failingJob(name, refused(name), SUBSCRIBED);
  await toldByRelease(scene, ['staging', 'payroll'], `exit code 1: ${refused('staging')}`);

  for (let run = 0; run < 3; run += 1) await scene.runWith(refused('payroll'), 'payroll').then(() => scene.pass(2));
  await scene.failingJob('shop', refused('shop'), SUBSCRIBED);
  await scene.pass(1);
  await scene.failingJob('report', refused('staging'), SUBSCRIBED);
  await scene.pass(7);

  assert.deepEqual(
    scene.changes('ann@example.org').map(({ change, names }) => `${change} ${names}`),
    ['opened shop', 'updated report,staging,payroll'],
  );
});

test('a job whose error is now read from another line stays in its incident', async () => {
  const scene = await Scene.start({ receivers: {}, level: 16 });
  await scene.failingJob('work', TAR, SUBSCRIBED);
  await toldByRelease(scene, ['work'], 'exit code 1: tar: Error is not recoverable: exiting now');
  scene.cluster.crash(scene.cluster.server);
  scene.cluster.server.knownLevel = 17;
  await scene.cluster.start();

  for (let run = 0; run < 4; run += 1) await scene.runWith(TAR).then(() => scene.pass(2));

  assert.equal(scene.transcript('ann@example.org'), '');
});

test('an HTTP job that was timing out stays in its own incident', async () => {
  const scene = await Scene.start({ receivers: {}, ...WITH_HTTP });
  scene.cluster.fateOf = () => ({ runMs: 10, outcome: 'timed-out', outputBytes: 0 });
  const http = { command: undefined, executor: 'http', executor_config: { method: 'GET', url: 'https://shop.test/' } };
  await scene.failingJob('work', '', { ...SUBSCRIBED, ...http });
  await toldByRelease(scene, ['work'], 'timed out', 'job work failed-run');

  await scene.pass(7);

  assert.equal(scene.transcript('ann@example.org'), '');
});

test('while level 16 is held, incidents have the keys of 0.16, which they keep afterwards', async () => {
  const scene = await Scene.start({ receivers: {}, level: 16 });
  for (const name of ['staging', 'payroll']) await scene.failingJob(name, refused(name), SUBSCRIBED);
  await scene.pass(0.5);
  scene.cluster.crash(scene.cluster.server);
  scene.cluster.server.knownLevel = 17;
  await scene.cluster.start();

  for (let run = 0; run < 3; run += 1) await scene.runWith(refused('payroll'), 'payroll').then(() => scene.pass(2));

  const key = `error ${groupIdOf(errorPattern(`exit code 1: ${refused('payroll')}`, true))}`;
  assert.deepEqual(
    scene.changes('ann@example.org').map((change) => [change.key, change.jobs]),
    [[key, 2]],
  );
  assert.match(scene.texts('ann@example.org').join(), /"staging".*"payroll"/s);
});
