/** A run gets its type from whatever enqueues it, and every copy of the run keeps it. */

import assert from 'node:assert/strict';
import type { KeptFailures } from '../../../src/api/failures/schemas.ts';
import type { ListedRun } from '../../../src/api/runs/schemas.ts';
import { ON_SAME_KEY } from '../../../src/jobs/runs/enqueue-options.ts';
import { GROUPS_MAX, groupIdOf, OTHER_ERRORS } from '../../../src/scheduler/state/failures/error-groups.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { makeRuns, setup } from '../repairs/failing-queue.ts';

type Queue = Awaited<ReturnType<typeof setup>>;

const SLOW = { slow: true } as const;
const TYPED = { type: 'mail:digest' };
const RUN_URL = '/v1/jobs/mail/run?wait=false';
const SCHEDULES_URL = '/v1/queues/mail/schedules';

async function typesOfRuns({ get }: Queue): Promise<readonly (string | undefined)[]> {
  return ((await get('/v1/runs/find?job=mail', 'items')) as ListedRun[]).map(({ type }) => type);
}

async function failuresOf({ call }: Queue, query = ''): Promise<KeptFailures> {
  return (await call('GET', `/v1/queues/mail/failures${query}`)).json as KeptFailures;
}

const SOURCES: Readonly<Record<string, (queue: Queue) => Promise<unknown>>> = {
  'a single request': ({ post }) => post(RUN_URL, TYPED),
  'a batch': ({ enqueue }) => enqueue(TYPED),
  'a list without a batch': ({ post }) => post('/v1/queues/mail/runs', { runs: [TYPED] }),
  'a follow-up': ({ post }) => post('/v1/jobs/mail/runs', '{"runs":[],"then":{"job":"mail","type":"mail:digest"}}'),
  'a queue schedule': ({ call }) =>
    call('PUT', SCHEDULES_URL, { schedules: [{ key: 'digest', schedule: '@every 8s', ...TYPED }] }),
  async "a queue schedule's backfill"({ call, post, cluster }) {
    await call('PUT', '/v1/queues/mail', { on_pause: null });
    await call('PUT', SCHEDULES_URL, { schedules: [{ key: 'digest', schedule: '@every 1m', ...TYPED }] });
    await post('/v1/jobs/mail/pause');
    await cluster.runFor(70_000);
    await post('/v1/jobs/mail/unpause');
    const reply = await post(`${SCHEDULES_URL}/backfill?from=2h&also=paused`);
    assert.equal(at(reply.json, 'enqueued'), 1, reply.text);
  },
};

for (const [name, create] of Object.entries(SOURCES))
  test(`${name} gives its run a type`, SLOW, async () => {
    const queue = await setup();

    await create(queue);
    await queue.settle();

    assert.deepEqual(await typesOfRuns(queue), [TYPED.type]);
  });

for (const url of [
  '/v1/queues/mail/failures/retry?all=true',
  '/v1/runs/retry?job=mail',
  '/v1/runs/again?job=mail',
  '/v1/runs/RUN/retry',
])
  test(`a failed run with nothing but a type is kept, and ${url} retries it with that type`, SLOW, async () => {
    const queue = await setup();
    const id = String(at((await queue.post(RUN_URL, TYPED)).json, 'run.id'));
    await queue.settle();
    assert.equal((await failuresOf(queue)).count, 1);

    await queue.post(url.replace('RUN', id));

    assert.deepEqual(await typesOfRuns(queue), [TYPED.type, TYPED.type]);
  });

for (const [retries, types] of [
  [0, [TYPED.type, TYPED.type]],
  [1, [TYPED.type]],
] as const)
  test(`another payload for a run with ${retries} retries left keeps its type`, SLOW, async () => {
    const queue = await setup();
    const [id] = await queue.enqueue({ ...TYPED, retries, payload: 'old' });

    const reply = await queue.post(`/v1/runs/${id}/retry`, { payload: 'new' });

    assert.deepEqual(await typesOfRuns(queue), types, reply.text);
    assert.equal(await queue.get(`/v1/runs/${at(reply.json, 'id')}`, 'payload'), 'new');
  });

