/**
 * A worker's stream over a real socket, with a real lease and a scripted leader.
 * The server issues `place`, and a worker sends it back when it opens its next stream.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { LARGE_BODY_BYTES_MAX } from '../../../src/api/json.ts';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import type { AttachStream } from '../../../src/api/workers/stream-messages.ts';
import { REASON_CHARACTERS_MAX } from '../../../src/jobs/execution.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { responseMismatches } from '../../helpers/response-schema.ts';
import { jobView, NOW_MS } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { WorkerServers } from './worker-servers.ts';

const FIRST_LINE = { seq: 7, worker: '0'.repeat(32), jobs: ['resize'], slots: 4 };
const WAIT_MS_MAX = 45_000;

async function startServer() {
  const clock = new VirtualClock(NOW_MS);
  const servers = new WorkerServers(clock);
  const registry = servers.on();
  let lastSeq = 0;
  const attach: AttachStream = (opening, reply) => {
    const receive = registry.attach(opening, reply);
    return (event) => {
      if (event.type === 'line') lastSeq = event.seq;
      receive(event);
    };
  };
  const fixture = setup({
    clock,
    workers: { call: (call) => registry.call(call), abandon: (call) => registry.abandon(call), attach },
  });
  const assignToTeam = (team: string): void => {
    const view = jobView('resize');
    fixture.backend.stored.set('resize', { ...view, job: { ...view.job, executor: 'worker', metadata: { team } } });
  };
  assignToTeam('images');
  const url = await fixture.transport.listen({ host: '127.0.0.1', port: 0 });
  after(() => {
    fixture.transport.instance.server.closeAllConnections();
    return fixture.transport.close(0);
  });
  const connect = (first: object | string = FIRST_LINE, headers = {}) => {
    const httpRequest = request(`${url}/v1/work/stream`, { method: 'POST', headers, agent: false });
    httpRequest.on('error', () => {});
    after(() => httpRequest.destroy());
    const send = (line: object | string) =>
      httpRequest.write(typeof line === 'string' ? line : `${JSON.stringify(line)}\n`);
    send(first);
    const response = once(httpRequest, 'response').then(([head]) => head);
    let lines: AsyncIterator<string> | undefined;
    /** Returns the next line, or undefined at the end of the response. */
    const read = async () => {
      lines ??= createInterface({ input: await response })[Symbol.asyncIterator]();
      const { value } = await lines.next();
      if (value !== undefined && (await response).statusCode === 200)
        assert.deepEqual(responseMismatches('POST', '/v1/work/stream', value), []);
      return value === undefined ? undefined : JSON.parse(value);
    };
    const readUntil = async (isWanted: (line: Awaited<ReturnType<typeof read>>) => unknown) => {
      for (let line = await read(); ; line = await read()) if (isWanted(line)) return line;
    };
    const readRest = async () => {
      const rest = [];
      for (let line = await read(); line !== undefined; line = await read()) rest.push(line);
      return rest;
    };
    /** Advances the clock, then sends a line and waits until it reaches the lease. */
    const heartbeat = async (seq: number, afterMs: number) => {
      await servers.advance(afterMs);
      send({ seq });
      await until(() => lastSeq === seq);
    };
    return { httpRequest, send, response, read, readUntil, readRest, heartbeat };
  };
  /** Opens a stream that has a lease, and has been sent these tasks. */
  const open = async (start: readonly string[] = [], headers = {}, first: object = FIRST_LINE) => {
    const stream = connect(first, headers);
    const { place } = await stream.readUntil((line) => line.valid_ms > 0);
    for (const execution of start) servers.assign(execution);
    if (start.length > 0) await stream.readUntil((line) => line.start.length > 0);
    return { ...stream, place };
  };
  const finishes = (count: number) => until(() => servers.finishes.length >= count).then(() => servers.finishes);
  return { ...fixture, servers, assignToTeam, connect, open, finishes };
}

