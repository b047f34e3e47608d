/**
 * A worker is hosted by one server, to which the other servers forward its requests. In the protocol, `place` is
 * "server.incarnation", `boot` is the incarnation number, `via` is the hosting server, and `question` is a request ID.
 */
import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import type { WorkerCall, WorkerRelayMessage } from '../../../src/api/workers/worker-call.ts';
import type { StartedAttempt } from '../../../src/api/workers/worker-orders.ts';
import { WorkerRegistry, type WorkerRegistryOptions, workerNodeId } from '../../../src/api/workers/worker-registry.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { decodeFrame } from '../../../src/cluster/transport/json-frame.ts';
import type { ForWorker, FromNode } from '../../../src/executors/protocol.ts';
import { unpackFinish } from '../../../src/jobs/packed-finish.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { test } from '../../helpers/slow.ts';

test('a server rejects workers beyond its limit', { slow: true }, async () => {
  const findStarted = () => new Promise<never>(() => {});
  const registry = new WorkerRegistry({
    server: 's1',
    clock: new VirtualClock(),
    log: silentLog,
    transport: null,
    begun: findStarted,
    rowOf: () => undefined,
  } as unknown as WorkerRegistryOptions);
  const call = { name: 'w', jobs: ['a'], slots: 1, tags: {}, place: null, runs: [], waitMs: 0, isLeaving: false };
  const poll = (worker: number): Promise<unknown> =>
    registry.call({ ...call, worker: String(worker) } satisfies WorkerCall);
  for (let worker = 0; worker < 20_000; worker += 1) void poll(worker);

  await assert.rejects(poll(20_000), { code: 'overloaded' });
});

/** A server whose worker is hosted by another server. Records the messages that it sends. */
async function forwardingServer(rowOf: WorkerRegistryOptions['rowOf'] = () => undefined) {
  const clock = new VirtualClock();
  const sent: { readonly to: string; readonly message: WorkerRelayMessage }[] = [];
  const takenOver: string[] = [];
  const transport = {
    send: (to: string, _channel: string, frame: Uint8Array) =>
      void sent.push({ to, message: decodeFrame(frame) as WorkerRelayMessage }),
  };
  const findStarted = (node: string) => {
    takenOver.push(node);
    return new Promise<never>(() => {});
  };
  const registry = new WorkerRegistry({
    server: 's2',
    clock,
    log: silentLog,
    transport,
    begun: findStarted,
    rowOf,
  } as unknown as WorkerRegistryOptions);
  const call = { worker: 'w', name: 'w', jobs: ['a'], slots: 1, tags: {}, runs: [], waitMs: 10_000, isLeaving: false };
  void registry.call({ ...call, place: 's1.5' });
  await turn();
  return { clock, sent, takenOver, registry, call };
}

test("if a worker's server dies during a request, another server takes the worker over as soon as the response is overdue", async () => {
  const { clock, takenOver, registry } = await forwardingServer();

  registry.onRelay({ type: 'worker-heard', question: 1, heldMs: 1_500 });
  clock.advance(4_000);
  await turn();

  assert.equal(takenOver.length, 1);
});

test("a worker request that refers to a previous server is forwarded to the worker's current server", async () => {
  const { sent } = await forwardingServer(() => ({ via: 's3', boot: 9 }));

  assert.deepEqual(
    sent.map(({ to, message }) => [to, message.type === 'worker-call' && message.boot]),
    [['s3', 9]],
  );
});

test('a server that does not host the worker returns null to the forwarding server', async () => {
  const { sent, registry, call } = await forwardingServer();

  registry.onRelay({ type: 'worker-call', server: 's3', question: 7, boot: 5, call: { ...call, place: 's2.5' } });
  await turn();

  assert.deepEqual(sent.at(-1), { to: 's3', message: { type: 'worker-answer', question: 7, answer: null } });
});

test("a forwarding server notifies the worker's hosting server when it cannot deliver a response to the worker", async () => {
  const { sent, registry, call } = await forwardingServer();
  const abandoned = { ...call, id: 'r1', place: 's1.5' };

  registry.abandon(abandoned);

  const message = { type: 'worker-call', server: 's2', question: 0, boot: 5, call: { ...abandoned, waitMs: 0 } };
  assert.deepEqual(sent.at(-1), { to: 's1', message: { ...message, isAbandoned: true } });
});

const POLL_REQUEST = {
  worker: 'w',
  name: 'w',
  jobs: ['a'],
  slots: 1,
  tags: {},
  place: null,
  runs: [],
  waitMs: 0,
  isLeaving: false,
};

