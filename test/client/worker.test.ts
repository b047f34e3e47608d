/**
 * The worker's polling transport, against a scripted server. In the worker protocol, `place` identifies the worker's
 * server, and `again` marks an attempt that is retried if it is lost.
 */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { BODY_BYTES_MAX } from '../../src/api/json.ts';
import type { WrittenWorkerAnswer, WrittenWorkerCall } from '../../src/api/workers/definitions.ts';
import { CodedError } from '../../src/base/errors.ts';
import type { Work } from '../../src/client/work/handler.ts';
import { Worker } from '../../src/client/worker.ts';
import { WORKER_TIMEOUT_MS } from '../../src/jobs/execution.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { TASK } from './work/task.ts';

type Report = NonNullable<WrittenWorkerCall['runs']>[number];

/** Runs `attempts` attempts on a worker, and returns what it reported to the server. */
async function collectReports(attempts: number, work: Work): Promise<ReadonlyMap<string, Report>> {
  const start = Array.from({ length: attempts }, (_, index) => ({ ...TASK, execution: `e${index}` }));
  const reports = new Map<string, Report>();
  const outputs = new Map<string, string>();
  let isClosed = false;
  const call = async (body: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    const bytes = Buffer.byteLength(JSON.stringify(body));
    assert.ok(bytes <= BODY_BYTES_MAX, `a server refuses a body of ${bytes} bytes`);
    const done: string[] = [];
    for (const run of body.runs ?? []) {
      const output = (outputs.get(run.execution) ?? '') + (run.output ?? '');
      outputs.set(run.execution, output);
      if (run.ended !== true) continue;
      reports.set(run.execution, { ...run, output });
      done.push(run.execution);
    }
    await turn();
    if (reports.size === attempts && !isClosed) void worker.close();
    isClosed = reports.size === attempts;
    return { place: 's.1', start, stop: [], done, valid_ms: 10_000 };
  };
  const worker = new Worker({ call, note: () => {} }, 'a', work, { slots: attempts });
  await worker.ended;
  return reports;
}

test('an attempt whose result cannot be serialised still succeeds, with a note in its output', async () => {
  const reports = await collectReports(1, () => ({ size: 10n }));

  const { error, result, output = '' } = reports.get('e0') as Report;
  assert.deepEqual([error, result], [undefined, undefined]);
  assert.match(output, /^carillon: the result is left out: .*BigInt/);
});

test('a thrown object is reported with its contents', async () => {
  const reports = await collectReports(1, () => Promise.reject({ status: 503 }));

  assert.equal(reports.get('e0')?.error, '{ status: 503 }');
});

test("requests stay within the server's body limit, however large the outputs and results", async () => {
  const reports = await collectReports(30, (_input, { log, execution }) => {
    for (let line = 0; line < 100; line += 1) log('\u0007é'.repeat(1_000));
    log(`the end of ${execution}`);
    return 'x'.repeat(60_000);
  });

  assert.equal(reports.size, 30);
  for (const [execution, { output = '', result }] of reports) {
    assert.ok(output.endsWith(`the end of ${execution}\n`), execution);
    assert.equal(String(result).length, 60_000);
  }
});

test('a worker with at-least-once attempts fails over from an unresponsive server in time to renew its lease', async () => {
  const task = { ...TASK, again: true };
  const validMs = 7_000;
  const requestTimeoutsMs: number[] = [];
  const call = async ({ runs = [] }: WrittenWorkerCall, timeoutMs: number): Promise<WrittenWorkerAnswer> => {
    await turn();
    if (runs.length > 0) requestTimeoutsMs.push(timeoutMs);
    const done = runs.flatMap(({ ended, execution }) => (ended === true ? [execution] : []));
    if (done.length > 0) void worker.close();
    return { place: 's.1', start: [task], stop: [], done, valid_ms: validMs };
  };
  const worker = new Worker({ call, note: () => {} }, 'a', () => {}, {});

  await worker.ended;

  assert.ok(
    requestTimeoutsMs.length > 0 && requestTimeoutsMs.every((ms) => ms <= validMs / 2),
    requestTimeoutsMs.join(),
  );
});

