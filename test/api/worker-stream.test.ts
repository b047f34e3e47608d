/** A worker's stream over a real socket, with a registry that answers when the test says so. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { LARGE_BODY_BYTES_MAX } from '../../src/api/json.ts';
import type { WorkerAnswer, WorkerCall, WorkerTask } from '../../src/executors/workers/worker-call.ts';
import { REASON_CHARACTERS_MAX } from '../../src/jobs/execution.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { answerFaults } from '../helpers/fits.ts';
import { jobView, NOW_MS } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';

const FIRST = { seq: 7, worker: '0'.repeat(32), jobs: ['resize'], slots: 4, place: 's.1' };
const CALL_MS_MAX = 45_000;
const NOTHING: WorkerAnswer = { place: 's.1', start: [], stop: [], done: [], validMs: 10_000 };

function task(execution: string, input = '"private"'): WorkerTask {
  const terms = { parents: [], timeoutMs: null, isTriedAgain: false, leaseMs: null };
  return { execution, run: 'r', job: 'resize', attempt: 1, fence: 1, scheduledAtMs: null, input, ...terms };
}

async function startServer() {
  const clock = new VirtualClock(NOW_MS);
  const calls: { call: WorkerCall; answer: (answer?: Partial<WorkerAnswer>) => void }[] = [];
  const abandoned: WorkerCall[] = [];
  const hold = (call: WorkerCall) =>
    new Promise<WorkerAnswer>((resolve) => {
      calls.push({ call, answer: (answer) => resolve({ ...NOTHING, ...answer }) });
    });
  const world = setup({ clock, workers: { call: hold, abandon: (call) => void abandoned.push(call) } });
  const label = (team: string): void => {
    const view = jobView('resize');
    world.backend.stored.set('resize', { ...view, job: { ...view.job, executor: 'worker', metadata: { team } } });
  };
  label('images');
  const url = await world.door.listen({ host: '127.0.0.1', port: 0 });
  after(() => {
    world.door.instance.server.closeAllConnections();
    return world.door.close(0);
  });
  /** What the client's sockets have reported, to explain a call that never comes. */
  const seen: string[] = [];
  const nextCall = async () => {
    for (const untilMs = performance.now() + CALL_MS_MAX; ; ) {
      const next = calls.shift();
      if (next !== undefined) return next;
      assert.ok(performance.now() < untilMs, `no call came; ${abandoned.length} abandoned; ${seen.join(', ')}`);
      await turn();
    }
  };
  const connect = (first: object | string = FIRST, headers = {}) => {
    const sent = request(`${url}/v1/work/stream`, { method: 'POST', headers, agent: false });
    sent.on('error', ({ message }) => seen.push(message)).on('close', () => seen.push('closed'));
    sent.on('response', ({ statusCode }) => seen.push(`status ${statusCode}`));
    after(() => sent.destroy());
    const send = (line: object | string) => sent.write(typeof line === 'string' ? line : `${JSON.stringify(line)}\n`);
    send(first);
    const response = once(sent, 'response').then(([head]) => head);
    let lines: AsyncIterator<string> | undefined;
    /** Undefined at the end of the response. */
    const read = async () => {
      lines ??= createInterface({ input: await response })[Symbol.asyncIterator]();
      const { value } = await lines.next();
      if (value !== undefined && (await response).statusCode === 200)
        assert.deepEqual(answerFaults('POST', '/v1/work/stream', value), []);
      return value === undefined ? undefined : JSON.parse(value);
    };
    return { sent, send, response, read };
  };
  /** Opens a stream that has been sent `start`. `held` is the call that waits for more. */
  const open = async (start: readonly WorkerTask[] = [], headers = {}) => {
    const stream = connect(FIRST, headers);
    (await nextCall()).answer({ start });
    return { ...stream, first: await stream.read(), held: await nextCall() };
  };
  return { ...world, clock, calls, abandoned, label, nextCall, connect, open };
}

