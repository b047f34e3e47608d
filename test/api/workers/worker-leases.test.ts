/**
 * Worker leases, worker streams, and the hosting server's reports to the leader. In the protocol, `place` identifies
 * the worker's server, a `line` is one message on a stream, and a beacon is the leader's periodic announcement.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { StreamLine, StreamReply } from '../../../src/api/workers/stream-messages.ts';
import type { WorkerCall } from '../../../src/api/workers/worker-call.ts';
import { workerNodeId } from '../../../src/api/workers/worker-registry.ts';
import { packPayload } from '../../../src/jobs/runs/stored-payload.ts';
import { WORKER, WorkerServers } from './worker-servers.ts';

const POLL_REQUEST: WorkerCall = {
  worker: WORKER,
  name: 'w',
  jobs: ['resize'],
  slots: 4,
  tags: {},
  place: null,
  runs: [],
  waitMs: 0,
  isLeaving: false,
};
const running = (execution: string, output = '') => ({ execution, output, progress: null, end: null });
const ended = (execution: string, output = '') => ({
  ...running(execution, output),
  end: { result: '1', error: null },
});
let streamCount = 0;

async function connect(servers: WorkerServers, server = 's1', overrides: Partial<WorkerCall> = {}) {
  const call: WorkerCall = { ...POLL_REQUEST, opens: 'here', ...overrides };
  const pendingResponse = servers.on(server).call(call);
  await servers.advance(300);
  const { place, validMs } = await pendingResponse;
  const replies: StreamReply[] = [];
  const attempts = call.runs.map(({ execution }) => [execution, 'running'] as const);
  const opening = {
    ...call,
    id: `stream ${++streamCount}`,
    isSocket: true,
    seq: 1,
    ageMs: 300,
    attempts,
    lease: place,
    validMs,
  };
  const send = servers.on(server).attach(opening, (reply) => replies.push(reply));
  let seq = 1;
  await turn();
  const responses = () => replies.flatMap((reply) => (reply.type === 'answer' ? [reply.answer] : []));
  return {
    ...{ place, replies, responses, send },
    tasks: () => responses().flatMap(({ start }) => start.map(({ execution }) => execution)),
    sendReport(report: Partial<StreamLine> = {}) {
      send({ type: 'line', seq: ++seq, runs: [], isLeaving: false, place: null, ...report });
      return turn();
    },
  };
}

test('a new worker gets work without waiting for the next leader beacon or timer tick', async () => {
  const servers = new WorkerServers();
  const pendingPoll = servers.on().call({ ...POLL_REQUEST, waitMs: 10_000 });
  await turn();

  servers.assign('a');

  assert.equal((await pendingPoll).start[0]?.execution, 'a');
});

test('a server renews the leases of all its workers with one message per second', async () => {
  const servers = new WorkerServers();
  for (let worker = 0; worker < 200; worker += 1) void servers.on().call({ ...POLL_REQUEST, worker: String(worker) });
  await servers.advance(1_000);
  servers.received.length = 0;

  await servers.advance(9_000);
  servers.beacon();
  const { validMs } = await servers.on().call({ ...POLL_REQUEST, worker: '7' });

  assert.deepEqual(
    servers.received.map((item) => item.type === 'leases' && item.workers.length),
    Array(9).fill(200),
  );
  assert.equal(validMs, 7_000);
});

test('a worker whose session was closed gets no lease renewal until it has a new session', async () => {
  const servers = new WorkerServers();
  await servers.on().call(POLL_REQUEST);
  await turn();
  servers.rows.clear();

  await servers.advance(8_000);
  const afterSessionClosed = await servers.on().call(POLL_REQUEST);
  servers.beacon();
  await turn();

  assert.deepEqual([afterSessionClosed.validMs, (await servers.on().call(POLL_REQUEST)).validMs], [0, 7_000]);
});

test('worker connections are admitted at a limited rate, and workers with running attempts go first', async () => {
  const servers = new WorkerServers();
  for (let worker = 0; worker < 1_000; worker += 1) void servers.on().call({ ...POLL_REQUEST, worker: String(worker) });
  void servers.on().call({ ...POLL_REQUEST, runs: [running('a')] });

  await servers.advance(50);
  const isBusyAdmitted = servers.rows.has(workerNodeId(WORKER));
  await servers.advance(900);

  assert.deepEqual([isBusyAdmitted, servers.rows.size], [true, 501]);
});

for (const delayMs of [0, 3_000, 7_000])
  test(`an attempt that is dispatched again ${delayMs} ms after its result does not start twice`, async () => {
    const servers = new WorkerServers();
    const stream = await connect(servers);
    const item = servers.assign('a');
    await turn();
    await stream.sendReport({ runs: [ended('a')] });
    await servers.advance(delayMs);

    servers.sendToWorker({ type: 'execute', leader: 's3', items: [item] });
    servers.assign('b');
    await turn();

    assert.deepEqual(stream.tasks(), ['a', 'b']);
  });

test('an attempt that was reported as never started does not start if its dispatch message arrives late', async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  servers.sendToWorker({ type: 'reconcile', executions: [{ execution: 'a', session: 1 }] });
  await servers.advance(7_000);

  servers.assign('a');
  await turn();

  assert.deepEqual([stream.tasks(), servers.outcomes], [[], ['a refused']]);
});

test("a worker's result is resent to a new leader, and is acknowledged only once it is committed", async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  const acknowledgedIds = () => stream.responses().flatMap((response) => response.done);
  servers.ignored = ['finish'];
  servers.assign('a');
  await turn();
  await stream.sendReport({ runs: [ended('a')] });
  await servers.advance(1_000);
  const before = acknowledgedIds();

  servers.ignored = [];
  servers.beacon(2);
  await servers.advance(1_000);

  assert.deepEqual([before, acknowledgedIds()], [[], ['a']]);
});

test("an idle worker's socket receives only heartbeat responses", async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  await stream.sendReport({ place: stream.place });
  stream.replies.length = 0;

  for (let heartbeat = 0; heartbeat < 6; heartbeat += 1) await servers.advance(5_000).then(() => stream.sendReport());

  assert.deepEqual(
    stream.replies.map((reply) => reply.type === 'answer' && reply.seq),
    [3, 4, 5, 6, 7, 8],
  );
});

test('an attempt that the previous server never delivered is refused once the worker confirms its new server', async () => {
  const servers = new WorkerServers();
  const oldStream = await connect(servers);
  const stream = await connect(servers, 's2', { place: oldStream.place });
  servers.sendToWorker({ type: 'reconcile', executions: [{ execution: 'a', session: 1 }] });
  await stream.sendReport({ place: oldStream.place });
  const before = servers.outcomes;

  await stream.sendReport({ place: stream.place });

  assert.deepEqual([stream.place.slice(0, 2), before, servers.outcomes], ['s2', [], ['a refused']]);
});

test('a server stops sending to a worker that is not reading its stream, until the worker reads again', async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  stream.send({ type: 'congestion', isOn: true });
  servers.assign('a');
  await turn();
  const before = stream.tasks();

  stream.send({ type: 'congestion', isOn: false });
  await turn();

  assert.deepEqual([before, stream.tasks()], [[], ['a']]);
});

/** The lease stays on s1, which has the output of attempt `a`, while the worker is connected to s2. */
async function setupRelayedStream() {
  const servers = new WorkerServers();
  const oldStream = await connect(servers);
  servers.assign('a');
  await turn();
  await oldStream.sendReport({ runs: [running('a', 'one ')] });
  return { servers, stream: await connect(servers, 's2', { place: oldStream.place, runs: [running('a')] }) };
}