async function until(condition: () => boolean): Promise<void> {
  for (const untilMs = performance.now() + WAIT_MS_MAX; !condition(); await turn())
    assert.ok(performance.now() < untilMs, `timed out: ${condition}`);
}

const executionIds = (items: readonly { execution: string }[]) => items.map(({ execution }) => execution);

test('a worker stream responds while its request is still open, and sends each `start`, `stop` and `done` item exactly once', async () => {
  const { open, servers, finishes } = await startServer();
  const { send, read, response } = await open(['a']);

  servers.assign('b');
  servers.sendToWorker({ type: 'cancel', executions: ['a'], graceMs: 5_000 });
  const lines = [await read()];
  send({ seq: 8, runs: [{ execution: 'b', ended: true, result: 1 }] });
  const [finish] = await finishes(1);
  for (const execution of ['c', 'd']) {
    servers.assign(execution);
    lines.push(await read());
  }

  assert.deepEqual(
    lines.map(({ seq, start, stop, done }) => [seq, executionIds(start), stop, done]),
    [
      [7, ['b'], ['a'], []],
      [8, ['c'], [], ['b']],
      [8, ['d'], [], []],
    ],
  );
  assert.deepEqual([finish?.execution, finish?.result], ['b', '1']);
  const { headers } = await response;
  assert.deepEqual([headers['content-type'], headers['carillon-leader']], ['application/x-ndjson', 'true']);
});

test('a later line lowers the slots, so that the next task waits until an attempt has ended', async () => {
  const { open, servers } = await startServer();
  const { send, heartbeat, readUntil } = await open(['a']);

  send({ seq: 8, slots: 1 });
  await heartbeat(9, 100);
  servers.assign('b');
  await heartbeat(10, 100);
  send({ seq: 11, runs: [{ execution: 'a', ended: true }] });

  const { seq, start } = await readUntil((line) => line.start.length > 0);
  assert.deepEqual([seq, executionIds(start)], [11, ['b']]);
});

test('output streamed by a worker is recorded once and in order, before the attempt finishes', async () => {
  const { open, finishes } = await startServer();
  const { send } = await open(['a']);

  send({ seq: 8, runs: [{ execution: 'a', output: 'one ' }] });
  send({ seq: 9, runs: [{ execution: 'a', output: 'two', ended: true }] });

  assert.equal((await finishes(1))[0]?.outputTail, 'one two');
});

test('many large worker results are forwarded in messages within the NATS size limit', async () => {
  const { open, finishes, servers } = await startServer();
  const tasks = Array.from({ length: 32 }, (_, index) => `e${index}`);
  const { send } = await open(tasks, {}, { ...FIRST_LINE, slots: 32 });

  for (const [index, execution] of tasks.entries())
    send({ seq: 8 + index, runs: [{ execution, ended: true, result: '"'.repeat(30_000) }] });
  await finishes(32);

  for (const message of servers.received) assert.ok(Buffer.byteLength(JSON.stringify(message)) < 1024 * 1024);
});

test('the stream of a silent worker ends cleanly after five seconds', async () => {
  const { open, servers } = await startServer();
  const { readRest } = await open();

  await servers.advance(5_000);

  assert.deepEqual([(await readRest()).map(({ seq }) => seq), servers.presence], [Array(5).fill(7), 'ready']);
});

test("a worker's first stream ends cleanly once its `place` field is marked as settled, and its next stream ends after twenty seconds", async () => {
  const { open, servers } = await startServer();
  const first = await open();
  for (const seq of [8, 9]) await first.heartbeat(seq, 4_000);
  await servers.advance(1_000);
  const { place } = (await first.readRest()).at(-1);

  const second = await open([], {}, { ...FIRST_LINE, place });
  for (const seq of [8, 9, 10, 11]) await second.heartbeat(seq, 4_000);
  await servers.advance(4_000);

  assert.deepEqual(
    [place, (await second.readRest()).at(-1).seq, servers.presence],
    [`${first.place}.settled`, 11, 'ready'],
  );
});

