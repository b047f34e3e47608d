import assert from 'node:assert/strict';
import { test } from 'node:test';
import { problemsOf } from '../../src/api/problems/rule.ts';
import { addRange, changeFilter, pass, visibleRanges } from '../../src/jobs/runs/stream-ledger.ts';
import { contains, RANGE_ATTENTION_MS, RANGES_MAX } from '../../src/jobs/runs/stream-ranges.ts';
import { FalseFuture } from '../../src/scheduler/rewind/false-future.ts';
import { StreamFeed } from '../../src/streams/stream-feed.ts';
import { HeldAttempts } from '../api/held-attempts.ts';
import { newProgress } from '../helpers/stream-progress.ts';

const LOST = pass(newProgress(), { sequence: 9, storedMs: 1 }, { reason: 'unknown', state: 'open', recordedMs: 1 });

function message(sequence: number) {
  const content = { subject: 'orders.eu', headers: {}, body: Buffer.from(`${sequence}`) };
  return { sequence, storedMs: 1, ...content, acknowledge: () => {}, terminate: assert.ifError };
}

async function setUp() {
  const { fixture } = new HeldAttempts();
  const { cluster } = fixture;
  await cluster.start();
  await fixture.call('POST', '/v1/jobs', { name: 'bill', executor: 'worker', nats_stream: 'ORDERS' });
  const view = async () => (await cluster.settled(cluster.context.backend.jobs.get('bill')))?.job ?? assert.fail();
  const open = async () => new StreamFeed(cluster.context, await view(), new AbortController().signal);
  await cluster.settled((await open()).write(LOST));
  const ranges = async () =>
    visibleRanges((await view()).streamLedger).map(({ first, last, state }) => `${first}-${last} ${state}`);
  const post = (path: string) => fixture.call('POST', `/v1/jobs/bill/ranges/${path}`);
  return { fixture, cluster, open, ranges, post };
}

test("a former leader's reader can neither repeat a range's message nor overwrite the ledger", async () => {
  const { fixture, cluster, open, ranges, post } = await setUp();
  await post('run?range=3-5');
  const [former, current] = [await open(), await open()];

  await cluster.settled(current.runRequested([2, 3, 4].map(message)));

  await cluster.settled(assert.rejects(former.runRequested([message(3)]), /meanwhile/));
  await cluster.settled(assert.rejects(former.write(LOST), /meanwhile/));
  assert.deepEqual(await ranges(), ['1-2 open', '5-5 running', '6-9 open']);
  assert.match(JSON.stringify(await fixture.call('GET', '/v1/queues/bill')), /"waiting":2,/);
});

test('a missing or malformed range changes nothing, and `all` does not run dismissed messages', async () => {
  const { ranges, post } = await setUp();

  for (const query of ['', '?range=', '?rnage=1', '?range=5-2', '?range=1-'])
    await assert.rejects(post(`run${query}`), /problem:invalid/);
  assert.deepEqual(await ranges(), ['1-9 open']);
  await post('dismiss?range=1-4');
  await post('run?range=all');

  assert.deepEqual(await ranges(), ['1-4 dismissed', '5-9 running']);
});

test('beyond the bound, ranges merge into unknown ones that still contain every message', () => {
  const sequences = Array.from({ length: 3 * RANGES_MAX }, (_, index) => (index + 1) ** 2);

  const { ranges } = sequences.reduce(
    (ledger, first) => addRange(ledger, { first, last: first, storedMs: 1, reason: 'binary', recordedMs: 1 }),
    newProgress().ledger,
  );

  assert.equal(ranges.length, RANGES_MAX);
  assert.ok(sequences.every((sequence) => ranges.some((range) => contains(range, message(sequence)))));
  assert.ok(ranges.every(({ first, last, reason }) => reason === (first === last ? 'binary' : 'unknown')));
});

test('narrowing a filter shows no range, and widening it shows only what was left out', () => {
  const read = pass(newProgress(['orders.*']), { sequence: 5, storedMs: 1 });

  const narrowed = pass(changeFilter(read, ['orders.eu'], 1), { sequence: 8, storedMs: 1 });
  const widened = changeFilter(narrowed, ['orders.*'], 2);

  assert.deepEqual(visibleRanges(narrowed.ledger), []);
  assert.deepEqual(
    visibleRanges(widened.ledger).map(({ first, last, except }) => [first, last, except]),
    [[6, 8, ['orders.eu']]],
  );
});

test('a clock reset moves the time when a range was recorded, but not the times of NATS', () => {
  const { cursor, ledger } = new FalseFuture(0, 5).rewound(LOST);

  assert.deepEqual(cursor, LOST.cursor);
  assert.deepEqual(ledger.ranges, [{ ...LOST.ledger.ranges[0], recordedMs: 0 }]);
});

test('a range needs attention for a week', () => {
  const circumstances = { isDisabled: false, isPaused: false, blocker: () => null, growth: () => 0 };
  const problemsAt = (nowMs: number) => problemsOf({ ranges: LOST.ledger.ranges }, { ...circumstances, nowMs });

  assert.deepEqual(problemsAt(RANGE_ATTENTION_MS), [{ kind: 'missed-messages', count: 9, sinceMs: 1 }]);
  assert.deepEqual(problemsAt(RANGE_ATTENTION_MS + 1), []);
});