test('a long poll times out early enough for the next one to renew the default lease', async () => {
  const timeoutsMs: number[] = [];
  const call = async ({ wait }: WrittenWorkerCall, timeoutMs: number): Promise<WrittenWorkerAnswer> => {
    await turn();
    if (wait === '10s') timeoutsMs.push(timeoutMs);
    void worker.close();
    return { place: 's.1', start: [], stop: [], done: [], valid_ms: 10_000 };
  };
  const worker = new Worker({ call, note: () => {} }, 'a', () => {}, {});

  await worker.ended;

  const [timeoutMs = 0] = timeoutsMs;
  assert.ok(timeoutMs > 10_000 && timeoutMs <= WORKER_TIMEOUT_MS - 2_000, String(timeoutMs));
});

test('a stale response does not abort an attempt that has already finished', async () => {
  let signal: AbortSignal | undefined;
  let reportCount = 0;
  const call = async ({ runs = [] }: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    await turn();
    const isEnded = runs[0]?.ended === true;
    if (isEnded) reportCount += 1;
    const [stop, done] = [reportCount === 1 ? ['e'] : [], isEnded && reportCount === 2 ? ['e'] : []];
    if (done.length > 0) void worker.close();
    return { place: 's.1', start: [TASK], stop, done, valid_ms: 10_000 };
  };
  const work: Work = (_input, context) => {
    signal = context.signal;
  };
  const worker = new Worker({ call, note: () => {} }, 'a', work, {});

  await worker.ended;

  assert.equal(signal?.aborted, false);
});

test('output is sent in batches while a long poll is open', async () => {
  const server = new EventEmitter();
  const outputs: string[] = [];
  const call = async ({ runs = [], wait }: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    await turn();
    if (runs.length > 0 && wait === '10s') {
      server.emit('listens');
      await once(server, 'heard');
    }
    for (const { output = '' } of runs) if (output !== '') outputs.push(output);
    if (outputs.length > 0) server.emit('heard');
    const done = runs.flatMap(({ ended, execution }) => (ended === true ? [execution] : []));
    if (done.length > 0) void worker.close();
    return { place: 's.1', start: [TASK], stop: [], done, valid_ms: 10_000 };
  };
  const work: Work = async (_input, { log }) => {
    await once(server, 'listens');
    log('one');
    await turn();
    log('two');
    await once(server, 'heard');
  };
  const worker = new Worker({ call, note: () => {} }, 'a', work, {});

  await worker.ended;

  assert.deepEqual(outputs, ['one\ntwo\n']);
});

test('a worker finishes closing only after all its requests are answered', async () => {
  const server = new EventEmitter();
  let pendingRequests = 0;
  const call = async ({ wait, leaving }: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    pendingRequests += 1;
    if (wait === '10s') await once(server, 'left');
    else if (leaving === true) {
      server.emit('left');
      for (let turns = 0; turns < 10; turns += 1) await turn();
    }
    pendingRequests -= 1;
    return { place: 's.1', start: [], stop: [], done: [], valid_ms: 10_000 };
  };
  const worker = new Worker({ call, note: () => {} }, 'a', () => {}, {});

  await worker.close();
  const pendingAfterClose = pendingRequests;
  await worker.close();

  assert.deepEqual([pendingAfterClose, pendingRequests], [0, 0]);
});

/** Closes an idle worker whose very last request is answered with `task`. Returns what the worker reports about it. */
async function closeWith(task: WrittenWorkerAnswer['start'][number]): Promise<readonly Report[]> {
  const reports: Report[] = [];
  let leavingCalls = 0;
  const call = async ({ runs = [], leaving }: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    await turn();
    if (leaving === true) leavingCalls += 1;
    const ended = runs.filter((run) => run.ended === true);
    reports.push(...ended);
    const done = ended.map(({ execution }) => execution);
    return { place: 's.1', start: leavingCalls === 2 ? [task] : [], stop: [], done, valid_ms: 10_000 };
  };
  const work: Work = async (_input, { signal }) => {
    await turn();
    return signal.aborted ? 'aborted' : 'done';
  };
  await new Worker({ call, note: () => {} }, 'a', work, {}).close();
  return reports;
}