/** One of three servers that take workers over. It sees `rows.newest` after querying the leader. */
function takeoverServer(server: string, startedAttempts: readonly StartedAttempt[] = []) {
  const rows: Partial<Record<'here' | 'newest', { via: string; boot: number } | undefined>> = {};
  const forwardedTo: string[] = [];
  const outcomes: string[] = [];
  const fatalErrors: unknown[] = [];
  const clock = new VirtualClock();
  const registry = new WorkerRegistry({
    ...{ server, clock, downMs: 8_000, leaseMs: 5_000, log: silentLog, turns: { schedule: queueMicrotask } },
    servers: () => ['s3', 's1', 's2'],
    transport: { send: (to: string) => void forwardedTo.push(to) },
    toLeader(_leader: string, message: FromNode) {
      if (message.type === 'packed-finish')
        outcomes.push(...message.finishes.map(unpackFinish).map(({ execution, outcome }) => `${execution} ${outcome}`));
    },
    begun(_node: string, executions: readonly string[]) {
      rows.here = rows.newest;
      return Promise.resolve(startedAttempts.filter(({ execution }) => executions.includes(execution)));
    },
    rowOf: () => rows.here,
    onStopProcess: (error: unknown) => void fatalErrors.push(error),
  } as unknown as WorkerRegistryOptions);
  /** Simulates the leader opening session 9 for the worker, and requesting the status of `execution`. */
  const reconcile = (execution: string, place: string) => {
    const sendToWorker = (message: ForWorker['message']) =>
      registry.receive({ type: 'for-worker', worker: workerNodeId('w'), message });
    registry.receive({ type: 'beacon', leader: 's1', term: 1 });
    sendToWorker({
      type: 'welcome',
      leader: 's1',
      boot: incarnationOf(place),
      session: 9,
      echoMs: clock.monotonic(),
      nowMs: clock.now(),
      keptMs: 5_000,
    });
    sendToWorker({ type: 'reconcile', executions: [{ execution, session: 5 }] });
    return turn();
  };
  /** Registers the worker, and assigns the attempt `y` to it. */
  const assign = async () => {
    const { place } = await registry.call(POLL_REQUEST);
    await reconcile('x', place);
    const fields = { execution: 'y', run: 'r', job: 'a', attempt: 1, fence: 1, scheduledAtMs: null };
    const item = { ...fields, executor: 'worker', config: {}, session: 9, graceMs: 10_000, startByMs: Infinity };
    registry.receive({
      type: 'for-worker',
      worker: workerNodeId('w'),
      message: { type: 'execute', leader: 's1', items: [item] },
    });
    await turn();
    return { ...POLL_REQUEST, place };
  };
  return { registry, rows, forwardedTo, outcomes, fatalErrors, clock, reconcile, assign };
}

const STARTED_ATTEMPT = {
  execution: 'x',
  job: 'a',
  run: 'r',
  graceMs: 1_000,
  outputBytesMax: 1_000,
  startedAtMs: 0,
  timeoutMs: null,
};
const incarnationOf = (place: string) => Number(place.split('.')[1]);

test('servers that take a worker over in the same millisecond assign different incarnation numbers', async () => {
  const responses = await Promise.all(
    ['s1', 's2', 's3'].map((server) => takeoverServer(server).registry.call(POLL_REQUEST)),
  );

  assert.equal(new Set(responses.map(({ place }) => incarnationOf(place))).size, 3);
});

test('if two servers take over a worker with the same incarnation number, requests go to the server that opened the session', async () => {
  const { registry, rows, forwardedTo } = takeoverServer('s2');
  const { place } = await registry.call(POLL_REQUEST);
  rows.here = { via: 's1', boot: incarnationOf(place) };

  void registry.call({ ...POLL_REQUEST, place });
  await turn();

  assert.deepEqual(forwardedTo, ['s1']);
});

test('a lagging server forwards the result of an attempt that it does not know, without acknowledging it', async () => {
  const { registry, rows, forwardedTo } = takeoverServer('s2');
  const { place } = await registry.call(POLL_REQUEST);
  rows.newest = { via: 's3', boot: incarnationOf(place) + 1 };
  const runs = [{ execution: 'x', output: '', progress: null, end: { result: '1', error: null } }];

  const response = await Promise.race([registry.call({ ...POLL_REQUEST, place, runs }), turn()]);

  assert.deepEqual([response, forwardedTo], [undefined, ['s3']]);
});