test('undoing a purge brings the runs back with their types', SLOW, async () => {
  const queue = await setup();
  await queue.enqueue({ ...TYPED, delay: '1h' });
  await queue.post('/v1/queues/mail/purge');
  await queue.settle();

  await queue.post('/v1/runs/retry?job=mail&phase=cancelled&as_scheduled=true');

  assert.deepEqual(await typesOfRuns(queue), [TYPED.type, TYPED.type]);
});

test('a run of one type for a scheduled time does not repair the failure of another type', SLOW, async () => {
  const queue = await setup({ schedule: '0 0 9 * * *' });
  const backfill = async (type: string) => {
    const reply = await queue.post(RUN_URL, { scheduled_at: '2025-06-02T00:00:00Z', type });
    await queue.settle();
    return at(reply.json, 'run.id');
  };
  const failed = await backfill('digest');

  queue.cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  await backfill('invoice');

  assert.equal(await queue.get(`/v1/runs/${failed}`, 'repair.state'), 'owed');
});

for (const mode of ON_SAME_KEY)
  test(`on_same_key ${mode} affects only the run of the same type`, SLOW, async () => {
    const { post, get } = await setup();
    const enqueue = (type: string | undefined, payload: string) =>
      post(RUN_URL, { key: 'k', delay: '1h', on_same_key: mode, type, payload });
    for (const type of ['a', undefined, 'b']) await enqueue(type, 'old');

    await enqueue('a', 'new');

    const runs = (await get('/v1/runs/find?phase=delayed', 'items')) as ListedRun[];
    assert.deepEqual(runs.map((run) => `${run.type} ${run.payload_preview}`).sort(), [
      mode === 'keep' ? 'a "old"' : 'a "new"',
      'b "old"',
      'undefined "old"',
    ]);
  });

test(
  'the same error makes a failure group for each type, and the group without a type keeps its ID',
  SLOW,
  async () => {
    const queue = await setup();

    await queue.enqueue({ type: 'a' }, { type: 'a' }, { type: 'b' }, {});
    await queue.enqueue({ type: 'a', retries: 1 });

    const { groups, items } = await failuresOf(queue);
    const byType = new Map(groups.map((group) => [group.type, group]));
    assert.deepEqual(
      ['a', 'b', undefined].map((type) => byType.get(type)?.count),
      [2, 1, 1],
    );
    assert.equal(byType.get(undefined)?.id, groupIdOf(groups[0]?.error ?? ''));
    for (const { type, group } of items) assert.equal(group, byType.get(type)?.id);
    const retrying = await queue.get('/v1/queues/mail/retrying?type=a', 'groups.0');
    assert.deepEqual([at(retrying, 'id'), at(retrying, 'type')], [byType.get('a')?.id, 'a']);
    assert.equal(await queue.get('/v1/queues/mail/retrying?type=b', 'count'), 0);
  },
);

test('with more types than groups, the others share one group, and are still selected by type', SLOW, async () => {
  const queue = await setup();
  await queue.enqueue(...makeRuns(GROUPS_MAX + 20, (index) => ({ type: `type-${index}` })));
  const { groups, items } = await failuresOf(queue, '?limit=1000');
  const other = groups.find(({ error }) => error === OTHER_ERRORS);
  const type = items.find(({ group }) => group === other?.id)?.type;

  const reply = await queue.post(`/v1/queues/mail/failures/discard?type=${type}`);

  assert.deepEqual([groups.length, other?.count, other?.type], [GROUPS_MAX + 1, 20, undefined]);
  assert.deepEqual([at(reply.json, 'discarded'), (await failuresOf(queue, `?type=${type}`)).count], [1, 0]);
});

test('a list of types is refused, instead of being read as its first item', SLOW, async () => {
  const queue = await setup();
  const type = ['a', 'b'];

  const replies = [
    await queue.post(RUN_URL, { type }),
    await queue.post('/v1/jobs/mail/runs', { runs: [{ type }] }),
    await queue.call('PUT', SCHEDULES_URL, { schedules: [{ key: 'digest', schedule: '@every 8s', type }] }),
  ];

  for (const { text } of replies) assert.match(text, /type.*is a list/);
  assert.deepEqual(await typesOfRuns(queue), []);
});
