import assert from 'node:assert/strict';
import type { WholeWorkflowRun } from '../../../src/api/workflows/schemas.ts';
import { sortSteps } from '../../../src/api/workflows/step-order.ts';
import { workflowText } from '../../../src/cli/commands/workflow/workflow-text.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { DIAMOND, statesOf, workflowFixture } from '../workflow-fixture.ts';

const dayBefore = (nowMs: number) => new Date(nowMs - 86_400_000).toISOString().replace(/\.\d+/, '');

test('waiting for a workflow run returns when all its steps have finished, and the workflow run can be found by the ID of any of its runs', async () => {
  const { run, get, ok } = await workflowFixture({ ...DIAMOND, a: { inputs: { city: 'Rome', days: 3 } } });

  const finishedWorkflow = await run('a', { inputs: { city: 'Oslo' } });

  assert.equal(statesOf(finishedWorkflow), 'a succeeded, b succeeded, c succeeded, d succeeded');
  assert.deepEqual(
    [finishedWorkflow.state, finishedWorkflow.inputs, finishedWorkflow.counts.succeeded],
    ['succeeded', { city: 'Oslo', days: 3 }, 4],
  );
  const last = finishedWorkflow.steps[3]?.run ?? '';
  assert.deepEqual(await get(last), finishedWorkflow);
  const stepRun = await ok('GET', `/v1/runs/${last}`);
  assert.deepEqual(
    [at(stepRun, 'workflow'), at(stepRun, 'logical_time')],
    [finishedWorkflow.id, finishedWorkflow.logical_time],
  );
});

test('a timed-out wait for a workflow run and `job why` both show which parent a step is still waiting for', async () => {
  const { run, slow, ok } = await workflowFixture(DIAMOND);
  slow.add('c');

  const workflow = await run('a');

  assert.deepEqual([workflow.state, workflow.finished_at, workflow.steps[3]?.waiting_for], ['running', null, ['c']]);
  assert.equal(statesOf(workflow), 'a succeeded, b succeeded, c running, d waiting');
  const why = String(at(await ok('GET', '/v1/jobs/d/why'), 'answer'));
  assert.ok(why.includes(`in workflow run ${workflow.id} (a, ${workflow.logical_date}) it waits for c`), why);
});

test('a job with `after_match: date` reports the missing parents for each date, both while it waits and after `after_timeout`', async () => {
  const join = { after: 'a, b', after_match: 'date', after_timeout: '1h' };
  const { cluster, run, ok } = await workflowFixture({ a: {}, b: {}, d: join });

  const earlier = await run('a', { scheduled_at: dayBefore(cluster.nowMs) });
  const later = await run('b');

  assert.deepEqual([earlier.state, earlier.backfill, earlier.steps[1]?.waiting_for], ['waiting', true, ['b']]);
  const why = String(at(await ok('GET', '/v1/jobs/d/why'), 'answer'));
  assert.match(why, new RegExp(`${earlier.id} .* waits for b until \\S+\\+09:00; .*${later.id} .* waits for a until`));
  cluster.jump(3_600_000);
  await cluster.runFor(20_000);
  assert.deepEqual(at(await ok('GET', '/v1/jobs/d/missed'), '0.lacking_parents'), ['a', 'b']);
});

test('a job blocked by an upstream failure reports the failed parent, and is not listed as failed or as needing a backfill', async () => {
  const { run, failing, ok } = await workflowFixture(DIAMOND);
  failing.add('c');

  const { id, state, steps } = await run('a');

  assert.deepEqual([state, steps[3]?.state, steps[3]?.why], ['failed', 'upstream-failed', 'c did not succeed']);
  assert.equal(steps[2]?.why, 'exit code 1');
  const why = String(at(await ok('GET', '/v1/jobs/d/why'), 'answer'));
  assert.ok(why.includes(`started no run: c did not succeed in workflow run ${id}`), why);
  const fire = at(await ok('GET', '/v1/jobs/d/fires'), 'items.0');
  assert.deepEqual([at(fire, 'outcome'), at(fire, 'reason')], ['skipped', 'upstream-failed']);
  assert.match(JSON.stringify(await ok('GET', '/v1/jobs/d/score')), /upstream-failed/);
  assert.equal(at(await ok('GET', '/v1/jobs/d/missed?also=skipped'), '0.count') ?? 0, 0);
  const failures = at(await ok('GET', '/v1/failures'), 'items') as { job: string }[];
  assert.deepEqual(
    failures.map(({ job }) => job),
    ['c'],
  );
});