test("an attempt that the previous server acknowledged during a worker's failover frees its slot on the new server", async () => {
  const { registry } = takeoverServer('s2', [STARTED_ATTEMPT]);
  const withAttempt = { ...POLL_REQUEST, runs: [{ execution: 'x', output: '', progress: null, end: null }] };
  const { place } = await registry.call(withAttempt);

  await registry.call(POLL_REQUEST);
  const afterOlderCall = await registry.call({ ...withAttempt, place });
  await registry.call({ ...POLL_REQUEST, place });
  const afterNewerCall = await registry.call({ ...withAttempt, place });

  assert.deepEqual([afterOlderCall.stop, afterNewerCall.stop], [[], ['x']]);
});

test('a long poll returns immediately if the worker has an attempt to stop', async () => {
  const { registry } = takeoverServer('s2');
  const { place } = await registry.call(POLL_REQUEST);
  const runs = [{ execution: 'x', output: '', progress: null, end: null }];

  const response = await Promise.race([registry.call({ ...POLL_REQUEST, place, runs, waitMs: 10_000 }), turn()]);

  assert.deepEqual(response?.stop, ['x']);
});

test("after a worker fails over, an attempt that it never started is released once the previous server's responses have expired", async () => {
  const { registry, outcomes, clock, reconcile } = takeoverServer('s2', [STARTED_ATTEMPT]);
  const { place } = await registry.call(POLL_REQUEST);
  await reconcile('x', place);
  clock.advance(9_999);
  assert.equal((await registry.call({ ...POLL_REQUEST, place })).place, place);
  clock.advance(1);

  // This request may have been sent before the worker started the attempt.
  const { place: confirmedPlace } = await registry.call({ ...POLL_REQUEST, place });
  await reconcile('x', place);
  assert.deepEqual(outcomes, []);
  await registry.call({ ...POLL_REQUEST, place: confirmedPlace });
  await reconcile('x', place);

  assert.deepEqual(outcomes, ['x refused']);
});

test('after a worker fails over, the new server accepts the result of an attempt that the previous server assigned', async () => {
  const { registry, outcomes, reconcile } = takeoverServer('s2', [STARTED_ATTEMPT]);
  const first = await registry.call(POLL_REQUEST);
  await reconcile('x', first.place);
  const runs = [{ execution: 'x', output: '', progress: null, end: { result: '1', error: null } }];

  const { place, done } = await registry.call({ ...POLL_REQUEST, place: first.place, runs });
  await reconcile('x', place);

  assert.deepEqual([done, new Set(outcomes)], [[], new Set(['x succeeded'])]);
});

test('an attempt is recorded as refused if the only response that assigned it to the worker was never sent, as when a token is revoked', async () => {
  const { registry, outcomes, assign } = takeoverServer('s2');
  const call = { ...(await assign()), id: 'r1' };
  const { start } = await registry.call(call);

  registry.onRelay({ type: 'worker-call', server: 's3', question: 0, boot: 0, call, isAbandoned: true });
  await turn();

  assert.deepEqual([start.length, outcomes], [1, ['y refused']]);
});

test('an attempt in an unsent response stays assigned if another response has delivered it to the worker', async () => {
  const { registry, outcomes, assign } = takeoverServer('s2');
  const call = await assign();
  await registry.call({ ...call, id: 'r1' });
  await registry.call({ ...call, id: 'r2' });

  registry.abandon({ ...call, id: 'r2' });
  const { start } = await registry.call({ ...call, id: 'r3', isLeaving: true });
  await turn();

  assert.deepEqual([start.length, outcomes], [1, []]);
});

test('a worker that is shutting down is not given new attempts', async () => {
  const { registry, outcomes, assign } = takeoverServer('s2');

  const { start } = await registry.call({ ...(await assign()), isLeaving: true });
  await turn();

  assert.deepEqual([start, outcomes], [[], ['y refused']]);
});

test('a server whose disk fails while it hosts a worker stops with that error', async () => {
  const { registry, rows, fatalErrors, clock } = takeoverServer('s2');
  await registry.call(POLL_REQUEST);
  const failure = new Error('no space left on device');
  Object.defineProperty(rows, 'here', { get: () => assert.fail(failure) });

  clock.advance(1_000);

  assert.deepEqual(fatalErrors, [failure]);
});

test('a server that stops while taking over a worker lets the other servers take the worker over', async () => {
  const { registry } = takeoverServer('s2');
  const pending = registry.call(POLL_REQUEST);

  registry.close();

  await assert.rejects(pending, /this server is shutting down/);
});
