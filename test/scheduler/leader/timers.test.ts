/** The leader starts delayed runs on time, while keeping few of them in memory. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../machine.ts';
import { leadingServer, put, type Server } from '../server.ts';

function setup(slots?: number): Server {
  const server = leadingServer(slots);
  put(server, { name: 'remind' });
  return server;
}

function enqueueDelayed(server: Server, delayMs: number): string {
  const [response] = server.submit({ type: 'run-job', name: 'remind', terms: { delayMs } });
  assert.ok(response?.type === 'done' && response.result.type === 'run', JSON.stringify(response));
  return response.result.run.id;
}

/** How late a timer may fire. */
const TOLERANCE_MS = 60;

const stateOf = (server: Server, run: string) => server.machine.run(run)?.state;

test('a delayed run starts on time, even after a failover', () => {
  const server = setup();
  const [soon, late] = [enqueueDelayed(server, 3 * SECOND_MS), enqueueDelayed(server, 20 * MINUTE_MS)];
  server.advance(3 * SECOND_MS - 1, ['n1']);
  const beforeDue = stateOf(server, soon);
  server.advance(1 + TOLERANCE_MS, ['n1']);
  const whenDue = stateOf(server, soon);
  server.lead();
  server.advance(20 * MINUTE_MS - 3 * SECOND_MS - TOLERANCE_MS - 1, ['n1']);
  const before = stateOf(server, late);

  server.advance(1 + TOLERANCE_MS, ['n1']);

  assert.deepEqual([beforeDue, whenDue], ['delayed', 'running']);
  assert.deepEqual([before, stateOf(server, late)], ['delayed', 'running']);
});

test('a rate limit caps the starts per period, and the remaining runs start later', () => {
  const server = setup();
  server.submit({ type: 'set-limit', name: 'mails', units: 1_000, rate: { count: 3, perMs: 10 * SECOND_MS } });
  const uid = put(server, { name: 'mail', limits: { mails: 1 } });
  for (let runs = 0; runs < 7; runs += 1) server.submit({ type: 'run-job', name: 'mail' });
  const running = () => server.machine.openRuns(uid).filter(({ state }) => state === 'running').length;

  const counts = [0, 9, 2, 11, 11].map((seconds) => {
    server.advance(seconds * SECOND_MS, ['n1']);
    return running();
  });

  assert.deepEqual(counts, [3, 3, 6, 7, 7]);
});

test('a run that needs several rate limit units is not starved by later runs that need one', () => {
  const server = setup(100);
  server.submit({ type: 'set-limit', name: 'mails', units: 1_000, rate: { count: 4, perMs: 10 * SECOND_MS } });
  const largeJob = put(server, { name: 'many', limits: { mails: 3 } });
  put(server, { name: 'mail', limits: { mails: 1 } });
  const submit = (name: string) => void server.submit({ type: 'run-job', name });

  for (let second = 0; second < 60; second += 1) {
    submit(second === 10 ? 'many' : 'mail');
    server.advance(SECOND_MS, ['n1']);
  }

  assert.equal(server.machine.openRuns(largeJob)[0]?.state, 'running');
});

