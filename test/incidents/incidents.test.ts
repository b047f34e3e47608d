/** Who gets `problem` and `resolved`, and what holds them back. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PROBLEM_EVENTS } from '../../src/jobs/happening.ts';
import { FOREVER_MS, MINUTE_MS, Scene } from './scene.ts';

const DAILY = { schedule: '30 0 12 * * *' };
const UNATTENDED = 'problem unattended-backlog';

async function withoutWorker(options?: Parameters<typeof Scene.start>[0], fields?: object) {
  const scene = await Scene.start(options);
  await scene.queue(fields);
  await scene.enqueue(2);
  return scene;
}

test('earlier receivers and new webhooks keep their events beside a receiver of all problems', async () => {
  const receivers = { ops: {}, old: { on: [...PROBLEM_EVENTS, 'attention'] }, hook: { type: 'webhook' } };
  const scene = await Scene.start({ receivers });
  await scene.job({ ...DAILY, tags: { role: 'gone' }, notify: { to: ['ops'] } });

  await scene.pass(13);
  await scene.job(DAILY);
  await scene.pass(6);

  assert.deepEqual(scene.heard('ops'), [UNATTENDED, 'recovered']);
  assert.deepEqual(scene.heard('old'), ['attention unattended-backlog', 'waiting', 'recovered']);
  assert.deepEqual(scene.heard('hook'), ['waiting', 'recovered']);
});

test('slow runs and missed deadlines are listed without a subscriber, and cause no stray recovery', async () => {
  const scene = await Scene.start({ receivers: { ops: { on: 'failed,recovered' } } });
  scene.durations.set('work', 2 * MINUTE_MS);
  await scene.job({ ...DAILY, must_succeed_by: '20s', notify: { slower_than: '20s' } });

  await scene.pass(1.5);
  const summaries = (await scene.problems()).map(({ summary }) => summary);
  await scene.pass(1.5);

  assert.deepEqual(summaries, ['a run is taking too long', 'missed its must_succeed_by deadline']);
  assert.deepEqual([await scene.shown(), scene.heard()], [[], []]);
});

test('a missed deadline outlasts the backfill of an earlier day, but not its removal from the job', async () => {
  const scene = await Scene.start({ receivers: {} });
  scene.durations.set('work', FOREVER_MS);
  await scene.job({ ...DAILY, must_succeed_by: '20s' });
  await scene.pass(1.5);
  await scene.unblock();

  await scene.run('work', { scheduled_at: '2025-12-01T12:00:30Z' });
  await scene.pass(0.3);
  const afterBackfill = await scene.shown();
  await scene.job(DAILY);

  assert.deepEqual([afterBackfill, await scene.shown()], [['missed-deadline'], []]);
});

test('a failover repeats neither a problem nor its end', async () => {
  const scene = await withoutWorker({ moreServers: 2 });
  await scene.pass(2.5);

  await scene.cluster.failOver();
  await scene.pass(1.5);
  await scene.queue({ command: 'true' });
  await scene.pass(1);
  await scene.cluster.failOver();
  await scene.pass(5.5);

  assert.deepEqual(scene.heard(), [UNATTENDED, 'resolved unattended-backlog']);
});

test('notify.after holds back every kind of failure, also that of a workflow run', async () => {
  const scene = await Scene.start();
  scene.failing.add('step');
  await scene.job();
  await scene.job({ after: 'work', notify: { after: 2 }, retries: 8, retry: { delay: '30s', factor: 1 } }, 'step');
  const fail = () => scene.run().then(() => scene.pass(6));

  await fail();
  const afterOne = scene.heard();
  await fail();

  assert.deepEqual([afterOne, scene.heard()], [[], ['failed']]);
});

test('an acknowledged problem is sent only once its acknowledgement has expired', async () => {
  const scene = await withoutWorker();
  await scene.pass(1.2);

  await scene.ok('POST /v1/jobs/work/take?kind=unattended-backlog&until=3m');
  await scene.pass(2.8);
  const during = scene.heard();
  await scene.pass(1.5);

  assert.deepEqual([during, scene.heard()], [[], [UNATTENDED]]);
});

test("the team of a workflow's root hears of a failed step that belongs to another team", async () => {
  const scene = await Scene.start({ receivers: { a: { labels: { team: 'a' } }, b: { labels: { team: 'b' } } } });
  scene.failing.add('step');
  await scene.job({ metadata: { team: 'a' } });
  await scene.job({ after: 'work', metadata: { team: 'b' } }, 'step');

  await scene.run();
  await scene.pass(1);

  assert.deepEqual([scene.heard('a'), scene.heard('b')], [['problem failed-workflow'], ['failed']]);
});

test('a kept failure does not hide a later outage, or its end', async () => {
  const scene = await Scene.start();
  await scene.queue({ retries: 0 });
  const worker = scene.worker();
  for (const mode of ['throwing', 'working', 'dead'] as const) {
    worker.mode = mode;
    await scene.pass(1);
    await scene.enqueue(1);
    await scene.pass(2.5);
  }

  scene.worker();
  await scene.pass(6);

  assert.deepEqual(scene.heard(), ['failed', 'recovered', UNATTENDED, 'resolved unattended-backlog']);
});

test('failing attempts are not resolved by running out of retries', async () => {
  const scene = await Scene.start();
  scene.failing.add('work');
  await scene.queue({ command: 'true', retries: 6 });

  await scene.enqueue(1);
  await scene.pass(14);

  assert.deepEqual(scene.heard(), ['problem failing-attempts', 'failed']);
});

test('the end of a problem says so if a pause has only hidden it', async () => {
  const scene = await withoutWorker();
  await scene.pass(2.5);

  await scene.ok('POST /v1/jobs/work/pause');
  await scene.pass(5.5);

  assert.equal(scene.sent.at(-1)?.message.reason, 'runs without a worker or node (the job is paused)');
});

test('the first receiver gets the open problems, even of 250 jobs', async () => {
  const scene = await Scene.start({ receivers: {}, slots: 200 });
  const names = Array.from({ length: 250 }, (_, at) => `job-${at}`);
  for (const name of names) scene.failing.add(name);
  await scene.ok(
    'PUT /v1/jobs',
    names.map((name) => ({ name, command: 'false', targets: 1, ...DAILY })),
  );
  await scene.pass(0.7);

  scene.addReceiver('ops');
  await scene.pass(0.4);

  assert.deepEqual(scene.sent.map(({ message }) => message.job.name).sort(), names.sort());
});

test('a job that subscribes only to problem also gets its failures', async () => {
  const scene = await withoutWorker(
    { receivers: {} },
    { retries: 0, notify: { on: ['problem'], to: ['ann@example.org'] } },
  );
  await scene.pass(2.5);

  scene.worker('throwing');
  await scene.pass(0.5);

  assert.deepEqual(scene.heard('ann@example.org'), [UNATTENDED, 'failed', 'failed']);
});

test('runs that expire again are a new incident, although the earlier ones are still kept', async () => {
  const scene = await withoutWorker({}, { start_within: '20s' });

  for (const minutes of [1, 6]) {
    await scene.pass(minutes);
    await scene.enqueue(2);
  }
  await scene.pass(1);

  assert.deepEqual(scene.heard(), ['problem unretried-failures', 'problem unretried-failures']);
});

test('a backlog that has begun to drain at its rate limit is resolved', async () => {
  const scene = await Scene.start();
  await scene.ok('PUT /v1/limits/api?rate=2/minute');
  await scene.queue({ command: 'true', limits: { api: 1 } });
  scene.activities.add(() => scene.enqueue(1));
  await scene.pass(7);

  scene.activities.clear();
  await scene.pass(7);

  assert.deepEqual(await scene.shown(), ['growing-backlog']);
  assert.deepEqual(scene.heard(), ['problem growing-backlog', 'resolved growing-backlog']);
});

test("each run that exceeds the job's own slower_than is sent", async () => {
  const scene = await Scene.start();
  scene.durations.set('work', FOREVER_MS);
  await scene.queue({ command: 'true', notify: { slower_than: '20s' } });

  await scene.enqueue(2);
  await scene.pass(2);

  assert.deepEqual(scene.heard(), ['slow', 'slow']);
});

test('a run that blocks its schedule is slow even if a timeout ends each of its attempts', async () => {
  const scene = await Scene.start();
  scene.cluster.fateOf = () => ({ runMs: 9 * MINUTE_MS, outcome: 'failed', outputBytes: 0 });
  await scene.job({ schedule: '* * * * *', concurrency: 'forbid', timeout: '9m', retries: 3 });

  await scene.pass(13);

  assert.deepEqual(scene.heard(), ['problem slow-run']);
});

test('must_succeed_by reports a job whose runs are all replaced', async () => {
  const scene = await Scene.start();
  scene.durations.set('work', FOREVER_MS);
  await scene.job({ schedule: '* * * * *', concurrency: 'replace', must_succeed_by: '2m' });

  await scene.pass(3.5);

  assert.deepEqual([await scene.shown(), scene.heard()], [['missed-deadline'], ['not-succeeded']]);
});

test('after_timeout reports a join whose other parent never runs', async () => {
  const scene = await Scene.start();
  for (const name of ['work', 'idle']) await scene.job({}, name);
  await scene.job({ after: 'work, idle', after_timeout: '1m' }, 'join');

  await scene.run();
  await scene.pass(2);

  assert.deepEqual(scene.heard(), ['missed']);
});

test('a new receiver without events of its own gets all problems of the jobs that refer to it', async () => {
  const scene = await withoutWorker({ receivers: { team: { on: 'none' } } }, { notify: { to: ['team'] } });

  await scene.pass(2.5);

  assert.deepEqual(scene.heard('team'), [UNATTENDED]);
});

test('a backlog is not resolved by the expiry of its runs', async () => {
  const scene = await withoutWorker({}, { start_within: '3m' });

  await scene.pass(9);

  assert.deepEqual(scene.heard(), [UNATTENDED, 'problem unretried-failures']);
});

test('the missed deadline of a cancelled run does not hide a later outage', async () => {
  const scene = await Scene.start();
  scene.durations.set('work', FOREVER_MS);
  await scene.job({ ...DAILY, must_succeed_by: '20s' });
  await scene.pass(1.5);
  await scene.unblock();

  await scene.job({ schedule: '0 3 12 * * *', must_succeed_by: '5h', tags: { role: 'gone' } });
  await scene.pass(4);

  assert.deepEqual(scene.heard(), ['not-succeeded', UNATTENDED]);
});

test('a job that pauses itself before it reaches notify.after is reported', async () => {
  const scene = await Scene.start();
  scene.failing.add('work');
  await scene.job({ schedule: '@every 10s', pause_after: 2, notify: { after: 3 } });

  await scene.pass(1);

  assert.deepEqual(scene.heard(), ['problem failed-run']);
});

test('a long backoff that skips scheduled times is a slow run', async () => {
  const scene = await Scene.start();
  scene.failing.add('work');
  await scene.job({ schedule: '* * * * *', concurrency: 'forbid', retries: 1, retry: { delay: '30m' } });

  await scene.pass(13);

  assert.deepEqual(scene.heard(), ['problem slow-run']);
});

test('deleting a job ends its incident once, and sends nothing for a healthy job', async () => {
  const scene = await withoutWorker();
  await scene.job({}, 'healthy');
  await scene.pass(2.5);

  for (const name of ['work', 'healthy']) await scene.ok(`DELETE /v1/jobs/${name}`);
  await scene.pass(0.2);

  assert.deepEqual(scene.heard(), [UNATTENDED, 'resolved unattended-backlog']);
  assert.equal(scene.sent.at(-1)?.message.reason, 'runs without a worker or node (the job is deleted)');
});

test('a job that is deleted right after a failure sends the end of its incident', async () => {
  const scene = await Scene.start();
  scene.failing.add('work');
  await scene.job(DAILY);
  // Unlike `pass`, this omits the leader's check, which would confirm the incident within seconds.
  for (let second = 0; second < 60; second += 1) await scene.cluster.runFor(1_000);

  await scene.ok('DELETE /v1/jobs/work');
  await scene.pass(0.2);

  assert.deepEqual(scene.heard(), ['failed', 'resolved failed-run']);
});

test('the end of a problem says so if disabling the job has only hidden it', async () => {
  const scene = await withoutWorker();
  await scene.pass(2.5);

  await scene.ok('POST /v1/jobs/work/toggle');
  await scene.pass(5.5);

  assert.equal(scene.sent.at(-1)?.message.reason, 'runs without a worker or node (the job is disabled)');
});

test('doctor does not check the settings of the built-in job of exec', async () => {
  const scene = await Scene.start({ receivers: {} });
  await scene.ok('POST /v1/exec', { command: 'true' });

  const diagnosis = await scene.ok('GET /v1/doctor');

  assert.doesNotMatch(JSON.stringify(diagnosis), /_exec/);
});
