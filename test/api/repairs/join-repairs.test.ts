/** What callers are told about joins, and which repairs of a join recognise each other. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const SLOW = { slow: true } as const;

async function setup(jobs: Record<string, object>) {
  const fixture = await workflowFixture(jobs);
  const { cluster, call, ok } = fixture;
  const jobsIn = async (path: string) =>
    (at(await ok('GET', `/v1/${path}consistent=true`), 'items') as { job: string }[]).map(({ job }) => job);
  return {
    ...fixture,
    /** Returns the warnings. */
    async post(path: string, body?: object) {
      const { status, text, headers } = await call('POST', `/v1/${path}`, body);
      assert.ok(status < 300, text);
      await cluster.runFor(1_000);
      return String(headers['carillon-warning'] ?? '');
    },
    owed: () => jobsIn('runs?phase=owed&'),
    attention: () => jobsIn('attention?'),
    runsOf: (name: string) => cluster.replica.createdRuns.filter(({ job }) => job === name),
  };
}

async function blockedDiamond() {
  const jobs = await setup({ a: {}, b: { after: 'a' }, c: { after: 'a' }, d: { after: 'b, c' } });
  jobs.failing.add('b');
  const { id } = await jobs.run('a');
  jobs.failing.clear();
  return { ...jobs, id };
}

test('a manual run says which join it feeds, and the failure stays owed until it is discarded', SLOW, async () => {
  const { id, post, get, owed, attention, runsOf } = await blockedDiamond();

  assert.match(
    await post('jobs/b/run'),
    new RegExp(`has completed the join d, with the results of workflow run ${id}`),
  );

  const step = (await get(id)).steps.find(({ job }) => job === 'd');
  assert.deepEqual([step?.state, step?.completed_in], ['upstream-failed', runsOf('d')[0]?.workflow?.id]);
  assert.match(step?.why ?? '', /b did not succeed, but a manual run has completed the join/);
  assert.deepEqual([await owed(), (await attention()).includes('a')], [['b'], true]);
  await post('queues/b/failures/discard?all=true');
  assert.deepEqual([await owed(), await attention()], [[], []]);
  assert.match(await post('jobs/b/run'), /alone does not start the join d(?!.*workflow retry)/);
  assert.deepEqual([runsOf('d').length, await post('jobs/a/run')], [1, '']);
});

test('a manual run that has not ended promises no join, and warns of simultaneous repairs', SLOW, async () => {
  const { id, post } = await blockedDiamond();

  const warning = await post('jobs/b/run?wait=false', { delay: '1h' });

  assert.match(warning, new RegExp(`may complete the join d.*repairs a different workflow run.*workflow retry ${id}`));
});

test('a manual run does not claim to have completed a paused join', SLOW, async () => {
  const { post } = await blockedDiamond();
  await post('jobs/d/pause');

  assert.match(await post('jobs/b/run'), /does not start the join d/);
});

test('a manual run that comes too late for its cycle points to the retry that runs the join', SLOW, async () => {
  const jobs = await setup({ x: {}, y: {}, b: { after: 'x, y' }, c: { after: 'x' }, d: { after: 'b, c' } });
  jobs.failing.add('b');
  for (const name of ['x', 'y', 'x']) await jobs.post(`jobs/${name}/run`);
  jobs.failing.clear();

  const [, id] = /repairs a different workflow run.*workflow retry ([\w-]+)/.exec(await jobs.post('jobs/b/run')) ?? [];

  assert.equal(jobs.runsOf('d').length, 0);
  await jobs.post(`workflows/${id}/retry`);
  assert.equal(jobs.runsOf('d').length, 1);
});

for (const path of [
  'queues/b/failures/retry?all=true',
  'runs/RUN/retry',
  'workflows/ID/retry',
  'jobs/a/workflows/retry?date=2026-01-01',
  'workflows/ID/mark?step=b&as=succeeded',
])
  test(`${path} warns only if it repeats a join that a manual run has completed`, SLOW, async () => {
    for (const isCompleted of [true, false]) {
      const { id, post, runsOf } = await blockedDiamond();
      if (isCompleted) assert.match(await post('jobs/b/run?wait=false'), /(may complete|has completed) the join d/);

      const warning = await post(path.replace('ID', id).replace('RUN', runsOf('b')[0]?.id ?? ''));

      assert.deepEqual(
        [/already completed a join after b/.test(warning), runsOf('d').length],
        [isCompleted, isCompleted ? 2 : 1],
      );
    }
  });

/** The join has failed in the workflow run of `y`. */
async function failedJoin(failed = 'd', failedRegion = 'eu') {
  const jobs = await setup({
    x: { schedule: '0 2 1 6 *', inputs: { region: { default: 'eu' } } },
    y: { schedule: '0 4 1 6 *' },
    d: { after: 'x, y', after_match: 'date' },
    e: { after: 'd' },
  });
  const backfill = async (names: string, region = 'eu') => {
    for (const name of names)
      await jobs.post(
        `jobs/${name}/backfills`,
        name === 'x'
          ? { times: ['2024-06-01T02:00:00+09:00'], inputs: { region } }
          : { times: ['2024-06-01T04:00:00+09:00'] },
      );
  };
  jobs.failing.add(failed);
  await backfill('xy', failedRegion);
  jobs.failing.clear();
  return { ...jobs, backfill };
}

for (const job of 'de')
  for (const path of [`queues/${job}/failures/retry?all=true`, 'jobs/y/workflows/retry?date=2024-06-01'])
    for (const [roots, region, isOwed] of [
      ['x', 'eu', true],
      ['y', 'eu', true],
      ['xy', 'eu', false],
      ['yx', 'eu', false],
      ['xy', 'us', true],
      ['yx', 'us', true],
    ] as const)
      test(
        `after backfills of ${roots} for ${region}, ${path} ${isOwed ? 'runs' : 'skips'} the failed job ${job}`,
        SLOW,
        async () => {
          const { backfill, post, owed, attention, runsOf } = await failedJoin(job);
          await backfill(roots, region);
          const before = runsOf(job).length;
          assert.deepEqual([await owed(), (await attention()).length > 0], [isOwed ? [job] : [], isOwed]);

          await post(path);

          assert.deepEqual([runsOf(job).length - before, await owed(), await attention()], [Number(isOwed), [], []]);
        },
      );

test('a failed join is in progress while the backfill of its last root runs', SLOW, async () => {
  const { backfill, post, slow, runsOf, cluster } = await failedJoin();
  slow.add('x');
  await backfill('yx');

  assert.match(await post('queues/d/failures/retry?all=true'), /skipped 1 run/);

  await cluster.runFor(25_000);
  assert.equal(runsOf('d').length, 2);
});

test('a backfill of the join itself repairs its failure only if all roots had their default inputs', SLOW, async () => {
  for (const [region, stillOwed] of [
    ['eu', []],
    ['us', ['d']],
  ] as const) {
    const { post, owed } = await failedJoin('d', region);

    await post('jobs/d/backfills', { times: ['2024-06-01T04:00:00+09:00'] });

    assert.deepEqual(await owed(), stillOwed, region);
  }
});

test('waiting for a failed run returns the state of its repair too', SLOW, async () => {
  const { id, post, ok, runsOf } = await blockedDiamond();
  await post(`workflows/${id}/retry`);

  const response = await ok('GET', `/v1/runs/${runsOf('b')[0]?.id}?wait=1s`);

  assert.equal(at(response, 'repair.state'), 'done');
});