test('a worker whose connection closes is marked disconnected, and its new assignments are rejected', async () => {
  const { open, servers, finishes } = await startServer();
  const { httpRequest } = await open(['a']);

  httpRequest.destroy();
  await until(() => servers.presence === 'away');
  servers.assign('b');
  await finishes(1);

  assert.deepEqual(servers.outcomes, ['b refused']);
});

test('the stream of a worker that is shutting down ends once the worker has no running attempts', async () => {
  const { open, servers } = await startServer();
  const { send, read } = await open(['a']);

  send({ seq: 8, leaving: true, runs: [{ execution: 'a', ended: true }] });

  assert.deepEqual([(await read()).done, await read(), servers.received.at(-1)?.type], [['a'], undefined, 'leave']);
});

test('a server that shuts down ends its streams cleanly, without waiting for its grace period', async () => {
  const { open, transport } = await startServer();
  const { read } = await open([], { connection: 'keep-alive' });

  const closed = transport.close(1_000);

  assert.deepEqual([(await read()).seq, await read()], [7, undefined]);
  await closed;
});

test("a server that cannot renew a worker's lease ends the stream with 503, so that the worker tries another server", async () => {
  const { connect, servers } = await startServer();
  servers.ignored = ['hello'];
  const { read, readRest } = connect();
  await read();

  await servers.advance(4_000);

  assert.equal((await readRest()).at(-1).problem.status, 503);
});

for (const [what, line, status] of [
  ['is not JSON', 'hello\n', 400],
  ['has no seq', '{"runs": []}\n', 400],
  ['is too long', 'x'.repeat(LARGE_BODY_BYTES_MAX + 1), 413],
] as const) {
  test(`a stream line that ${what} is refused, as the first line or later`, async () => {
    const { open, connect } = await startServer();
    const { send, read } = await open();

    send(line);

    assert.deepEqual([(await read()).problem.status, await read()], [status, undefined]);
    assert.equal((await connect(line).response).statusCode, status);
  });
}

test('a stream line is never rejected because of the keys or nesting depth of the result that it contains', async () => {
  const { open, finishes } = await startServer();
  const { send } = await open(['a', 'b']);
  const result = '{"__proto__":12345678901234567890}';

  send(`{"seq": 8, "runs": [{"execution": "a", "ended": true, "result": ${result}}]}\n`);
  send(`{"seq": 9, "runs": [{"execution": "b", "ended": true, "result": ${'['.repeat(2_000)}${']'.repeat(2_000)}}]}\n`);

  const [a, b] = await finishes(2);
  assert.deepEqual([a?.result, b?.outcome, b?.reason], [result, 'succeeded', 'result too deep']);
});

test('an oversized result or error from a worker is not forwarded', async () => {
  const { open, finishes } = await startServer();
  const { send } = await open(['a', 'b']);
  const largeText = '"'.repeat(200_000);

  send({
    seq: 8,
    runs: [
      { execution: 'a', ended: true, result: largeText.repeat(3) },
      { execution: 'b', ended: true, error: largeText },
    ],
  });

  const [a, b] = await finishes(2);
  assert.deepEqual([a?.result, a?.reason, b?.reason.length], [null, 'result too large', REASON_CHARACTERS_MAX]);
});

test('a stream is refused for a missing job', async () => {
  const { connect } = await startServer();

  const { statusCode } = await connect({ ...FIRST_LINE, jobs: ['none'] }).response;

  assert.equal(statusCode, 404);
});

async function tokenFor({ call }: Awaited<ReturnType<typeof startServer>>, permissions: object) {
  const created = await call('POST', '/v1/tokens/box', permissions);
  return { authorization: `Bearer ${String(at(created.json, 'token'))}` };
}