test('a retry continues the workflow run once per request ID, and is audited', async () => {
  const { run, get, failing, call, ok } = await workflowFixture(DIAMOND);
  failing.add('c');
  const failed = await run('a');
  failing.clear();
  const retry = (query = '') =>
    call('POST', `/v1/workflows/${failed.steps[2]?.run}/retry${query}`, undefined, { 'idempotency-key': 'one' });

  const first = await retry();
  const finishedWorkflow = await get(failed.id, 'wait=2s');
  const [repeated, changed] = [await retry(), await retry('?from=a')];

  assert.deepEqual([first.status, at(first.json, 'changed_steps'), finishedWorkflow.state], [200, 2, 'succeeded']);
  assert.deepEqual(
    [finishedWorkflow.steps[1]?.run, finishedWorkflow.logical_time],
    [failed.steps[1]?.run, failed.logical_time],
  );
  assert.deepEqual([repeated.status, at(repeated.json, 'retries'), changed.status], [200, 1, 422]);
  assert.match(JSON.stringify(await ok('GET', '/v1/audit?job=a')), /"operation":"workflow-retry"/);
});

test('a workflow retry with a misspelt, misplaced, empty or unknown `from` step is rejected and retries nothing', async () => {
  const { run, get, failing, call } = await workflowFixture(DIAMOND);
  failing.add('c');
  const { id } = await run('a');
  const url = `/v1/workflows/${id}/retry`;

  const replies = [
    await call('POST', `${url}?form=b`),
    await call('POST', url, { from: 'b' }),
    await call('POST', `${url}?from=`),
    await call('POST', `${url}?from=x`),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [400, 400, 400, 404],
  );
  assert.equal((await get(id)).retries, 0);
});

test('cancelling a workflow run stops its active runs and waiting steps', async () => {
  const { run, get, slow, ok } = await workflowFixture(DIAMOND);
  slow.add('c');
  const { id } = await run('a');

  const cancelled = await ok('POST', `/v1/workflows/${id}/cancel`);

  const finishedWorkflow = await get(id, 'wait=30s');
  assert.deepEqual([at(cancelled, 'changed_steps'), finishedWorkflow.state], [2, 'cancelled']);
  assert.equal(statesOf(finishedWorkflow), 'a succeeded, b succeeded, c cancelled, d cancelled');
  assert.equal(at(await ok('POST', `/v1/workflows/${id}/cancel`), 'changed_steps'), 0);
});

test('the workflow run list is paginated newest first, and can be filtered by job, state, time and logical date', {
  slow: true,
}, async () => {
  const { cluster, run, list, failing } = await workflowFixture({ ...DIAMOND, x: {}, y: { after: 'x' } });
  const first = await run('a', { scheduled_at: dayBefore(cluster.nowMs) });
  const other = await run('x');
  failing.add('b');
  const last = await run('a');
  const ids = async (query: string) => (await list(query)).items.map(({ id }) => id);

  assert.deepEqual(await ids(''), [last.id, other.id, first.id]);
  for (const job of ['a', 'd']) {
    const page = await list(`job=${job}&limit=1&steps=true`);
    assert.deepEqual(page.items, [last]);
    assert.deepEqual(await ids(`job=${job}&cursor=${page.next}`), [first.id]);
    assert.deepEqual(await ids(`job=${job}&until=${other.created_at}`), [first.id]);
    assert.deepEqual(await ids(`job=${job}&since=${other.created_at}`), [last.id]);
  }
  assert.deepEqual(await ids('state=failed,running'), [last.id]);
  assert.deepEqual(await ids(`date=${first.logical_date}`), [first.id]);
  assert.deepEqual(await ids(`since=${other.created_at}&until=${other.created_at}`), [other.id]);
  assert.equal((await list()).items[0]?.steps, undefined);
});

