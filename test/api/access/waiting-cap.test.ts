/** A token's `max_waiting`, on a real server. No worker is connected, so the runs of worker jobs wait. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { type ApiRequest, VirtualCluster } from '../virtual-cluster.ts';

const QUEUE = { schedule: '@manually', executor: 'worker', targets: 1, metadata: { team: 'db' } };
const SHELL = { ...QUEUE, executor: 'shell', executor_config: { command: 'true' } };
const CAP_REACHED = /reached its max_waiting of 3 waiting or delayed runs/;

type Send = (url: string, body?: unknown, overrides?: Partial<ApiRequest>) => Promise<Reply>;

async function start(maxWaiting = 3) {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const sender =
    (headers: Record<string, string>): Send =>
    async (url, body, overrides = {}) =>
      (
        await cluster.send([{ method: 'POST', url, body, ...overrides, headers: { ...headers, ...overrides.headers } }])
      )[0] as Reply;
  const admin = sender({});
  const tokenHeaders = async (name: string, scope: object) => {
    const { json } = await admin(`/v1/tokens/${name}`, { role: 'operator', labels: { team: 'db' }, ...scope });
    return { authorization: `Bearer ${at(json, 'token')}` };
  };
  const headers = await tokenHeaders('db', { max_waiting: maxWaiting });
  for (const name of ['a', 'b']) await admin('/v1/jobs', { ...QUEUE, name });
  await admin('/v1/jobs', { ...QUEUE, name: 'other', metadata: { team: 'web' } });
  return { cluster, admin, team: sender(headers), headers, tokenHeaders };
}

function runs(count: number): { runs: object[] } {
  return { runs: Array.from({ length: count }, () => ({})) };
}

function assertCapReached({ status, json, text }: Reply): void {
  assert.deepEqual([status, at(json, 'code')], [429, 'overloaded'], text);
  assert.match(text, CAP_REACHED);
}

test("a token's `max_waiting` cap counts waiting and delayed runs of all jobs in scope, whoever added them", async () => {
  const { admin, team } = await start();
  await admin('/v1/jobs/other/runs', runs(10));
  await admin('/v1/jobs/a/run?wait=false');
  await team('/v1/jobs/b/run', { delay: '1h' });

  const last = await team('/v1/jobs/b/run?wait=false');
  const refused = await team('/v1/jobs/a/run?wait=false');

  assert.equal(last.status, 202, last.text);
  assertCapReached(refused);
  assert.equal((await admin('/v1/jobs/a/run?wait=false')).status, 202);
});

test('capacity under `max_waiting` is freed when a run is cancelled, or its job is deleted or leaves the scope', {
  slow: true,
}, async () => {
  const { admin, team } = await start();
  const countAccepted = async (job: string) =>
    5 - Number(at((await team(`/v1/jobs/${job}/runs`, runs(5))).json, 'refused'));
  const first = await team('/v1/jobs/a/run?wait=false');
  assert.equal(await countAccepted('a'), 2);

  await team(`/v1/runs/${at(first.json, 'run.id')}/stop?wait=false`);
  assert.equal(await countAccepted('b'), 1);
  await admin('/v1/jobs', { ...QUEUE, name: 'a', metadata: { team: 'web' } });
  assert.equal(await countAccepted('b'), 2);
  await admin('/v1/jobs/b', undefined, { method: 'DELETE' });
  await admin('/v1/jobs', { ...QUEUE, name: 'c' });
  assert.equal(await countAccepted('c'), 3);
});

test('concurrent requests with two tokens of the same team reach the `max_waiting` cap without exceeding it', {
  slow: true,
}, async () => {
  const { cluster, headers, tokenHeaders } = await start(100);
  const headersPerToken = [headers, await tokenHeaders('db-2', { max_waiting: 100 })];

  const replies = await cluster.send(
    Array.from({ length: 20 }, (_, index) => ({
      ...{ method: 'POST', url: index % 3 === 0 ? '/v1/jobs/a/runs' : '/v1/queues/b/runs', body: runs(7) },
      headers: headersPerToken[index % 2] ?? {},
    })),
  );

  assert.equal(
    replies.reduce((sum, { json }) => sum + 7 - Number(at(json, 'refused')), 0),
    100,
  );
});

test('at the `max_waiting` cap, idempotent retries, deduplicated runs and runs that start immediately are still accepted', {
  slow: true,
}, async () => {
  const { admin, team } = await start();
  await admin('/v1/jobs', { ...SHELL, name: 'now' });
  const idempotent = { headers: { 'Idempotency-Key': 'once' } };
  const send = async () => [
    await team('/v1/jobs/a/run?wait=false', { key: 'k' }, idempotent),
    await team('/v1/jobs/b/runs', runs(2), idempotent),
  ];
  const ids = ([one, many]: Reply[]) => [at(one?.json, 'run.id'), at(many?.json, 'batch'), at(many?.json, 'refused')];
  const first = ids(await send());
  assertCapReached(await team('/v1/jobs/a/run?wait=false'));

  const retriedIds = ids(await send());
  const updated = await team('/v1/jobs/a/run?wait=false', { key: 'k', on_same_key: 'update', payload: 1 });
  const started = await team('/v1/jobs/now/run?wait=false');

  assert.deepEqual(retriedIds, [first[0], first[1], 0]);
  assert.equal(at(updated.json, 'run.id'), first[0]);
  assert.equal(at(started.json, 'run.state'), 'running');
});

test('at the `max_waiting` cap, every operation that would add a waiting run is rejected', { slow: true }, async () => {
  const { cluster, admin, team } = await start();
  cluster.fateOf = (task) => ({
    runMs: 0,
    outcome:
      JSON.stringify(task).includes('"root"') && !JSON.stringify(task).includes('"child"') ? 'succeeded' : 'failed',
    outputBytes: 0,
  });
  await admin('/v1/jobs', { ...SHELL, name: 'fails' });
  await admin('/v1/jobs', { ...SHELL, name: 'root' });
  await admin('/v1/jobs', { ...SHELL, name: 'child', schedule: '', parent_job: 'root' });
  await admin('/v1/jobs', { ...QUEUE, name: 'hourly', schedule: '0 0 * * * *' });
  await admin('/v1/jobs/fails/run', { payload: 'x' });
  const workflow = at((await admin('/v1/jobs/root/run')).json, 'run.id');
  await cluster.runFor(1_000);
  await team('/v1/jobs/a/runs', runs(3));
  const hourAgo = new Date(Math.floor(cluster.nowMs / 3_600_000 - 1) * 3_600_000).toISOString();

  assertCapReached(await team('/v1/jobs/b/run', { delay: '1h' }));
  assertCapReached(await team('/v1/jobs/hourly/run?wait=false', { scheduled_at: hourAgo }));
  assertCapReached(
    await team(
      '/v1/jobs/b/runs',
      Object.fromEntries([
        ['runs', []],
        ['then', 'a'],
      ]),
    ),
  );
  assertCapReached(await team('/v1/jobs?runoncreate', { ...QUEUE, name: 'new' }));
  assertCapReached(await team('/v1/queues/fails/failures/retry?all=true'));
  assertCapReached(await team(`/v1/workflows/${workflow}/retry`));
  assertCapReached(await team(`/v1/workflows/${workflow}/retry?from=root`));
  assert.match((await team('/v1/jobs?runoncreate', [{ ...QUEUE, name: 'new' }], { method: 'PUT' })).text, CAP_REACHED);
  assert.match((await team('/v1/runs/again?job=fails')).text, CAP_REACHED);
  for (const url of ['/v1/jobs/b/runs', '/v1/queues/b/runs']) {
    const { json, text } = await team(url, runs(2));
    assert.equal(at(json, 'refused'), 2);
    assert.match(text, CAP_REACHED);
  }
  assert.equal(cluster.state.meta.waits, 3);
  assert.equal((await team('/v1/jobs', { ...QUEUE, name: 'new' })).status, 201);
});

test('at the `max_waiting` cap, `exec` is rejected if no slot is free', async () => {
  const { cluster, admin, tokenHeaders } = await start();
  cluster.fateOf = () => ({ runMs: 600_000, outcome: 'succeeded', outputBytes: 0 });
  const headers = await tokenHeaders('all', { labels: null, max_waiting: 3 });

  const replies: Reply[] = [];
  // Two nodes have three slots each.
  for (let count = 0; count < 10; count += 1)
    replies.push(await admin('/v1/exec?wait=false', { command: 'true' }, { headers }));

  assertCapReached(replies.pop() as Reply);
  assert.deepEqual(new Set(replies.map(({ status }) => status)), new Set([202]));
});

test('runs from webhooks and schedules count towards the `max_waiting` cap, but are never rejected by it', async () => {
  const { cluster, admin, team } = await start();
  await admin('/v1/jobs', { ...QUEUE, name: 'hooked', webhook_secret: 'webhook-secret' });

  for (let count = 0; count < 4; count += 1)
    assert.equal((await admin('/v1/hooks/hooked?key=webhook-secret')).status, 202);
  assertCapReached(await team('/v1/jobs/a/run?wait=false'));
  await team('/v1/jobs', { ...QUEUE, name: 'often', schedule: '@every 1s' });
  await cluster.runFor(2_500);

  assert.ok(cluster.state.meta.waits > 4);
});

test('no counter of waiting runs is stored for a token without `max_waiting`', async () => {
  const { cluster, admin, tokenHeaders } = await start();

  const uncappedReply = await admin('/v1/jobs/a/runs', runs(5), { headers: await tokenHeaders('free', {}) });

  assert.equal(at(uncappedReply.json, 'refused'), 0);
  assert.ok([...cluster.replica.rows()].every(([, { type }]) => type !== 'admitted'));
});

test('a bulk save with `runoncreate` that reaches the `max_waiting` cap reports the rejection for the affected job', async () => {
  const { team } = await start();
  const jobs = ['x', 'y', 'z', 'x'].map((name, retries) => ({ ...QUEUE, name, retries }));

  const { status, json, text } = await team('/v1/jobs?runoncreate', jobs, { method: 'PUT' });

  assert.deepEqual([status, at(json, '2.outcome'), at(json, '3.problem.code')], [200, 'created', 'overloaded'], text);
});
