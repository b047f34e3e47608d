import assert from 'node:assert/strict';
import type { DroppedRuns } from '../../../src/api/statistics/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';
import { pastOf } from './two-weeks.ts';

const SLOW = { slow: true } as const;
const ROUTES = ['/v1/runs?', '/v1/runs/find?', '/v1/runs/count?', '/v1/search?text=a&'];

/** `sync` has run 9, 6, 3 and 0 days ago, and keeps the last two runs. `report` keeps its only run. */
async function setup() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const past = pastOf(cluster);
  await past.put('sync', { metadata: { team: 'db' } });
  await past.put('report', { metadata: { team: 'web' } });
  await past.run('report', 1);
  for (let count = 0; count < 4; count += 1) {
    await past.skipDays(3);
    await past.run('sync', 1);
  }
  const dropped = async (query: string, headers: Record<string, string> = {}) =>
    at((await past.ok('GET', `/v1/runs/count?${query}`, undefined, headers)).json, 'dropped_runs') as
      | DroppedRuns
      | undefined;
  return { ...past, dropped };
}

test('a list, count or search over a period says that retention has dropped runs of it', SLOW, async () => {
  const { ok } = await setup();

  for (const route of ROUTES)
    for (const query of ['since=7d', 'since=7d&job=sync', 'until=1d', 'since=7d&metadata[team]=db']) {
      const { json, headers } = await ok('GET', route + query);

      assert.deepEqual(at(json, 'dropped_runs'), { job: 'sync', has_more_jobs: false, is_certain: true });
      assert.match(String(headers['carillon-warning']), /retention has dropped runs of job sync .*job stats sync/);
    }
  assert.match(String((await ok('GET', '/v1/stats?days=30')).headers['carillon-warning']), /retention has dropped/);
});

test('there is no warning if no run of the period, the jobs and the phases was dropped', SLOW, async () => {
  const { ok } = await setup();

  for (const route of ROUTES)
    for (const query of [
      'job=sync',
      // Between the newest dropped run and the oldest retained one.
      'since=5d',
      // Between two dropped runs, before the first one, and before the job was created.
      'since=8d&until=7d',
      'until=10d',
      'until=20d',
      'since=30d&job=report',
      'since=30d&metadata[team]=web',
      'since=30d&phase=failed',
      'since=30d&phase=cancelled',
      'since=30d&phase=active',
    ]) {
      const { json, headers } = await ok('GET', route + query);

      assert.deepEqual([at(json, 'dropped_runs'), headers['carillon-warning']], [undefined, undefined], route + query);
    }
  for (const url of ['/v1/runs?since=30d&state=failed', '/v1/search?text=a&since=30d&state=failed'])
    assert.equal(at((await ok('GET', url)).json, 'dropped_runs'), undefined, url);
});

test('failures that have left the history are reported only once they are dropped', SLOW, async () => {
  const { put, run, dropped } = await setup();
  await put('flaky', { keep_failures: 2 });

  await run('flaky', 'failed', 'failed', 1, 1);
  const whileRetained = await dropped('job=flaky&since=1h');
  await run('flaky', 'failed', 'failed', 'failed');

  assert.equal(whileRetained, undefined);
  assert.deepEqual((await dropped('job=flaky&since=1h&phase=failed'))?.job, 'flaky');
  assert.deepEqual((await dropped('since=30d&phase=failed'))?.job, 'flaky');
});

test("the warning lists a few jobs, and none outside the token's scope", SLOW, async () => {
  const { ok, put, run, dropped } = await setup();
  const { json } = await ok('POST', '/v1/tokens/web', { role: 'viewer', labels: { team: 'web' } });
  for (const name of ['c', 'b', 'a']) {
    await put(name);
    await run(name, 0, 0, 0);
  }

  assert.deepEqual(await dropped('since=7d'), { job: 'a', has_more_jobs: true, is_certain: true });
  assert.match(String((await ok('GET', '/v1/runs?since=7d')).headers['carillon-warning']), /jobs a, b, c and others/);
  assert.equal(await dropped('since=7d', { authorization: `Bearer ${at(json, 'token')}` }), undefined);
});

test('the pages between the first and the last do not repeat the warning', SLOW, async () => {
  const { ok } = await setup();

  for (const route of ['/v1/runs?', '/v1/runs/find?']) {
    const first = await ok('GET', `${route}since=30d&limit=1`);
    const second = await ok('GET', `${route}since=30d&limit=1&cursor=${at(first.json, 'next')}`);

    assert.deepEqual(
      [first, second].map(({ headers }) => 'carillon-warning' in headers),
      [true, false],
    );
  }
});

test("deleting a job's runs also makes a period incomplete", SLOW, async () => {
  const { ok, dropped, skipDays } = await setup();

  await ok('DELETE', '/v1/jobs/report/executions');
  await skipDays(1);

  assert.deepEqual((await dropped('job=report&since=30d&phase=succeeded'))?.job, 'report');
  assert.equal(await dropped('job=report&since=5d'), undefined);
});

test('the runs that were deleted with a job are reported after the job is restored', SLOW, async () => {
  const { ok, dropped, skipDays, run } = await setup();
  await ok('DELETE', '/v1/jobs/report');
  const [{ version }] = (await ok('GET', '/v1/jobs/report/versions')).json as [{ version: number }];
  await ok('POST', `/v1/jobs/report/versions/${version}/restore`);
  await skipDays(1);
  await run('report', 1);

  for (const query of ['job=report&since=30d', 'metadata[team]=web&since=30d', 'job=report&until=5d']) {
    const { headers } = await ok('GET', `/v1/runs/count?${query}`);

    assert.match(String(headers['carillon-warning']), /a deletion or retention .* runs of job report/, query);
  }
  for (const query of ['since=1h', 'since=5d&until=3d', 'since=30d&phase=failed'])
    assert.equal(await dropped(`job=report&${query}`), undefined, query);
});