test('the steps of a workflow run are paginated', async () => {
  const { run, get } = await workflowFixture({ ...DIAMOND, é: { after: 'a' } });
  const { id } = await run('a');

  const pages = [await get(id, 'limit=2')];
  for (let next = pages[0]?.next_steps; next; next = pages.at(-1)?.next_steps)
    pages.push(await get(id, `limit=2&cursor=${encodeURIComponent(next)}`));

  assert.deepEqual(
    pages.map(({ steps }) => steps.length),
    [2, 2, 1],
  );
  assert.equal(
    sortSteps(pages.flatMap(({ steps }) => steps))
      .map(({ job }) => job)
      .join(' '),
    'a b c é d',
  );
});

test('workflow steps are sorted parents first, and no step is dropped if they form a cycle', () => {
  const sorted = (graph: Record<string, string[]>) =>
    sortSteps(Object.entries(graph).map(([job, after]) => ({ job, after })))
      .map(({ job }) => job)
      .join('');

  assert.equal(sorted({ a: ['z', 'b'], b: ['y'], y: ['z'], z: ['outside'] }), 'zyba');
  assert.equal(sorted({ a: ['b'], b: ['a'], z: [] }), 'zab');
});

test('an unknown ID, a run outside any workflow run and an invalid filter each get their own error', async () => {
  const { call, ok } = await workflowFixture({ alone: {} });
  const run = at(await ok('POST', '/v1/jobs/alone/run'), 'run.id');

  for (const [url, status, detail] of [
    ['/nonsense', 404, /there is no workflow run 'nonsense'/],
    [`/${run}`, 404, /of job 'alone' is not part of a workflow run/],
    ['?job=x', 404, /no job 'x'/],
    ['?state=green', 400, /running, waiting, failed/],
    ['?date=1.12.2026', 400, /such as 2026-12-01/],
    ['?cursor=1.x', 400, /cursor/],
  ] as const) {
    const reply = await call('GET', `/v1/workflows${url}`);
    assert.equal(reply.status, status, url);
    assert.match(String(at(reply.json, 'detail')), detail);
  }
});

/** `web` belongs to another team. */
async function setupTwoTeams(root: object = {}) {
  const fixture = await workflowFixture({ 'db-a': root, 'db-b': { after: 'db-a' }, 'db-c': { after: 'db-b' } });
  const token = at(await fixture.ok('POST', '/v1/tokens/db', { role: 'operator', jobs: ['db-*'] }), 'token');
  const sendScoped = (method: string, url: string, body?: unknown) =>
    fixture.call(method, url, body, { authorization: `Bearer ${token}` });
  return { ...fixture, sendScoped };
}

test('a scoped token sees only workflow runs whose root job is in scope, and only their in-scope steps', {
  slow: true,
}, async () => {
  const { put, run, sendScoped, slow } = await setupTwoTeams();
  await put({ web: { after: 'db-a' }, 'web-root': {}, 'db-d': { after: 'web-root, db-a' } });
  slow.add('db-a');
  const outOfScope = await run('web-root');
  const why = await sendScoped('GET', '/v1/jobs/db-d/why');
  slow.clear();
  const inScope = await run('db-a');

  const visibleWorkflow = (await sendScoped('GET', `/v1/workflows/${inScope.id}`)).json as WholeWorkflowRun;
  const listReply = await sendScoped('GET', '/v1/workflows?steps=true');

  assert.deepEqual(
    [visibleWorkflow.steps.map(({ job }) => job), visibleWorkflow.counts.succeeded],
    [['db-a', 'db-b', 'db-d', 'db-c'], 4],
  );
  assert.deepEqual(at(listReply.json, 'items'), [visibleWorkflow]);
  assert.ok(!why.text.includes(outOfScope.id), why.text);
  for (const route of [
    `GET /${outOfScope.id}`,
    `GET /${outOfScope.steps[0]?.run}?wait=1s`,
    `POST /${outOfScope.id}/cancel`,
    `POST /${outOfScope.id}/mark?step=db-d&as=approved`,
    `POST /${outOfScope.id}/retry?from=db-d`,
  ]) {
    const [method = '', path] = route.split(' ');
    const { status, text } = await sendScoped(method, `/v1/workflows${path}`);
    assert.deepEqual([status, text.includes('web-root')], [403, false], route);
  }
  assert.equal((await sendScoped('GET', '/v1/workflows?job=web')).status, 403);
});