test('a rate-limited retry starts even while other runs are waiting for the concurrency units that its run holds', () => {
  const server = setup();
  server.submit({ type: 'set-limit', name: 'mails', units: 2, rate: { count: 3, perMs: 10 * SECOND_MS } });
  const uid = put(server, { name: 'mail', limits: { mails: 2 }, retries: 1 });
  for (let runs = 0; runs < 3; runs += 1) server.submit({ type: 'run-job', name: 'mail' });
  server.advance(SECOND_MS, ['n1']);
  const first = server.machine.openRuns(uid).find(({ state }) => state === 'running')?.id ?? '';

  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${first}-0-1`, 'failed')] });
  server.advance(MINUTE_MS, ['n1']);

  assert.equal(server.machine.execution(first, 0, 2)?.state, 'assigned');
});

test('each attempt of a multi-node run counts towards the rate limit', () => {
  const server = setup();
  for (const node of ['n2', 'n3']) server.hello(node);
  const nodes = ['n1', 'n2', 'n3'];
  server.advance(2 * SECOND_MS, nodes);
  server.submit({ type: 'set-limit', name: 'mails', units: 1_000, rate: { count: 4, perMs: 10 * SECOND_MS } });
  const uid = put(server, { name: 'mail', limits: { mails: 1 }, targets: 3 });
  for (let runs = 0; runs < 3; runs += 1) server.submit({ type: 'run-job', name: 'mail' });
  const running = () => server.machine.openRuns(uid).filter(({ state }) => state === 'running').length;

  const counts = [0, 9, 2, 11].map((seconds) => {
    server.advance(seconds * SECOND_MS, nodes);
    return running();
  });

  assert.deepEqual(counts, [1, 1, 2, 3]);
});

test('a delayed run starts even if Raft rejects the first log entry that releases it', () => {
  const server = setup();
  const run = enqueueDelayed(server, 3 * SECOND_MS);
  server.refuse = ({ type }) =>
    type === 'end-delays' && server.commands('end-delays').length === 1 ? 'overloaded' : null;

  server.advance(10 * SECOND_MS, ['n1']);

  assert.deepEqual([stateOf(server, run), server.commands('end-delays').length], ['running', 2]);
});

test("one job's 10,000 due timers do not delay another job's timer", { slow: true }, () => {
  const server = setup();
  const flood = put(server, { name: 'flood', executor: 'worker', executorConfig: null });
  const runs = Array(200).fill({ terms: { delayMs: SECOND_MS } });
  for (let part = 0; part < 50; part += 1) server.submit({ type: 'run-jobs', name: 'flood', runs, isLast: true });
  const run = enqueueDelayed(server, 2 * SECOND_MS);
  server.isHolding = true;
  server.advance(3 * SECOND_MS, ['n1']);

  for (let entries = 0; entries < 2; entries += 1) {
    server.releaseSome(server.held.length);
    server.advance(TOLERANCE_MS, ['n1']);
  }

  assert.equal(stateOf(server, run), 'pending');
  assert.equal(server.machine.status(flood).delayedRuns, 9_601);
});

test('a retry starts after its backoff even while backpressure holds delayed runs, since waiting runs may need its concurrency units', () => {
  const server = setup();
  server.submit({ type: 'set-limit', name: 'db', units: 1 });
  put(server, { name: 'remind', limits: { db: 1 }, retries: 1, targets: 1 });
  const runs = [0, 0, 500].map((delayMs) => enqueueDelayed(server, delayMs));
  const phases = () => runs.map((run) => server.machine.run(run)?.phase);
  server.submit({ type: 'set-settings', settings: { pendingRunsMax: 1 } });

  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${runs[0]}-0-1`, 'failed')] });
  server.advance(10 * SECOND_MS, ['n1']);
  assert.deepEqual(phases(), ['running', 'waiting', 'delayed']);
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${runs[0]}-0-2`, 'succeeded')] });
  server.advance(2 * SECOND_MS, ['n1']);

  assert.deepEqual(phases(), ['succeeded', 'running', 'waiting']);
});

test('every child of an ended run gets an outcome while backpressure holds delayed runs', () => {
  const server = setup();
  const child = (number: number) =>
    put(server, { name: `child${number}`, parentJob: 'remind', tags: { role: 'absent' } });
  const children = Array.from({ length: 100 }, (_, number) => child(number));
  const run = enqueueDelayed(server, 0);
  server.submit({ type: 'set-settings', settings: { pendingRunsMax: 1 } });

  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
  server.advance(2 * SECOND_MS, ['n1']);

  assert.deepEqual(
    children.filter((uid) => server.machine.fires(uid).length !== 1),
    [],
  );
});

test('delayed runs with the same concurrency key start in due order, even if the earlier run is committed while the later is being released', () => {
  const server = setup();
  const enqueue = (delayMs: number) =>
    server.submit({ type: 'run-job', name: 'remind', terms: { delayMs, concurrencyKey: 'k' } });
  const later = enqueue(500);
  server.advance(10, ['n1']);

  server.isHolding = true;
  const earlier = enqueue(100);
  server.advance(600, ['n1']);
  server.release();
  server.advance(SECOND_MS, ['n1']);

  const phases = [earlier, later].map(
    ([response]) =>
      response?.type === 'done' && response.result.type === 'run' && server.machine.run(response.result.run.id)?.phase,
  );
  assert.deepEqual(phases, ['running', 'waiting']);
});