test("a worker's stream is relayed to the server that holds its attempt's output, and duplicate frames are ignored", async () => {
  const { servers, stream } = await setupRelayedStream();
  servers.copies = () => 2;

  await stream.sendReport({ runs: [running('a', 'two ')] });
  await stream.sendReport({ runs: [ended('a', 'three')] });
  servers.assign('b');
  await turn();

  assert.deepEqual([servers.finishes[0]?.outputTail, stream.tasks()], ['one two three', ['b']]);
});

test('a relayed worker stream is closed when a message is lost, and no later message is acknowledged', async () => {
  const { servers, stream } = await setupRelayedStream();
  servers.copies = () => 0;
  await stream.sendReport({ runs: [running('a', 'two ')] });
  servers.copies = () => 1;

  await stream.sendReport({ runs: [ended('a')] });

  assert.deepEqual(
    [stream.replies.map((reply) => (reply.type === 'answer' ? reply.seq : 'end')), servers.finishes],
    [[1, 'end'], []],
  );
});

test("a server that shuts down does not acknowledge a worker's report of a lost attempt before the report is committed", async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  servers.ignored = ['finish'];
  servers.assign('a');
  await turn();
  await stream.sendReport({
    runs: [{ ...running('a'), end: { result: null, error: 'expired', excuse: 'shared-loss' } }],
  });

  servers.on().close();

  assert.deepEqual([servers.outcomes, stream.responses().at(-1)?.done], [['a lost'], []]);
});