test('a scoped token cannot cancel or retry a workflow run if that could affect an out-of-scope job, even one that has not started', {
  slow: true,
}, async () => {
  const { put, run, get, sendScoped, slow } = await setupTwoTeams();
  slow.add('db-a');
  const before = await run('db-a');
  const allowed = await sendScoped('POST', `/v1/workflows/${before.id}/cancel`);
  await put({ web: { after: 'db-b' } });
  const { id } = await run('db-a');

  const cancel = await sendScoped('POST', `/v1/workflows/${id}/cancel`);
  assert.equal((await get(id, 'wait=50s')).state, 'succeeded');
  const retries = [];
  for (const query of ['', '?from=db-b', '?from=web', '?from=db-c'])
    retries.push((await sendScoped('POST', `/v1/workflows/${id}/retry${query}`)).status);

  assert.deepEqual([allowed.status, cancel.status, retries], [200, 403, [403, 403, 403, 200]]);
});

test('a scoped token cannot trigger an out-of-scope job by marking a step or retrying a date range', async () => {
  const { put, run, get, sendScoped, failing } = await setupTwoTeams();
  await put({ web: { after: 'db-b' } });
  failing.add('db-b');
  const { id, logical_date: date } = await run('db-a');

  const mark = await sendScoped('POST', `/v1/workflows/${id}/mark?step=db-b&as=succeeded`);
  const rangeRetry = await sendScoped('POST', `/v1/jobs/db-a/workflows/retry?date=${date}`);

  assert.deepEqual([mark.status, rangeRetry.status, (await get(id)).retries], [403, 200, 0]);
  assert.match(rangeRetry.text, /would be affected/);
});

test('a scoped token cannot repeat a root run that was given a secret outside its scope', async () => {
  const { run, sendScoped, failing } = await setupTwoTeams();
  failing.add('db-a');
  const { id } = await run('db-a', { env: { PASSWORD: 'secret:web' } });

  const { status, text } = await sendScoped('POST', `/v1/workflows/${id}/retry`);

  assert.deepEqual([status, text.includes('secret web')], [403, true], text);
});

test('a job that ran several times in a workflow run is one step, and `workflow show` lists its run history', async () => {
  const jobs = { ...DIAMOND, d: { after: 'b, c', after_any: true }, 'd-2': { after: 'd' } };
  const { run, get, list, failing, ok } = await workflowFixture(jobs);
  failing.add('d');
  const { id } = await run('a');
  failing.clear();

  await ok('POST', `/v1/workflows/${id}/retry`);
  const finishedWorkflow = await get(id, 'wait=2s');

  assert.equal(statesOf(finishedWorkflow), 'a succeeded, b succeeded, c succeeded, d succeeded, d-2 succeeded');
  const history = finishedWorkflow.steps[3]?.history ?? [];
  assert.deepEqual(
    history.map(({ state }) => state),
    ['failed', 'failed', 'succeeded', 'succeeded'],
  );
  assert.deepEqual(
    (await list()).items.map(({ counts }) => counts.succeeded),
    [5],
  );
  assert.equal(statesOf(await get(id, 'cursor=d')), 'd-2 succeeded');
  for (const { run: runId } of history) assert.equal(workflowText(finishedWorkflow, 0).split(runId).length, 2);
  const fromOlderServer = {
    ...finishedWorkflow,
    steps: finishedWorkflow.steps.map(({ history: _history, ...step }) => step),
  };
  assert.doesNotMatch(workflowText(fromOlderServer, 0), /OTHER RUN/);
});

test('a missed step says which worker or tag it lacked', { slow: true }, async () => {
  const step = { after: 'a', start_within: '5s' };
  const { cluster, start, get } = await workflowFixture({
    a: {},
    b: { ...step, command: undefined, executor: 'worker' },
    c: { ...step, tags: { gpu: 'yes' } },
  });
  const id = await start('a');

  await cluster.runFor(90_000);

  assert.deepEqual(
    (await get(id)).steps.map(({ why }) => why),
    [null, 'no worker program was connected for the job', 'no node matched the tag gpu=yes'],
  );
});
