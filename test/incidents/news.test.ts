/** News does not wait behind old news. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MINUTE_MS, Scene, TEAM_AND_PAGER } from './scene.ts';

const start = (options = {}) => Scene.start({ receivers: TEAM_AND_PAGER, ...options });
const hasTold = (scene: Scene, pattern: RegExp) => () => pattern.test(scene.texts().at(-1) ?? '');

test('the first job that joins is reported after a minute, and each later one within five', async () => {
  const scene = await start();
  await scene.failingJob('job-0', 'no database');
  await scene.passUntil(0.3, () => scene.reports().length > 0);

  for (const [at, minutes] of [1.1, 5, 5, 5].entries()) {
    await scene.failingJob(`job-${at + 1}`, 'no database');
    await scene.passUntil(minutes, hasTold(scene, new RegExp(`New: job-${at + 1}`)));
  }

  assert.equal(scene.reports().length, 5);
});

for (const hasFailover of [false, true])
  test(`a job that joins 55 others is reported although two were acknowledged${hasFailover ? ', after a failover' : ''}`, async () => {
    const scene = await start({ moreServers: hasFailover ? 2 : 0 });
    for (let at = 0; at < 55; at += 1) await scene.failingJob(`report-${at}`, 'no database');
    await scene.pass(0.3);
    for (const name of ['report-0', 'report-54']) await scene.ok(`POST /v1/jobs/${name}/take`);
    if (hasFailover) await scene.cluster.failOver();
    await scene.pass(1.2);
    assert.equal(scene.reports().length, 1, scene.transcript());

    await scene.failingJob('payroll', 'no database');

    await scene.passUntil(0.3, hasTold(scene, /^Update: 54 jobs.*New: payroll\n/s));
  });

test('a job that had recovered is news when it fails again, unless it keeps doing so', async () => {
  const scene = await start();
  for (const name of ['a', 'b', 'c', 'flapping']) await scene.failingJob(name, 'no database');
  await scene.pass(0.3);

  for (let round = 0; round < 4; round += 1) {
    await scene.runWith(undefined, 'flapping');
    for (const minutes of [0.1, 20]) await scene.skip(minutes * MINUTE_MS);
    for (let run = 0; run < 3; run += 1) await scene.runWith('no database', 'flapping');
    await scene.pass(0.4);
  }

  assert.deepEqual(
    scene.changes().map(({ change, joined }) => `${change} ${joined?.names ?? ''}`),
    ['opened ', 'updated flapping'],
    scene.transcript(),
  );
});

async function queueWithStrays() {
  const scene = await start();
  await scene.queue({ command: 'true', retries: 0 });
  for (let stray = 0; stray < 3; stray += 1) {
    for (const result of ['invalid card', undefined, undefined]) await scene.runWith(result);
    await scene.pass(0.7);
  }
  return scene;
}

/** Lets a fifth of the runs fail, one in each ten seconds. */
async function failFifth(scene: Scene, error: string, times: number) {
  for (let failure = 0; failure < times; failure += 1) {
    for (const result of [error, undefined, undefined, undefined, undefined]) await scene.runWith(result);
    await scene.pass(1 / 6);
  }
}

test('a new error in a fifth of the runs is reported after its tenth failure in two minutes, and then its end', async () => {
  const scene = await queueWithStrays();
  await failFifth(scene, 'GBP is not configured', 9);
  assert.doesNotMatch(scene.transcript('pager'), /opened error.*GBP/);

  await failFifth(scene, 'GBP is not configured', 1);

  await scene.passUntil(0.5, hasTold(scene, /^work has been failing.*GBP.*10 failed runs; 20% of recent runs/s));
  await scene.passUntil(8, hasTold(scene, /^Closed for work, but the job still fails now and then.*GBP/m));
});

test('an acknowledgement silences a frequent error, but not the next one', async () => {
  const scene = await queueWithStrays();
  await failFifth(scene, 'GBP is not configured', 2);
  await scene.ok('POST /v1/jobs/work/take');

  await failFifth(scene, 'GBP is not configured', 11);
  await failFifth(scene, 'the API key is revoked', 12);

  assert.doesNotMatch(scene.transcript('pager'), /opened error.*GBP/);
  assert.match(scene.transcript('pager'), /opened error.*revoked/);
});

for (const [error, isReported] of [
  ['API key revoked', true],
  ['deadlock', false],
] as const)
  test(`after a deadlock, two failures in a row with "${error}" are ${isReported ? '' : 'not '}an outage`, async () => {
    const scene = await start();
    await scene.failingJob('work', 'deadlock');
    await scene.runWith(undefined);
    await scene.pass(6);
    const earlier = scene.reports().length;

    for (let run = 0; run < 2; run += 1) await scene.runWith(error).then(() => scene.pass(1));

    assert.equal(/work has been failing/.test(scene.texts().slice(earlier).join()), isReported, scene.transcript());
  });

test('the errors of an outage are not called frequent after its repair', async () => {
  const scene = await start();
  await scene.queue({ command: 'true', retries: 0 });
  scene.errors.set('work', 'no database');
  scene.activities.add(() => scene.enqueue(3));
  await scene.pass(2);

  scene.errors.clear();
  await scene.pass(6.2);

  assert.deepEqual(
    scene.changes().map(({ change }) => change),
    ['opened', 'resolved'],
  );
});

for (const [keys, isReported] of [
  [['API_KEY', 'API_KEY'], true],
  [['voucher', 'discount'], false],
] as const)
  test(`after one missing key, failures for ${keys.join(' and ')} are ${isReported ? '' : 'not '}an outage`, async () => {
    const scene = await start();
    await scene.failingJob('work', "KeyError: 'coupon'");
    await scene.runWith(undefined);
    await scene.pass(6);

    for (const key of keys) await scene.runWith(`KeyError: '${key}'`).then(() => scene.pass(1));

    assert.equal(
      scene.open().some(({ kind }) => kind === 'failed-run'),
      isReported,
      scene.transcript(),
    );
  });