const executions = (items: readonly { execution: string }[]) => items.map(({ execution }) => execution);

test('a stream answers while its request is open, and sends each task, stop and done once', async () => {
  const { open, nextCall } = await startServer();
  const { first, held, send, read, response } = await open([task('a')]);

  held.answer({ start: [task('a'), task('b')], stop: ['a'] });
  const second = await read();
  await nextCall();
  send({ seq: 8, runs: [{ execution: 'b', ended: true, result: 1 }] });
  const report = await nextCall();
  report.answer({ start: [task('c')], stop: ['a'], done: ['b'] });
  const third = await read();

  assert.deepEqual(
    [first, second, third].map(({ seq, start, stop, done }) => [seq, executions(start), stop, done]),
    [
      [7, ['a'], [], []],
      [7, ['b'], ['a'], []],
      [8, ['c'], [], ['b']],
    ],
  );
  assert.deepEqual(
    report.call.runs.map(({ execution, end }) => [execution, end?.result]),
    [
      ['a', undefined],
      ['b', '1'],
    ],
  );
  assert.deepEqual(executions((await nextCall()).call.runs), ['a', 'c']);
  const { headers } = await response;
  assert.deepEqual([headers['content-type'], headers['carillon-leader']], ['application/x-ndjson', 'true']);
});

test('an answer that was overtaken does not start a finished attempt again', async () => {
  const { open, nextCall } = await startServer();
  const { held, send, read } = await open([task('a')]);
  send({ seq: 8, runs: [{ execution: 'a', ended: true }] });
  (await nextCall()).answer({ start: [task('b')], done: ['a'] });
  await read();

  held.answer({ start: [task('a')] });
  (await nextCall()).answer({ start: [task('c')] });

  assert.deepEqual(executions((await read()).start), ['c']);
});

test('an end waits for the call that carries its output, and output is passed on once', async () => {
  const { open, nextCall, calls } = await startServer();
  const { send } = await open([task('a')]);
  send({ seq: 8, runs: [{ execution: 'a', output: 'one' }] });
  const output = await nextCall();

  send({ seq: 9, runs: [{ execution: 'a', ended: true }] });
  for (let turns = 0; turns < 20; turns += 1) await turn();
  assert.equal(calls.length, 0);
  output.answer();

  const reports = [output, await nextCall()].map(({ call }) => [call.runs[0]?.output, call.runs[0]?.end !== null]);
  assert.deepEqual(reports, [
    ['one', false],
    ['', true],
  ]);
});

test('many large results are passed on in calls that NATS can carry', async () => {
  const { open, nextCall } = await startServer();
  const tasks = Array.from({ length: 32 }, (_, place) => task(`e${place}`));
  const { send } = await open(tasks);
  for (const [place, { execution }] of tasks.entries())
    send({ seq: 8 + place, runs: [{ execution, ended: true, result: '"'.repeat(30_000) }] });

  const ended = new Set<string>();
  while (ended.size < 32) {
    const { call, answer } = await nextCall();
    assert.ok(Buffer.byteLength(JSON.stringify(call)) < LARGE_BODY_BYTES_MAX);
    const done = executions(call.runs.filter(({ end }) => end !== null));
    for (const execution of done) ended.add(execution);
    answer({ done });
  }
});

test('at the limit of open calls, an answer is followed by a call only if a line is waiting', async () => {
  const { open, nextCall, calls } = await startServer();
  const { send, held } = await open([task('a')]);
  const sendLine = (seq: number) => {
    send({ seq });
    return nextCall();
  };
  const second = await sendLine(8);
  for (let seq = 9; seq < 15; seq += 1) await sendLine(seq);

  held.answer();
  for (let turns = 0; turns < 20; turns += 1) await turn();
  assert.equal(calls.length, 0);
  await sendLine(15);
  send({ seq: 16, runs: [{ execution: 'a', ended: true }] });
  for (let turns = 0; turns < 20; turns += 1) await turn();
  assert.equal(calls.length, 0);
  second.answer();

  assert.notEqual((await nextCall()).call.runs[0]?.end ?? null, null);
});

