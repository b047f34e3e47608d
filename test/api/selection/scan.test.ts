import assert from 'node:assert/strict';
import type { SearchPage } from '../../../src/api/search/schemas.ts';
import type { FoundRuns } from '../../../src/api/selection/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { startQueues } from './resting-queues.ts';

test('a scan visits each run once while runs change phase, and omits runs that are created meanwhile', async () => {
  const { cluster, call, enqueue } = await startQueues();
  const { ids } = await enqueue(
    'mail',
    [1, 2, 3, 4].map((seconds) => ({ payload: 'declined', delay: `${seconds}s` })),
  );
  const pages = [(await call('GET', '/v1/runs/find?limit=1')) as FoundRuns];

  for (const { next } of pages) {
    await cluster.runFor(1_500);
    for (const job of ['mail', 'video']) await enqueue(job, [{}]);
    if (next !== null) pages.push((await call('GET', `/v1/runs/find?limit=1&cursor=${next}`)) as FoundRuns);
    assert.ok(pages.length < 10);
  }

  const found = pages.flatMap(({ items }) => items);
  assert.deepEqual(
    found.map(({ id }) => id),
    ids.toReversed(),
  );
  assert.deepEqual(
    found.map(({ phase }) => phase),
    ['delayed', 'delayed', 'failed', 'failed'],
  );
});

test('runs that were created under a wrong clock are still selected after a clock reset', { slow: true }, async () => {
  const { cluster, enqueue, find } = await startQueues();
  const stopWithClocks = (skewMs: number): void => {
    for (const node of [cluster.agent, cluster.server]) {
      cluster.crash(node);
      node.skewMs = skewMs;
    }
  };
  stopWithClocks(86_400_000);
  await cluster.start();
  const before = await enqueue('video', [{}, {}]);
  stopWithClocks(0);

  await cluster.resetClock();
  await cluster.start();

  const after = await enqueue('video', [{}]);
  assert.deepEqual((await find({ limit: '1' })).map(({ id }) => id).sort(), [...before.ids, ...after.ids].sort());
});

test('a relative period refers to the first request of a scan', async () => {
  const { cluster, call, enqueue, find } = await startQueues();
  await enqueue('video', [{}, {}, {}]);
  const { next } = (await call('GET', '/v1/runs/find?since=2s&limit=1')) as FoundRuns;

  await cluster.runFor(3_000);

  assert.equal((await find({ since: '2s', cursor: String(next) })).length, 2);
  assert.equal((await find({ since: '2s' })).length, 0);
});

test('a selector for a rare phase or a batch does not read the backlog', async () => {
  const { cluster, enqueue, count } = await startQueues();
  await enqueue(
    'mail',
    Array.from({ length: 30 }, () => ({ payload: 'endless', concurrency_key: 'c' })),
  );
  await enqueue('mail', [{ payload: 'declined' }, { payload: 'declined', retries: 1 }, { delay: '1h' }]);
  const { batch } = await enqueue('video', [{}]);
  await cluster.runFor(500);

  for (const fields of [...['failed', 'retrying', 'delayed', 'running'].map((phase) => ({ phase })), { batch }]) {
    const [page] = await count(fields);
    assert.deepEqual([page?.count, page?.scanned], [1, 1], JSON.stringify(fields));
  }
});

test('a key also selects a retrying run that has passed the key on to a newer run', async () => {
  const { cluster, enqueue, find } = await startQueues();
  await enqueue('mail', [{ key: 'a', payload: 'declined', retries: 1 }, ...Array(9).fill({ delay: '1h' })]);
  await cluster.runFor(500);

  await enqueue('mail', [{ key: 'a', on_same_key: 'update', delay: '1h' }]);

  assert.deepEqual(
    (await find({ key: 'a', phase: 'active' })).map(({ phase }) => phase),
    ['delayed', 'retrying'],
  );
});

test('a count by node attributes each failed attempt to the node that made it', async () => {
  const { cluster, call, enqueue, count, attempts } = await startQueues();
  await call('PUT', '/v1/queues/fax', { command: 'send', retries: 2, retry: { delay: '1s', factor: 1 } });
  await enqueue('fax', Array(3).fill({ payload: 'declined' }));
  await cluster.runFor(6_000);

  const [page] = await count({ by: 'node' });

  assert.deepEqual([page?.count, page?.groups.length, attempts.length], [3, 2, 9]);
  for (const { value, count: runs, failed_attempts } of page?.groups ?? []) {
    const own = attempts.filter(({ node }) => node === value).map(({ run }) => run);
    assert.deepEqual([runs, failed_attempts], [new Set(own).size, own.length]);
  }
});

