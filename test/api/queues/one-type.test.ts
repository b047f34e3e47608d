/** Keys belong to their type, and one type of a queue can be paused and purged. */
import assert from 'node:assert/strict';
import type { QueueSchedules } from '../../../src/api/queue-schedules/schemas.ts';
import type { ListedRun } from '../../../src/api/runs/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { makeRuns, setup } from '../repairs/failing-queue.ts';

type Queue = Awaited<ReturnType<typeof setup>>;

const SLOW = { slow: true } as const;
const SCHEDULES = '/v1/queues/mail/schedules';
const TYPES = ['a', 'b', undefined];

async function typesIn({ get }: Queue, url: string): Promise<readonly (string | undefined)[]> {
  return ((await get(url, 'items')) as ListedRun[]).map(({ type }) => type).sort();
}

const saveAll = ({ call }: Queue, key = 'k') =>
  call('PUT', SCHEDULES, { schedules: TYPES.map((type) => ({ key, type, schedule: '@every 1m' })) });

for (const [state, options] of [
  ['delayed', { delay: '1h' }],
  ['pending', {}],
] as const)
  test(`a key without a type finds and cancels the ${state} runs of every type`, SLOW, async () => {
    const queue = await setup({ executor: 'worker' });
    await queue.enqueue(...makeRuns(120, () => ({})), ...TYPES.map((type) => ({ type, key: 'k', ...options })));

    const listed: string[] = [];
    for (let cursor: unknown = ''; cursor !== null;) {
      const { json } = await queue.call(
        'GET',
        `/v1/runs?key=k&state=${state}&limit=1&cursor=${encodeURIComponent(`${cursor}`)}`,
      );
      listed.push(...(at(json, 'items') as ListedRun[]).map(({ id }) => id));
      cursor = at(json, 'next');
    }
    const ofType = await queue.post('/v1/runs/cancel?job=mail&key=k&type=a');
    const ofAll = await queue.post('/v1/runs/cancel?job=mail&key=k');

    assert.deepEqual([listed.length, new Set(listed).size], [3, 3]);
    assert.deepEqual([at(ofType.json, 'changed'), at(ofAll.json, 'changed')], [1, 2]);
  });

test('failures of several types with one key are retried together, each with its reservation', SLOW, async () => {
  const queue = await setup();
  await queue.enqueue(...TYPES.map((type) => ({ type, key: 'k', key_for: '1h' })));
  await queue.post('/v1/jobs/mail/pause');

  const preview = await queue.post('/v1/runs/retry?job=mail&preview=true');
  const reply = await queue.post('/v1/runs/retry?job=mail');

  assert.deepEqual([at(preview.json, 'skipped'), at(reply.json, 'changed')], [{}, 3], preview.text);
  await queue.enqueue(...TYPES.map((type) => ({ type, key: 'k' })));
  assert.deepEqual(await typesIn(queue, '/v1/runs/find?job=mail&phase=active'), TYPES);
});

test('the schedules of one key are listed, explained and removed by type, or together', SLOW, async () => {
  const queue = await setup();
  const { call, get } = queue;
  await saveAll(queue);
  await saveAll(queue, '~~=a k');
  const remove = async (query: string) => at((await call('DELETE', `${SCHEDULES}?key=k${query}`)).json, 'removed');

  const listed: unknown[] = [];
  for (let cursor: string | null = ''; cursor !== null;) {
    const page = (await call('GET', `${SCHEDULES}?limit=1&cursor=${encodeURIComponent(cursor)}`))
      .json as QueueSchedules;
    listed.push(...page.items.map(({ key, type }) => `${key} ${type}`));
    cursor = page.next;
  }

  assert.deepEqual([listed.length, new Set(listed).size], [6, 6]);
  assert.deepEqual(await typesIn(queue, `${SCHEDULES}?type=b`), ['b', 'b']);
  assert.deepEqual([await remove('&type=c'), await remove('&untyped=true')], [false, true]);
  assert.deepEqual(await typesIn(queue, `${SCHEDULES}?key=k`), ['a', 'b']);
  assert.match((await call('GET', `${SCHEDULES}/why?key=k`)).text, /several types have a schedule with this key/);
  assert.equal((await call('GET', `${SCHEDULES}/why?key=k&type=b`)).status, 200);
  assert.equal((await call('DELETE', `${SCHEDULES}?key=k&type=`)).status, 400);
  assert.deepEqual([await remove(''), await get(SCHEDULES, 'total')], [true, 3]);
});