test('an attempt with a stored payload starts exactly once, even if it arrives long after attempts that were dispatched later', async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  const payload = { id: 'p', parts: packPayload('1'), isList: false, inputs: [] };
  const delayedItem = { ...servers.assign('a', {}), execution: 'paced', payload };
  await turn();

  for (const execution of ['a', 'paced']) {
    await stream.sendReport({ runs: [ended(execution)], place: stream.place });
    await servers.advance(7_000);
    servers.sendToWorker({ type: 'execute', leader: 's3', items: [delayedItem] });
    await turn();
    await servers.advance(100);
  }

  assert.deepEqual(stream.tasks(), ['a', 'paced']);
});

test('an attempt waits until its stored payload is unpacked, and later attempts do not overtake it', async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers);
  const payload = { id: 'p', parts: packPayload('[7]'), isList: false, inputs: [] };

  servers.sendToWorker({
    type: 'execute',
    leader: 's3',
    items: [{ ...servers.assign('a'), execution: 'large', payload }],
  });
  servers.assign('b');
  await turn();
  const early = stream.tasks();
  await servers.advance(100);

  assert.deepEqual([early, stream.tasks()], [['a'], ['a', 'large', 'b']]);
  assert.equal(stream.responses().flatMap(({ start }) => start)[1]?.input, '[7]');
});

test("a change to a worker's job list is resent to the leader only until it is committed", async () => {
  const servers = new WorkerServers();
  const stream = await connect(servers, 's1', { jobs: ['resize', 'mail'] });
  servers.ignored = ['hello'];
  stream.send({ type: 'jobs', jobs: ['resize'] });
  await turn();
  servers.ignored = [];
  servers.received.length = 0;

  for (let heartbeat = 0; heartbeat < 4; heartbeat += 1) await servers.advance(1_000).then(() => servers.beacon());

  assert.equal(servers.received.filter(({ type }) => type === 'hello').length, 1);
});

test('when idle workers fail over from a frozen server, only the first worker waits for that server to time out', async () => {
  const servers = new WorkerServers();
  const workers = ['first', 'second', 'third'];
  for (const worker of workers) await connect(servers, 's1', { worker });
  servers.copies = () => 0;
  const hosts: string[] = [];

  void (async () => {
    for (const worker of workers)
      hosts.push((await servers.on('s2').call({ ...POLL_REQUEST, worker, opens: 'here' })).place.slice(0, 2));
  })();
  await servers.advance(2_100);

  assert.deepEqual(hosts, ['s2', 's2', 's2']);
});

test("a dead worker's attempt is lost although the server's clock keeps jumping", async () => {
  const servers = new WorkerServers();
  await connect(servers);
  servers.assign('a');

  for (let jump = 0; jump < 3; jump += 1) {
    await servers.advance(6_000);
    servers.clock.skewMs += 600_000;
  }

  assert.deepEqual(servers.outcomes, ['a lost']);
});
