/** The rule of `docs/reference/incidents.md`, on a virtual cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MINUTE_MS, Scene } from './scene.ts';

const MINUTELY = { schedule: '* * * * *' };
const DAY_MS = 1_440 * MINUTE_MS;
const TEAM = { team: { on: 'incident' } };

const start = (options = {}) => Scene.start({ receivers: TEAM, ...options });
const told = (scene: Scene, receiver?: string) =>
  scene.reports(receiver).map(({ changes }) => changes.map(({ change, names }) => `${change} ${names}`).join(' + '));

async function failingJobs(scene: Scene, names: readonly string[], error: string, fields = {}) {
  for (const name of names) {
    await scene.job(fields, name);
    await scene.runWith(error, name);
  }
}

for (const [title, error, retries] of [
  ['a new error', 'API key revoked', 0],
  ['the error of its stray failures', 'invalid address', 0],
  ['a new error that it retries', 'API key revoked', 20],
] as const)
  test(`a queue with stray failures is reported within a minute when all runs fail with ${title}`, async () => {
    const scene = await start();
    await scene.queue({ command: 'true', retries: 0 });
    for (let stray = 0; stray < 12; stray += 1) {
      for (const result of ['invalid address', undefined, undefined]) await scene.runWith(result);
      await scene.pass(0.2);
    }
    await scene.queue({ command: 'true', retries });

    scene.errors.set('work', error);
    scene.activities.add(() => scene.enqueue(2));
    await scene.pass(1);

    assert.equal(scene.reports().length, 2, scene.transcript());
    assert.ok(scene.reports()[1]?.changes.some((one) => one.kind !== 'stray-failures' && one.cause.includes(error)));
  });

test('an outage of many jobs is one incident, and does not delay an unrelated failure', async () => {
  const scene = await start({ slots: 50 });
  for (let at = 0; at < 60; at += 1) {
    scene.errors.set(`report-${at}`, 'db1: connection refused');
    await scene.job({ schedule: `${at} * * * * *` }, `report-${at}`);
  }
  await scene.pass(3);

  await failingJobs(scene, ['payroll'], 'the bank refused the file');
  await scene.pass(0.5);
  scene.errors.clear();
  await scene.pass(8);

  const changes = scene.reports().flatMap((report) => report.changes);
  assert.deepEqual(
    changes.map(({ change }) => change),
    ['opened', 'updated', 'opened', 'resolved'],
  );
  assert.deepEqual(
    changes.slice(1).map(({ jobs, names }) => [jobs, names.length]),
    [
      [60, 50],
      [1, 1],
      [60, 50],
    ],
  );
  assert.equal(changes[3]?.caveat, undefined);
  assert.ok((changes[3]?.count ?? 0) >= 180);
});

test('a minutely job that flaps is never reported as resolved', async () => {
  const scene = await start();
  await scene.job();

  for (let minute = 0; minute < 30; minute += 1) {
    await scene.runWith(minute % 2 === 0 ? 'flap' : undefined);
    for (const share of [0.25, 0.75]) await scene.skip(share * MINUTE_MS);
  }

  assert.deepEqual(told(scene), ['opened work']);
  assert.deepEqual(
    scene.open().map(({ kind }) => kind),
    ['failed-run'],
  );
});

test('a bare exit code is no shared cause, but people still get one message', async () => {
  const scene = await start({ receivers: { ...TEAM, pager: { type: 'webhook', on: 'incident' } } });

  await failingJobs(scene, ['a', 'b'], '');
  await scene.pass(1);

  assert.deepEqual([told(scene), told(scene, 'pager')], [['opened b + opened a'], ['opened b', 'opened a']]);
});

test("a receiver's labels apply before grouping and counting", async () => {
  const scene = await start({ receivers: { ...TEAM, shop: { on: 'incident', labels: { team: 'shop' } } } });

  await failingJobs(scene, ['a'], 'no database');
  await failingJobs(scene, ['b'], 'no database', { metadata: { team: 'shop' } });
  await scene.pass(1);

  assert.deepEqual([told(scene), told(scene, 'shop')], [['opened a,b'], ['opened b']]);
  assert.equal(scene.open('shop')[0]?.count, 1);
});

test('a failure that is over before the next round is told once, and still opens a page', async () => {
  const scene = await start({ receivers: { ...TEAM, pager: { type: 'webhook', on: 'incident' } } });

  await failingJobs(scene, ['work'], 'no database');
  await scene.runWith(undefined);
  await scene.pass(12);

  assert.deepEqual([told(scene), told(scene, 'pager')], [['resolved work'], ['opened work', 'resolved work']]);
  for (const receiver of ['team', 'pager'])
    assert.match(
      scene.texts(receiver)[0] ?? '',
      /^work failed at 12:00 UTC, and has succeeded since: .*no database.*run show/s,
    );
});

test('the times missed in an outage of the cluster are one incident, although the jobs catch up at once', async () => {
  const scene = await start();
  for (const name of ['a', 'b']) await scene.job(MINUTELY, name);

  scene.cluster.crash(scene.cluster.server);
  scene.cluster.jump(30 * MINUTE_MS);
  await scene.cluster.start();
  await scene.pass(7);

  assert.deepEqual(told(scene), ['resolved a,b']);
  assert.match(scene.texts().join(), /^2 jobs had a problem at .*no leader.*backfill/s);
});

test('a new receiver is told what is already open', async () => {
  const scene = await start({ receivers: {} });
  await failingJobs(scene, ['a', 'b'], 'no database');

  scene.addReceiver('team', TEAM.team);
  await scene.pass(1);

  assert.deepEqual(told(scene), ['opened a,b']);
});

test('open incidents share one daily reminder, which omits acknowledged jobs', async () => {
  const scene = await start();
  await failingJobs(scene, ['a', 'b'], 'no database');
  await scene.pass(2);
  await failingJobs(scene, ['c', 'd'], '');
  await scene.pass(1);
  for (const name of ['b', 'd']) await scene.ok(`POST /v1/jobs/${name}/take?until=72h`);

  await scene.skip(DAY_MS - 2 * MINUTE_MS);
  await scene.pass(5);

  assert.deepEqual(told(scene).slice(2), ['repeated c + repeated a']);
});

test('a maintenance period silences a job, and a failure that outlasts it is reported', async () => {
  const scene = await start();
  for (const name of ['fixed', 'broken']) {
    await scene.job({}, name);
    await scene.ok(`POST /v1/jobs/${name}/take?until=2m&maintenance=true`);
    await scene.runWith('no database', name);
  }
  await scene.runWith(undefined, 'fixed');

  await scene.pass(1.8);
  const during = told(scene);
  await scene.pass(1);

  assert.deepEqual([during, told(scene)], [[], ['opened broken']]);
});

test('a job that has succeeded, and then failed with another error, is failing again', async () => {
  const scene = await start();
  await failingJobs(scene, ['work'], 'no database');
  await scene.pass(1);

  await scene.runWith(undefined);
  await scene.runWith('disk full');
  await scene.pass(7);

  const closed = scene.changes().find(({ change }) => change === 'resolved');
  assert.equal(closed?.caveat, 'the job is failing again');
});

test('an acknowledgement does not silence another error', async () => {
  const scene = await start();
  await failingJobs(scene, ['work'], 'no database');
  await scene.pass(1);
  await scene.ok('POST /v1/jobs/work/take');

  await scene.runWith('disk full');
  await scene.pass(7);

  assert.deepEqual(
    scene.open().map(({ cause }) => cause),
    ['exit code 1: disk full'],
  );
  assert.equal(scene.reports().at(-1)?.changes[0]?.caveat, 'the job is still without a successful run');
});

test('notify.after holds', async () => {
  const scene = await start();
  await failingJobs(scene, ['work'], 'no database', { notify: { after: 2 } });

  await scene.pass(2);
  const early = told(scene);
  await scene.runWith('no database');
  await scene.pass(1);

  assert.deepEqual([early, told(scene)], [[], ['opened work']]);
});

for (const [route, caveat] of [
  ['DELETE /v1/jobs/work', 'the job is deleted'],
  ['POST /v1/jobs/work/disable', 'the job is disabled'],
] as const)
  test(`the end of an incident says that ${caveat}`, async () => {
    const scene = await start();
    await failingJobs(scene, ['work'], 'no database');
    await scene.pass(1);

    await scene.ok(route);
    await scene.pass(6);

    assert.equal(scene.reports()[1]?.changes[0]?.caveat, caveat);
  });

test('what has waited for an unreachable receiver arrives as one message', async () => {
  const scene = await start();
  scene.unreachable.add('team');
  await failingJobs(scene, ['a'], 'no database');
  await scene.pass(1);
  await scene.runWith(undefined, 'a');
  await failingJobs(scene, ['b'], 'disk full');
  await scene.pass(25);

  scene.unreachable.clear();
  await scene.pass(1.2);

  assert.deepEqual(told(scene), ['opened b + resolved a']);
});

test('a problem of the cluster is an incident', async () => {
  const scene = await start();

  for (const text of ['server s2 is unreachable', null]) {
    await scene.submit({ type: 'note-problem', note: { kind: 'server-down', subject: 's2', text } });
    await scene.pass(0.5);
  }

  assert.deepEqual(
    scene.reports().flatMap(({ changes }) => changes.map(({ change, key }) => `${change} ${key}`)),
    ['opened server-down s2', 'resolved server-down s2'],
  );
});