test('each type of a key has its own missed times and failures', SLOW, async () => {
  const queue = await setup({ on_pause: null });
  const { post, get, cluster } = queue;
  await saveAll(queue);
  await post('/v1/jobs/mail/pause');
  await cluster.runFor(70_000);
  const backfill = async (query: string) =>
    at((await post(`${SCHEDULES}/backfill?from=2h&also=paused&key=k${query}`)).json, 'enqueued');

  assert.deepEqual(await typesIn(queue, `${SCHEDULES}/missed?from=2h&also=paused`), TYPES);
  assert.deepEqual([await backfill('&type=b'), await backfill(''), await backfill('')], [1, 2, 0]);
  await queue.settle();
  assert.equal(await get('/v1/queues/mail/failures', 'count'), 3);
});

test('a paused type holds its runs and says so, while other types run', SLOW, async () => {
  const queue = await setup({ on_pause: null });
  const { post, get, cluster } = queue;
  await post('/v1/jobs/mail/pause?type=a&reason=outage');

  const [held, ...others] = await queue.enqueue(...TYPES.map((type) => ({ type })));
  await post('/v1/jobs/mail/resume');
  await cluster.runFor(15 * 60_000);

  assert.deepEqual(queue.started().sort(), others.sort());
  assert.equal(await get(`/v1/runs/${held}`, 'why'), 'waits for the type a to be resumed (outage)');
  const fields = ['paused', 'paused_types.0.type', 'paused_types.0.pause.reason', 'waiting', 'demand'];
  const { json } = await queue.call('GET', '/v1/queues/mail');
  assert.deepEqual(
    fields.map((field) => at(json, field)),
    [null, 'a', 'outage', 1, 0],
  );
  assert.match((await queue.call('GET', '/v1/attention')).text, /type a paused, with 1 run held/);
  await post('/v1/jobs/mail/resume?type=a');
  await queue.settle();
  assert.equal(queue.started().at(-1), held);
});

test('a paused type hides neither the demand nor the missing worker of other types', SLOW, async () => {
  const queue = await setup({ executor: 'worker' });
  await queue.post('/v1/jobs/mail/pause?type=a');

  await queue.enqueue({ type: 'a' }, { type: 'b' }, { type: 'b' });

  const { json } = await queue.call('GET', '/v1/queues/mail');
  assert.deepEqual([at(json, 'demand'), at(json, 'blocked_by')], [2, 'executor']);
});

test('a purge of one type counts and cancels only its runs', SLOW, async () => {
  const queue = await setup({ executor: 'worker' });
  await queue.enqueue(...makeRuns(600, (index) => ({ type: TYPES[index % 3], ...(index % 2 && { delay: '1h' }) })));

  const preview = await queue.post('/v1/queues/mail/purge?type=a&preview=true');
  const purge = await queue.post('/v1/queues/mail/purge?type=a');
  await queue.settle();

  assert.deepEqual([at(preview.json, 'runs'), at(purge.json, 'runs'), at(purge.json, 'type')], [200, 200, 'a']);
  const count = (query: string) => queue.get(`/v1/runs/count?job=mail&phase=active${query}`, 'count');
  assert.deepEqual([await count('&type=a'), await count('')], [0, 400]);
  assert.equal(await queue.get('/v1/queues/mail/purge', 'runs'), 200);
});