test('the calls for a silent worker state the age of its last line, and stop after five seconds', async () => {
  const { open, nextCall, clock, abandoned } = await startServer();
  const { read } = await open();

  clock.advance(5_000);
  const last = await nextCall();
  last.answer();

  assert.deepEqual([last.call.stream?.ageMs, last.call.waitMs], [5_000, 0]);
  const lines = [];
  for (let line = await read(); line !== undefined; line = await read()) lines.push([line.seq, line.valid_ms]);
  assert.deepEqual(lines, Array(6).fill([7, 10_000]));
  assert.deepEqual(abandoned, []);
});

test('a stream ends cleanly after twenty seconds', async () => {
  const { open, nextCall, clock, abandoned } = await startServer();
  const { read, send } = await open();

  for (let seq = 8; seq < 28; seq += 1) {
    send({ seq });
    (await nextCall()).answer();
    await turn();
    clock.advance(1_000);
    if (seq < 27) (await nextCall()).answer();
    await turn();
  }
  for (let { call, answer } = await nextCall(); ; { call, answer } = await nextCall()) {
    answer();
    if (call.waitMs === 0) break;
  }

  let last = await read();
  for (let line = last; line !== undefined; line = await read()) last = line;
  assert.deepEqual([last.seq, abandoned], [27, []]);
});

test('a new place ends the stream, and no call claims it', async () => {
  const { open, nextCall } = await startServer();
  const { held, read } = await open();

  held.answer({ place: 's.1.settled' });
  const last = await nextCall();
  last.answer({ place: 's.1.settled' });

  assert.deepEqual([last.call.place, (await read()).place, await read()], ['s.1', 's.1.settled', undefined]);
});

test('a closed connection abandons the open call', async () => {
  const { open, abandoned } = await startServer();
  const { held, sent } = await open();

  sent.destroy();
  while (abandoned.length === 0) await turn();

  assert.deepEqual(abandoned, [held.call]);
});

test('a stream of a leaving worker ends once it has no attempts', async () => {
  const { open, nextCall } = await startServer();
  const { send, read } = await open([task('a')]);

  send({ seq: 8, leaving: true, runs: [{ execution: 'a', ended: true }] });
  (await nextCall()).answer({ done: ['a'] });

  assert.deepEqual([(await read()).done, await read()], [['a'], undefined]);
});

test('a server that shuts down ends its streams cleanly, without waiting for its grace period', async () => {
  const { open, nextCall, door } = await startServer();
  const { read } = await open([], { connection: 'keep-alive' });

  const closed = door.close(1_000);
  (await nextCall()).answer();

  assert.deepEqual([(await read()).seq, await read()], [7, undefined]);
  await closed;
});

test('a server that cannot renew the lease sends the worker to another one', async () => {
  const { connect, nextCall, clock } = await startServer();
  const { read } = connect();
  (await nextCall()).answer({ validMs: 0 });
  let line = await read();

  clock.advance(4_000);
  while (line.problem === undefined) line = await read();

  assert.equal(line.problem.status, 503);
});

test('a worker that does not read is sent nothing more until it does', async () => {
  const { open, calls, nextCall } = await startServer();
  const { held, response } = await open();
  (await response).pause();

  held.answer({ start: [task('a', JSON.stringify('x'.repeat(30_000_000)))] });
  for (let turns = 0; turns < 20; turns += 1) await turn();
  assert.equal(calls.length, 0);
  (await response).removeAllListeners('data').resume();

  assert.deepEqual(executions((await nextCall()).call.runs), ['a']);
});

