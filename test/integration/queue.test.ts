/** Enqueuing runs over HTTP, with the client library and the CLI. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { CodedError, type Connection, connect } from '../../src/client/connect.ts';
import { type DevNode, metricOf, carillon as runCli, startDevNode } from '../helpers/dev-node.ts';

let node: DevNode;
let carillon: Connection;

before(async () => {
  node = await startDevNode({});
  carillon = await connect(node.url);
  await carillon.put({ name: 'remind', schedule: '@manually', targets: 1, command: 'cat' });
});

async function delayedRunIds(): Promise<readonly string[]> {
  const found: string[] = [];
  for await (const { id } of carillon.each('run-list', { query: { state: 'delayed', limit: 1 } })) found.push(id);
  return found;
}

test('delayed runs are listed by start time, start on time, and can be cancelled', async () => {
  const late = await carillon.start('remind', { payload: 'c', delay: '400d' });
  const soon = await carillon.start('remind', { payload: 'a', delay: '1s' });
  const next = await carillon.start('remind', { payload: 'b', at: '2099-01-31T09:30:00Z', delay: '' });
  const listed = await delayedRunIds();

  const { state, executions, begins_at: beginsAt = '' } = await carillon.wait(soon);
  for (const id of [late, next]) await carillon.call('run-stop', { id });

  assert.deepEqual(listed.slice(-2), [late, next]);
  assert.deepEqual([state, executions[0]?.output], ['succeeded', 'a']);
  assert.ok(Date.parse(executions[0]?.started_at ?? '') >= Date.parse(beginsAt));
  assert.deepEqual(await delayedRunIds(), []);
});

test("a request with the key of a delayed run and `on_same_key: update` replaces that run's payload", async () => {
  const first = await carillon.start('remind', { payload: 'first', delay: '5s', key: 'seven' });
  const { run, repeated } = await carillon.call('run', {
    name: 'remind',
    body: { payload: 'second', delay: '5s', key: 'seven', on_same_key: 'update' },
    query: { wait: false },
  });

  const { executions, key } = await carillon.wait(first);

  assert.deepEqual([run.id, repeated], [first, true]);
  assert.deepEqual([executions[0]?.output, key], ['second', 'seven']);
});

test('each run of a bulk request has its own outcome, and the batch finishes with the last run', async () => {
  const runs = [...Array(250).keys()].map((number) => ({ payload: { number }, concurrency_key: String(number % 100) }));
  const invalidInput = { at: 'never' };

  const created = await carillon.call('run-many', { name: 'remind', body: { runs: [invalidInput, ...runs] } });
  let batch = await carillon.call('batch', { id: created.batch });
  while (batch.ended_at === null) batch = await carillon.call('batch', { id: created.batch, query: { wait: '20s' } });

  assert.deepEqual([created.runs[0]?.id, created.runs.length], [undefined, 251]);
  assert.deepEqual([batch.runs, batch.succeeded], [250, 250]);
  const last = await carillon.wait(created.runs.at(-1)?.id ?? '');
  assert.equal(last.executions[0]?.output, '{"number":249}');
  // The batch's expiry timer must not be listed as a delayed run.
  assert.deepEqual(await delayedRunIds(), []);
});

test('failed runs that match a filter are each retried once, with their payloads', async () => {
  await carillon.put({ name: 'picky', schedule: '@manually', targets: 1, command: 'cat; exit 3' });
  const failed = [await carillon.run('picky', { payload: 'a' }), await carillon.run('picky', { payload: 'b' })];
  await carillon.put({ name: 'picky', schedule: '@manually', targets: 1, command: 'cat' });

  const query = { job: 'picky' };
  const { items: runs } = await carillon.call('run-again', { query });
  const again = await carillon.call('run-again', { query });
  const finishedRuns = await Promise.all(runs.map(({ id = '' }) => carillon.wait(id)));

  assert.deepEqual(
    runs.map(({ of }) => of),
    failed.map(({ id }) => id).reverse(),
  );
  assert.deepEqual(
    finishedRuns.map(({ state, executions }) => [state, executions[0]?.output]),
    [
      ['succeeded', 'b'],
      ['succeeded', 'a'],
    ],
  );
  assert.deepEqual(
    again.items.map(({ id, repeated }) => [id, repeated]),
    runs.map(({ id }) => [id, true]),
  );
});

test('a retried run keeps the scheduled time of the failed run', async () => {
  const name = 'dated';
  await carillon.put({ name, schedule: '@manually', targets: 1, command: 'exit 1' });
  await carillon.run(name, { scheduled_at: '2026-01-05T03:00:00Z' });
  await carillon.put({ name, schedule: '@manually', targets: 1, command: 'echo $CARILLON_SCHEDULED_AT' });

  const { items } = await carillon.call('run-again', { query: { job: name } });
  const repeat = await carillon.call('run-again', { query: { job: name } });
  const { executions } = await carillon.wait(items[0]?.id ?? '');

  assert.equal(executions[0]?.output, '2026-01-05T03:00:00.000Z\n');
  assert.deepEqual([repeat.items.length, repeat.items[0]?.id, repeat.items[0]?.repeated], [1, items[0]?.id, true]);
});

test("a past time, conflicting times and key_for without a key are rejected with the field's name", async () => {
  const invalidInput = [
    { at: '2020-01-01T00:00:00Z' },
    { at: '2099-01-01T00:00:00Z', delay: '5s' },
    { key_for: '1h' },
    { delay: '5s', scheduled_at: '2020-01-01T00:00:00Z' },
  ];

  const messages = await Promise.all(
    invalidInput.map((body) =>
      carillon.start('remind', body).then(
        () => 'was taken',
        (error: unknown) => (error instanceof CodedError ? error.message : String(error)),
      ),
    ),
  );

  assert.deepEqual(
    messages.map((message) => /^(\w+)/.exec(message)?.[1] ?? message),
    ['at', 'delay', 'key_for', 'scheduled_at'],
  );
});

test('a queue is created, filled, counted and drained through the client library and the CLI', async () => {
  const cli = async (...args: string[]) => (await runCli(args, { CARILLON_URL: node.url })).out;
  const created = await cli('queue', 'create', 'mail', '--retries', '2');
  const mail = await carillon.queue('mail');
  await mail.pause();
  const first = await mail.enqueue({ to: 'ann' });
  const ids = await mail.enqueueMany([{ payload: { to: 'bob' } }, { payload: 'later', delay: '1h' }]);

  const pausedCounts = await mail.counts();
  const [list, shown, run] = await Promise.all([
    cli('queue', 'list'),
    cli('queue', 'show', 'mail'),
    cli('run', 'show', first),
  ]);
  const gauge = await metricOf(node, 'carillon_queue_runs{job_name="mail",state="waiting"}');
  const worker = mail.work((payload) => payload);
  await mail.resume();
  const { executions } = await carillon.wait(ids[0] ?? '');
  const after = await mail.counts();
  await worker.close();

  assert.equal(created, 'queue mail is created\n');
  assert.deepEqual([pausedCounts.waiting, pausedCounts.delayed, pausedCounts.blocked_by, gauge], [2, 1, 'paused', 2]);
  assert.match(list, /^mail +2 +1 +0 +0 +0 .* 0 +paused$/m);
  assert.match(shown, /^blocked by: +paused: waits until the pause/m);
  assert.match(run, /^payload \{"to":"ann"\}$/m);
  assert.deepEqual([executions[0]?.result, after.waiting, after.workers], [{ to: 'bob' }, 0, 1]);
});

test("the follow-up job of a large batch reads all of the batch's results, even with `keep_runs: 1`", async () => {
  const squares = await carillon.queue<number, number>('squares', { keep_runs: 1, keep_results_for: '0s' });
  const total = await carillon.queue('total');
  const workers = [
    squares.work((number) => number * number, { slots: 50 }),
    total.work(async (_payload, { batch }) => {
      let sum = 0;
      for await (const { result } of carillon.batchResults(batch?.id ?? '')) sum += result as number;
      return [batch?.succeeded, sum];
    }),
  ];
  const runs = Array.from({ length: 450 }, (_, payload) => ({ payload }));

  // biome-ignore lint/suspicious/noThenProperty: its value is not a function
  const { batch: id } = await carillon.startMany('squares', runs, { then: 'total' });
  let run: string | null | undefined = null;
  while (run === null) run = (await carillon.call('batch', { id, query: { wait: '20s' } })).follow_up?.run;

  assert.deepEqual(await total.result(run ?? ''), [450, runs.reduce((sum, { payload }) => sum + payload ** 2, 0)]);
  await Promise.all(workers.map((worker) => worker.close()));
});
