import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attention } from '../../../src/api/problems/schemas.ts';
import { at } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const TAKE_KEPT = '/v1/jobs/mail/take?kind=unretried-failures';

/** The queue `mail` starts with one kept failure. */
async function setup(jobs: Record<string, object> = { backup: {} }) {
  const fixture = await workflowFixture(jobs);
  const { ok, cluster, failing } = fixture;
  const finish = async (job: string, outcome: 'failed' | 'succeeded') => {
    failing[outcome === 'failed' ? 'add' : 'delete'](job);
    await ok('POST', `/v1/jobs/${job}/run?wait=false`, job === 'mail' ? { retries: 0, payload: 'ada' } : {});
    await cluster.runFor(500);
  };
  const states = async (query = 'job=mail') => {
    const { items } = (await ok('GET', `/v1/attention?${query}`)) as Attention;
    return items.map(({ kind, taken }) => (taken === undefined ? kind : `acknowledged ${kind}`));
  };
  await ok('PUT', '/v1/queues/mail', { command: 'true' });
  await finish('mail', 'failed');
  return { ...fixture, finish, states };
}

test('an acknowledgement of one kind outlasts successes, a restart and a day, but not its problem', async () => {
  const { ok, cluster, finish, states } = await setup();
  await ok('POST', TAKE_KEPT);
  await finish('mail', 'failed');
  const listed = at(await ok('GET', '/v1/failures'), 'items.0.taken.is_indefinite');
  await finish('mail', 'succeeded');
  cluster.crash(cluster.server);
  cluster.jump(86_400_000);
  await cluster.start();
  const before = await states();

  await ok('POST', '/v1/queues/mail/failures/discard?all=true');
  await finish('mail', 'failed');

  assert.deepEqual(
    [listed, before, await states()],
    [true, ['acknowledged unretried-failures'], ['unretried-failures']],
  );
});

test('a plain acknowledgement does not cover a later outage, and ends at a success', async () => {
  const { ok, cluster, finish, states } = await setup();
  await ok('POST', '/v1/jobs/mail/take');

  await ok('POST', '/v1/jobs/mail/runs', { runs: Array(8).fill({}) });
  await cluster.runFor(12_000);
  const during = await states();
  await finish('mail', 'succeeded');

  assert.deepEqual(during, ['failing-attempts', 'acknowledged unretried-failures']);
  assert.equal((await states()).at(-1), 'unretried-failures');
});

test('failures in a row are one problem, and a failure after a success is another', async () => {
  const { ok, finish, states } = await setup();
  await finish('backup', 'failed');
  await ok('POST', '/v1/jobs/backup/take?kind=failed-run');
  await finish('backup', 'failed');
  const inRow = await states('job=backup');

  await finish('backup', 'succeeded');
  await finish('backup', 'failed');

  assert.deepEqual([inRow, await states('job=backup')], [['acknowledged failed-run'], ['failed-run']]);
});

test("acknowledging a step's kept failures does not silence the next failed workflow run", async () => {
  const { ok, failing, run, states } = await setup({ a: {}, b: { after: 'a' } });
  failing.add('b');
  await run('a');
  await ok('POST', '/v1/jobs/b/take?kind=unretried-failures');
  const before = await states('');

  await run('a');

  assert.deepEqual([before.at(-1), (await states(''))[0]], ['acknowledged failed-workflow', 'failed-workflow']);
});

test('an acknowledgement can be released or limited in time, and a wrong kind is refused', async () => {
  const { ok, call, cluster, states } = await setup();

  for (const [take, release] of [
    [TAKE_KEPT, `${TAKE_KEPT}&release=true`],
    [TAKE_KEPT, '/v1/jobs/mail/take?release=true'],
    ['/v1/jobs/mail/take', `${TAKE_KEPT}&release=true`],
    [`${TAKE_KEPT}&until=2s`, undefined],
  ] as const) {
    await ok('POST', take);
    assert.deepEqual(await states(), ['acknowledged unretried-failures']);
    await (release === undefined ? cluster.runFor(3_000) : ok('POST', release));
    assert.deepEqual(await states(), ['unretried-failures']);
  }
  assert.match((await call('POST', '/v1/jobs/mail/take?kind=missed')).text, /its problems: unretried-failures/);
  for (const kind of ['mised', ''])
    assert.equal((await call('POST', `/v1/jobs/mail/take?kind=${kind}`)).status, 400, kind);
  assert.deepEqual(await states(), ['unretried-failures']);
});

test('a failure of another error group needs another acknowledgement, which an empty kind does not release', async () => {
  const { ok, call, cluster, finish, states } = await setup();
  await ok('POST', TAKE_KEPT);

  cluster.fateOf = () => ({ runMs: 10, outcome: 'failed', outputBytes: 20 });
  await finish('mail', 'failed');
  const before = await states();
  await ok('POST', TAKE_KEPT);
  const { status } = await call('POST', '/v1/jobs/mail/take?release=true&kind=');

  assert.deepEqual(
    [before, status, await states()],
    [['unretried-failures'], 400, ['acknowledged unretried-failures']],
  );
});

const MAINTENANCE = '/v1/jobs/backup/take?maintenance=true&until=2h';

test('an acknowledgement that covers nothing warns, and suggests a maintenance period', async () => {
  const { call } = await setup();
  const warning = async (url: string) => (await call('POST', url)).headers['carillon-warning'];

  assert.match(String(await warning('/v1/jobs/backup/take?until=2h')), /covers nothing.*maintenance=true/);
  for (const url of ['/v1/jobs/mail/take', '/v1/jobs/backup/take?release=true', MAINTENANCE])
    assert.equal(await warning(url), undefined, url);
});

test('a maintenance period covers later problems until its end, despite successes and acknowledgements', async () => {
  const { ok, call, cluster, finish, states } = await setup();
  assert.equal(at(await ok('POST', MAINTENANCE), 'taken.is_maintenance'), true);

  assert.equal((await call('POST', `${MAINTENANCE}&kind=failed-run`)).status, 400);
  assert.match((await call('POST', '/v1/jobs/backup/take')).text, /is in a maintenance period/);
  for (const outcome of ['failed', 'succeeded', 'failed'] as const) await finish('backup', outcome);
  const during = await states('job=backup');
  cluster.jump(7_200_000);

  assert.deepEqual([during, await states('job=backup')], [['acknowledged failed-run'], ['failed-run']]);
});