for (const [what, line, status] of [
  ['is not JSON', 'hello\n', 400],
  ['has no seq', '{"runs": []}\n', 400],
  ['has no end', 'x'.repeat(LARGE_BODY_BYTES_MAX + 1), 413],
] as const) {
  test(`a line that ${what} is refused, as the first line or later`, async () => {
    const { open, connect } = await startServer();
    const { send, read } = await open();

    send(line);

    assert.deepEqual([(await read()).problem.status, await read()], [status, undefined]);
    assert.equal((await connect(line).response).statusCode, status);
  });
}

test('a result is no reason to refuse a line, whatever its keys and depth', async () => {
  const { open, nextCall } = await startServer();
  const { send } = await open([task('a')]);
  const result = `{"__proto__": ${'['.repeat(200)}12345678901234567890${']'.repeat(200)}}`;

  send(`{"seq": 8, "runs": [{"execution": "a", "ended": true, "result": ${result}}]}\n`);

  assert.equal((await nextCall()).call.runs[0]?.end?.result, result);
});

test('an oversized result or error is not passed on', async () => {
  const { open, nextCall } = await startServer();
  const { send } = await open([task('a'), task('b')]);
  const large = '"'.repeat(200_000);

  send({
    seq: 8,
    runs: [
      { execution: 'a', ended: true, result: large.repeat(3) },
      { execution: 'b', ended: true, error: large },
    ],
  });

  const [a, b] = (await nextCall()).call.runs.map(({ end }) => end);
  assert.deepEqual(
    [a?.result, a?.omitted?.reason, b?.error?.length],
    [null, 'result too large', REASON_CHARACTERS_MAX],
  );
});

test('a stream is refused for a missing job', async () => {
  const { connect } = await startServer();

  const { statusCode } = await connect({ ...FIRST, jobs: ['none'] }).response;

  assert.equal(statusCode, 404);
});

async function tokenFor({ call }: Awaited<ReturnType<typeof startServer>>, rights: object) {
  const made = await call('POST', '/v1/tokens/box', rights);
  return { authorization: `Bearer ${String(at(made.json, 'token'))}` };
}

test('a stream ends when its token is revoked, and its worker leaves', async () => {
  const server = await startServer();
  const { read } = await server.open([], await tokenFor(server, { role: 'runner' }));

  await server.call('DELETE', '/v1/tokens/box');

  assert.equal((await read()).problem.status, 401);
  assert.equal((await server.nextCall()).call.isLeaving, true);
});

test('a stream carries no run of a job that has left the scope of its token', async () => {
  const server = await startServer();
  const { held, read } = await server.open([], await tokenFor(server, { role: 'runner', labels: { team: 'images' } }));

  server.label('payroll');
  held.answer({ start: [task('a')] });

  assert.deepEqual([(await read()).problem.status, server.abandoned], [403, [held.call]]);
});

test('a stream passes on the result of an attempt whose job was deleted', async () => {
  const { open, nextCall, backend, clock } = await startServer();
  const { send } = await open([task('a')]);
  backend.stored.delete('resize');
  for (const seq of [8, 9]) {
    send({ seq });
    await nextCall();
    clock.advance(3_000);
  }

  send({ seq: 10, runs: [{ execution: 'a', ended: true, result: 1 }] });

  const { call } = await nextCall();
  assert.deepEqual([call.jobs, call.runs[0]?.end?.result], [[], '1']);
});

test('a stream with an attempt continues without the new runs of a job that has left its scope', async () => {
  const server = await startServer();
  const token = await tokenFor(server, { role: 'runner', labels: { team: 'images' } });
  const { held, read } = await server.open([task('a')], token);

  server.label('payroll');
  held.answer({ start: [task('b')], stop: ['a'] });

  const { start, stop } = await read();
  assert.deepEqual([start, stop, server.abandoned], [[], ['a'], [held.call]]);
  assert.deepEqual((await server.nextCall()).call.jobs, []);
});
