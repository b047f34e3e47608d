import assert from 'node:assert/strict';
import type { JobRanking, JobStatistics } from '../../../src/api/statistics/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';
import { twoWeeks } from './two-weeks.ts';

const SLOW = { slow: true } as const;

async function startedCluster(): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  return cluster;
}

let shared: ReturnType<typeof twoWeeks> | undefined;

/** Its tests change no job. */
function history(): ReturnType<typeof twoWeeks> {
  shared ??= startedCluster().then(twoWeeks);
  return shared;
}

async function ranking(query: string, headers: Record<string, string> = {}): Promise<JobRanking> {
  return (await (await history()).ok('GET', `/v1/stats/jobs?${query}`, undefined, headers)).json as JobRanking;
}

async function names(query: string, headers?: Record<string, string>): Promise<string> {
  return (await ranking(`since=6d&${query}`, headers)).items.map(({ name }) => name).join(' ');
}

function seconds(ms: number | null): number | null {
  return ms === null ? null : Math.round(ms / 1_000);
}

test(
  "a job's statistics count the runs that retention has dropped, and compare with the period before",
  SLOW,
  async () => {
    const { ok, date } = await history();

    const rollup = (await ok('GET', '/v1/jobs/rollup/stats?since=6d')).json as JobStatistics;
    const failing = (await ok('GET', '/v1/jobs/import/stats?since=6d')).json as JobStatistics;

    assert.deepEqual(
      [rollup.previous_since, rollup.since, rollup.until],
      [`${date(13)}T00:00:00Z`, `${date(6)}T00:00:00Z`, `${date(0)}T23:59:59.999Z`],
    );
    assert.deepEqual(
      rollup.days.map((day) => [day.date, day.runs, seconds(day.mean_duration_ms), seconds(day.max_duration_ms)]),
      [
        [date(3), 2, 6, 8],
        [date(0), 1, 6, 6],
      ],
    );
    assert.deepEqual([rollup.runs, rollup.previous.runs, Math.round(rollup.duration_change ?? 0)], [3, 2, 3]);
    assert.deepEqual([rollup.partial, rollup.previous_partial, rollup.timeout_ms], [false, false, 60_000]);
    assert.deepEqual(
      rollup.edits.map((edit) => [edit.at.slice(0, 10), edit.fields]),
      [[date(3), ['timeout']]],
    );
    assert.deepEqual([failing.failed, failing.success_rate, failing.success_rate_change], [3, 0.25, -0.75]);
    assert.deepEqual([failing.timeout_ms, failing.edits], [null, []]);
  },
);

test('a ranking has the worst job first, and jobs without a value last in either order', SLOW, async () => {
  for (const [query, expected] of [
    ['', 'import fresh rollup idle'],
    ['_order=desc', 'rollup fresh import idle'],
    ['_sort=duration', 'import rollup fresh idle'],
    ['_sort=duration&_order=ASC', 'fresh rollup import idle'],
    ['_sort=change', 'rollup import fresh idle'],
    ['_sort=success_rate_change', 'import rollup fresh idle'],
    ['_sort=runs', 'import rollup fresh idle'],
    ['_sort=name', 'fresh idle import rollup'],
    ['_sort=name&_order=DESC', 'rollup import idle fresh'],
    ['_start=1&_end=3', 'fresh rollup'],
  ] as const)
    assert.equal(await names(query), expected, query);
});

test('a ranking has the total of all pages, and the days only on request', SLOW, async () => {
  const [plain, withDays] = [await ranking('_end=1'), await ranking('_end=1&days=true')];

  assert.deepEqual([plain.total, plain.items[0]?.days, withDays.items[0]?.days?.length], [4, undefined, 2]);
});

test("labels, a search text and a token's scope restrict the statistics", SLOW, async () => {
  const { ok, send } = await history();
  const { json } = await ok('POST', '/v1/tokens/web', { role: 'viewer', labels: { team: 'web' } });
  const headers = { authorization: `Bearer ${at(json, 'token')}` };

  assert.equal(await names('metadata[team]=db'), 'rollup idle');
  assert.equal(await names('q=ROLL'), 'rollup');
  assert.deepEqual([await names('', headers), (await ranking('', headers)).total], ['import', 1]);
  assert.equal((await send('GET', '/v1/jobs/rollup/stats', undefined, headers)).status, 403);
});

test('statistics say when and why they begin within the period, or within the period before', SLOW, async () => {
  const { date } = await history();
  const beginning = async (since: string, name: string) => {
    const [job] = (await ranking(`since=${since}&q=${name}`)).items;
    return [job?.begins_at.slice(0, 10), job?.begins_because, job?.partial, job?.previous_partial];
  };

  assert.deepEqual(await beginning('6d', 'fresh'), [date(0), 'created', true, true]);
  assert.deepEqual(await beginning('9d', 'rollup'), [date(15), 'created', false, true]);
});

test("a date is a UTC day, whatever the job's time zone, and the last day is included", SLOW, async () => {
  const { ok, date } = await history();

  const { json } = await ok('GET', `/v1/jobs/rollup/stats?since=${date(3)}&until=${date(3)}`);

  assert.deepEqual([at(json, 'since'), at(json, 'runs')], [`${date(3)}T00:00:00Z`, 2]);
});

test('a period ends today at the latest, and one that cannot be read or is reversed is refused', SLOW, async () => {
  const { send, date } = await history();

  assert.equal((await ranking('until=9999-01-01')).until, `${date(0)}T23:59:59.999Z`);
  assert.equal((await ranking('since=2500000h')).previous_since, '1970-01-01T00:00:00Z');
  for (const query of ['since=1d&until=5d', 'since=9999-01-01', 'since=lately', '_sort=speed'])
    assert.equal((await send('GET', `/v1/stats/jobs?${query}`)).status, 400, query);
  assert.equal((await send('GET', '/v1/jobs/none/stats')).status, 404);
});