test('a stream ends when its token is revoked, and its worker is deregistered', async () => {
  const server = await startServer();
  const { read } = await server.open([], await tokenFor(server, { role: 'runner' }));

  await server.call('DELETE', '/v1/tokens/box');

  assert.deepEqual([(await read()).problem.status, server.servers.presence], [401, 'leaving']);
});

test('a stream carries no run of a job that has left the scope of its token', async () => {
  const server = await startServer();
  const { read } = await server.open([], await tokenFor(server, { role: 'runner', labels: { team: 'images' } }));

  server.assignToTeam('payroll');
  server.servers.assign('a');

  assert.deepEqual([(await read()).problem.status, server.servers.outcomes], [403, ['a refused']]);
});

test('a stream passes on the result of an attempt whose job was deleted', async () => {
  const { open, backend, servers, finishes } = await startServer();
  const { send, heartbeat } = await open(['a']);
  backend.stored.delete('resize');
  for (const seq of [8, 9]) await heartbeat(seq, 3_000);

  send({ seq: 10, runs: [{ execution: 'a', ended: true, result: 1 }] });

  assert.equal((await finishes(1))[0]?.result, '1');
  assert.deepEqual(servers.received.findLast((message) => message.type === 'hello')?.executors, []);
});

test("when a job leaves the token's scope, a stream with a running attempt stays open but receives no new runs of that job", async () => {
  const server = await startServer();
  const { read } = await server.open(['a'], await tokenFor(server, { role: 'runner', labels: { team: 'images' } }));

  server.assignToTeam('payroll');
  server.servers.assign('b');
  server.servers.sendToWorker({ type: 'cancel', executions: ['a'], graceMs: 5_000 });

  const { start, stop } = await read();
  assert.deepEqual([start, stop, server.servers.outcomes], [[], ['a'], ['b refused']]);
});

test('a stream buffers few replies behind a slow permission check, and then delivers all tasks in order', async () => {
  const server = await startServer();
  const token = await tokenFor(server, { role: 'runner', labels: { team: 'images' } });
  const { read } = await server.open([], token, { ...FIRST_LINE, slots: 100 });
  const { jobs } = server.backend;
  const toRun = jobs.toRun.bind(jobs);
  let finishCheck = (): void => {};
  const checked = new Promise<void>((resolve) => (finishCheck = resolve));
  Object.assign(jobs, { toRun: (...args: Parameters<typeof toRun>) => checked.then(() => toRun(...args)) });
  const assigned = Array.from({ length: 50 }, (_, index) => `e${index}`);

  for (const execution of assigned) {
    server.servers.assign(execution);
    await turn();
  }
  finishCheck();

  const lines: string[][] = [];
  while (lines.flat().length < assigned.length) lines.push(executionIds((await read()).start));
  assert.deepEqual(lines, [...assigned.slice(0, 8).map((execution) => [execution]), assigned.slice(8)]);
});

test("a worker's WebSocket gets no more runs once the API token has been rotated", async () => {
  const { context, servers } = await startServer();
  let token = 'old';
  const { apiToken } = Object.assign(context.access, { apiToken: () => token });
  const http = createHttpTransport({ context, apiToken, nodeName: 's1', version: '1' });
  const url = await http.listen({ host: '127.0.0.1', port: 0 });
  const socket = new WebSocket(`${url}/v1/work/stream`, { headers: { authorization: 'Bearer old' } });
  const lines: { start?: unknown[]; problem?: { status: number } }[] = [];
  socket
    .on('open', () => socket.send(JSON.stringify(FIRST_LINE)))
    .on('message', (line) => lines.push(JSON.parse(String(line))));
  after(() => {
    socket.terminate();
    return http.close(0);
  });
  await until(() => lines.length === 1);

  token = 'new';
  servers.assign('a');
  await until(() => lines.length === 2);

  assert.deepEqual([lines[1]?.problem?.status, servers.outcomes], [401, ['a refused']]);
});