test('a worker that is shutting down returns a new attempt to the server', async () => {
  const [handedBack] = await closeWith(TASK);

  assert.deepEqual([handedBack?.hand_back, handedBack?.result], ['unstarted', undefined]);
});

test('an attempt is not started from a response that expired while another handler blocked the event loop', async () => {
  const clock = new VirtualClock();
  const responses = [{ place: 's.1', start: [TASK, { ...TASK, execution: 'f' }], stop: [], done: [], valid_ms: 7_000 }];
  const call = async () => responses.pop() ?? new Promise<never>(() => {});
  const started: string[] = [];
  const work: Work = (_input, { execution }) => {
    started.push(execution);
    clock.advance(20_000);
  };

  new Worker({ call, note: () => {}, clock }, 'a', work, {});
  await turn();

  assert.deepEqual(started, ['e']);
});

test('`close()` with a timeout returns even if no server responds', async () => {
  const clock = new VirtualClock();
  const responses = [{ place: 's.1', start: [TASK], stop: [], done: [], valid_ms: 7_000 }];
  const call = async () => responses.pop() ?? Promise.reject(new CodedError('no-leader', 'no leader'));
  const worker = new Worker({ call, note: () => {}, clock }, 'a', () => new Promise(() => {}), {});
  await turn();
  assert.throws(() => worker.close({ timeout: 'soon' }), /timeout must be a duration/);

  const closed = worker.close({ timeout: 1_000 }).then(() => 'closed');
  clock.advance(1_000);
  clock.advance(5_000);

  assert.equal(await Promise.race([closed, turn()]), 'closed');
});

test('when its job is deleted, a worker reports the error once and aborts its running attempts', async () => {
  const clock = new VirtualClock();
  const responses = [{ place: 's.1', start: [TASK], stop: [], done: [], valid_ms: 7_000 }];
  const call = async () => responses.pop() ?? Promise.reject(new CodedError('not-found', 'no job a'));
  const errors: string[] = [];
  const onError = ({ message }: Error) => void errors.push(message);
  const work: Work = (_input, { signal }) => once(signal, 'abort').then(() => errors.push('aborted'));
  const worker = new Worker({ call, note: () => {}, clock }, 'a', work, { onError });

  for (let seconds = 0; seconds < 20; seconds += 1) {
    await turn();
    clock.advance(1_000);
  }
  await worker.close();

  assert.deepEqual(errors, ['no job a', 'aborted']);
});

test('a worker that the server rejects logs a warning instead of leaving an unhandled rejection, even if onError throws', async () => {
  const warnings: string[] = [];
  const call = () => Promise.reject(new CodedError('forbidden', 'not this job'));
  const port = { call, note: () => {}, warn: (text: string) => void warnings.push(text) };

  new Worker(port, 'a', () => {}, {});
  new Worker(port, 'a', () => {}, { onError: () => Promise.reject(new Error('broken hook')) });
  await turn();

  assert.deepEqual(warnings, ['the worker for a has stopped: not this job', 'onError failed: broken hook']);
});

test('a result that gets its request refused is omitted, and the other results arrive', async () => {
  const start = ['e', 'bad', 'f'].map((execution) => ({ ...TASK, execution }));
  const reports = new Map<string, Report>();
  const call = async ({ runs = [] }: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    await turn();
    if (runs.some(({ result }) => result === 'bad')) throw new CodedError('invalid', 'this name is not allowed');
    const ended = runs.filter((run) => run.ended === true);
    for (const run of ended) reports.set(run.execution, run);
    if (reports.size === start.length) void worker.close();
    return { place: 's.1', start, stop: [], done: ended.map(({ execution }) => execution), valid_ms: 10_000 };
  };
  const worker = new Worker({ call, note: () => {} }, 'a', (_input, { execution }) => execution, {});

  await worker.ended;

  assert.deepEqual(
    start.map(({ execution }) => reports.get(execution)?.result),
    ['e', undefined, 'f'],
  );
  assert.equal(reports.get('bad')?.output, 'carillon: the result is left out: this name is not allowed\n');
});