test('a count by hour or day uses the time zone of the selected job', async () => {
  const { cluster, enqueue, count } = await startQueues();
  await enqueue('mail', [{ delay: '3h' }]);
  const day = new Date(cluster.nowMs).toISOString().slice(0, 10);

  const pages = [...(await count({ job: 'mail', by: 'hour' })), ...(await count({ job: 'mail', by: 'day' }))];

  assert.deepEqual(
    pages.map(({ groups }) => groups[0]?.value),
    [`${day}T17:00:00+05:30`, day],
  );
});

test('a count with too many groups for one response continues in the next, and drops none', {
  slow: true,
}, async () => {
  const { enqueue, count } = await startQueues();
  await enqueue(
    'video',
    Array.from({ length: 220 }, (_, index) => ({ headers: { id: String(index).padEnd(1_900, 'x') } })),
  );

  const pages = await count({ by: 'header:id' });

  assert.equal(pages.length, 2);
  assert.equal(new Set(pages.flatMap(({ groups }) => groups.map(({ value }) => value))).size, 220);
});

test('search covers schedule keys, headers and results, and trace contexts only for a whole ID', async () => {
  const { cluster, call, enqueue, find, count } = await startQueues();
  const trace = '4711'.repeat(8);
  await call('PUT', '/v1/queues/video/schedules', { schedules: [{ key: 'customer-42', schedule: '@every 10s' }] });
  await enqueue('mail', [{ headers: { Tenant: 'acme', traceparent: `00-${trace}-${'a'.repeat(16)}-01` } }]);
  await cluster.runFor(11_000);

  const fields = [];
  for (const text of ['customer-42', 'tenant:acme', 'receipt:paid', trace, '4711'])
    fields.push(((await call('GET', `/v1/search?text=${text}`)) as SearchPage).items.map(({ field }) => field).join());

  assert.deepEqual(fields, ['schedule_key', 'header', 'result', 'header', '']);
  assert.deepEqual(
    (await find({ schedule_key: 'customer-42' })).map(({ job }) => job),
    ['video'],
  );
  assert.deepEqual(
    (await count({ by: 'schedule_key' }))[0]?.groups.map(({ value }) => value),
    [null, 'customer-42'],
  );
});

test('no filter or count reveals a secret that is masked for the token, or a job outside its scope', async () => {
  const { cluster, call, enqueue, find, count, token } = await startQueues();
  await enqueue('mail', [{ payload: { password: 'hunter2' }, headers: { 'Api-Token': 'sesame' } }]);
  await enqueue('video', [{}]);
  await cluster.runFor(500);
  const guesses = [{ text: 'hunter' }, { text: 'sesame' }, { text: 'swordfish' }, { header: 'api-token=sesame' }];
  for (const guess of guesses) assert.equal((await find(guess)).length, 1);

  const viewer = await token('box', { role: 'viewer', jobs: ['mail'] });

  for (const guess of guesses) assert.deepEqual(await find(guess, viewer), []);
  assert.deepEqual(await call('GET', '/v1/runs?header=api-token=sesame', undefined, viewer), { items: [], next: null });
  assert.deepEqual(await count({ by: 'header:api-token' }, viewer), [
    { count: 1, groups: [{ value: '***', count: 1, failed_attempts: 0 }], scanned: 1, total: 1, next: null },
  ]);
  await assert.rejects(find({ job: 'video' }, viewer), /403/);
});

test('a misspelt, empty or repeated field is refused instead of selecting other runs', async () => {
  const { call } = await startQueues();

  for (const query of [
    ...[
      'phaze=failed',
      'phase=pending',
      'phase=failed,',
      'key=',
      'key=a&key=b',
      'type=a,',
      'type=a&type=b',
      'text=+',
      'by=tenant',
      'cursor=x',
    ],
    ...['header=tenant', 'header=tenant=', 'header[tenant]=a', 'metadata[]=a', 'metadata[team]=', 'since=1h&until=2h'],
  ])
    await assert.rejects(call('GET', `/v1/runs/count?${query}`), /400 /, query);
});

test('the last response of a list says that retention has dropped runs during the scan', async () => {
  const { cluster, call, enqueue, follow } = await startQueues();
  await call('PUT', '/v1/queues/push', { command: 'send', keep_runs: 3, keep_results_for: '0s' });
  await enqueue('push', [{}, {}, {}]);
  await cluster.runFor(1_000);
  const first = (await call('GET', '/v1/runs/find?job=push&since=1h&limit=1')) as FoundRuns;

  await enqueue('push', [{}, {}, {}]);
  await cluster.runFor(60_000);

  const rest = await follow<FoundRuns>('GET', '/v1/runs/find', { job: 'push', since: '1h', cursor: `${first.next}` });
  assert.deepEqual([first.dropped_runs, rest.at(-1)?.dropped_runs?.job], [undefined, 'push']);
});
