/** A virtual cluster with a marked secret in each place that can hold one, and a terminal escape in each free text. */
import assert from 'node:assert/strict';
import { at } from './http-transport.ts';
import { workflowFixture } from './workflow-fixture.ts';

export const SECRET = '7391640582';
export const ESCAPE = 'mark\x1b]0;title\x07\x9b2J';

const inputs = { db_password: SECRET, card_passcode: Number(SECRET) };
const headers = { 'x-api-token': SECRET };
const payload = { password: SECRET, note: ESCAPE };

export async function markedCluster() {
  const fixture = await workflowFixture({
    dump: { inputs, command: `dump --password ${SECRET}`, env: { API_KEY: SECRET }, owner: ESCAPE, schedule: '@daily' },
    report: {},
  });
  const { cluster, call, ok, run } = fixture;
  const bearer = async (role: string) => ({
    authorization: `Bearer ${at(await ok('POST', `/v1/tokens/${role}`, { role }), 'token')}`,
  });
  const [viewer, runner] = [await bearer('viewer'), await bearer('runner')];
  await ok('PUT', '/v1/jobs/upload', { executor: 'worker', after: 'dump', retries: 0 });
  await ok('PUT', '/v1/queues/mail', { retries: 0 });
  await ok('PUT', '/v1/calendars/mail', { closed: ['2030-01-01'] });
  const due = new Date(cluster.nowMs + 5_000);
  const schedule = `${due.getUTCSeconds()} ${due.getUTCMinutes()} * * * *`;
  await ok('PUT', '/v1/queues/mail/schedules', {
    schedules: [{ key: 'ada', schedule, timezone: 'UTC', payload, headers }],
  });
  const { id: workflow, steps } = await run('dump', { inputs, headers });
  const enqueued = await ok(
    'POST',
    '/v1/jobs/mail/runs',
    `{"then": "report", "runs": ${JSON.stringify([{ payload, headers, key: ESCAPE }])}}`,
  );
  await cluster.runFor(4_000);

  const worker = { worker: 'a'.repeat(32), jobs: ['mail', 'upload'], slots: 9, wait: '100ms' };
  const tasks: { job: string; run: string; execution: string }[] = [];
  let report = {};
  for (let polls = 0; polls < 5; polls += 1) {
    const { status, text, json } = await call('POST', '/v1/work', { ...worker, ...report }, runner);
    assert.equal(status, 200, text);
    const started = at(json, 'start') as typeof tasks;
    tasks.push(...started);
    report = {
      place: at(json, 'place'),
      runs: started.map(({ execution }) => ({ execution, ended: true, error: ESCAPE })),
    };
  }
  assert.equal(tasks.length, 3);
  const backfill = String(at(await ok('POST', '/v1/jobs/dump/backfills', { from: '24h' }), 'id'));
  await ok('POST', `/v1/jobs/dump/pause?reason=${encodeURIComponent(ESCAPE)}`);
  return {
    ...fixture,
    viewer,
    runner,
    tasks,
    workflow,
    rootRun: String(steps[0]?.run),
    backfill,
    batch: String(at(enqueued, 'batch')),
  };
}
