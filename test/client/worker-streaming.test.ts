/** The worker on streams, with a server whose lines the test writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { WrittenWorkerCall } from '../../src/api/workers/definitions.ts';
import { CodedError } from '../../src/base/errors.ts';
import type { Heartbeat, StreamListener, WorkerPort } from '../../src/client/work/port.ts';
import { type Work, type WorkContext, Worker } from '../../src/client/worker.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const NOTHING = { place: 's.1', start: [], stop: [], done: [], valid_ms: 7_000 };

function task(execution: string, again = false) {
  const facts = { run: 'r', job: 'a', attempt: 1, fence: 1, scheduled_at: null, input: null, parents: [] };
  return { execution, ...facts, again, timeout_ms: null, lease_ms: null };
}

class FakeStream {
  readonly sent: (WrittenWorkerCall & { seq: number })[] = [];
  readonly listener: StreamListener;
  state = 'open';
  isOutdated = false;
  hasFailedOver = false;

  constructor(listener: StreamListener) {
    this.listener = listener;
  }

  write(line: string) {
    assert.ok(Buffer.byteLength(line) <= 700_000);
    this.sent.push(JSON.parse(line));
  }

  end() {
    this.state = 'ended';
  }

  destroy() {
    this.state = 'destroyed';
  }

  failOver() {
    this.hasFailedOver = true;
  }

  /** Acknowledges the newest line, unless `answer` has a `seq`. */
  async answer(answer: object = {}) {
    this.listener.onLine(JSON.stringify({ seq: this.sent.at(-1)?.seq, ...NOTHING, ...answer }));
    await settle();
  }

  async close(how: Parameters<StreamListener['onEnd']>[0]) {
    this.listener.onEnd(how);
    await settle();
  }
}

async function settle() {
  for (let turns = 0; turns < 3; turns += 1) await turn();
}

async function startWorker(work: Work, heartbeat?: Heartbeat) {
  const clock = new VirtualClock();
  const streams: FakeStream[] = [];
  const polls: WrittenWorkerCall[] = [];
  const port: WorkerPort = {
    clock,
    note() {},
    async call(body) {
      polls.push(body);
      if (body.wait !== '0s') await new Promise<void>((resolve) => clock.after(1_000, resolve));
      return { ...NOTHING, stream: true };
    },
    streams: {
      open: (listener) => streams[streams.push(new FakeStream(listener)) - 1] as FakeStream,
      soon: setImmediate,
    },
    ...(heartbeat === undefined ? {} : { heartbeat }),
  };
  const worker = new Worker(port, 'a', work, { slots: 100 });
  await settle();
  const pass = async (virtualMs: number) => {
    for (let ms = 0; ms < virtualMs; ms += 500) {
      clock.advance(500);
      await turn();
    }
  };
  return { worker, clock, streams, polls, pass, first: streams[0] as FakeStream };
}

const forever = () => new Promise(() => {});

test('attempts that end together share a line, and each end is sent once per stream', async () => {
  const { first, streams, pass } = await startWorker((_input, { execution }) => execution);

  await first.answer({ start: [task('a'), task('b')] });
  await pass(1_000);
  await first.answer({ done: ['a'] });
  await first.close('clean');

  const [a, b] = ['a', 'b'].map((execution) => ({ execution, ended: true, result: execution }));
  assert.deepEqual(first.sent.slice(1), [{ seq: 2, runs: [a, b] }, { seq: 3 }]);
  const { seq, place, runs } = streams[1]?.sent[0] ?? assert.fail('no second stream');
  assert.deepEqual([first.state, seq, place, runs], ['ended', 4, 's.1', [b]]);
});

test('a new stream repeats only the output that was not acknowledged, in order', async () => {
  let log: WorkContext['log'] = () => {};
  const { first, streams, pass } = await startWorker((_input, context) => {
    log = context.log;
    return forever();
  });
  await first.answer({ start: [task('a')] });

  for (const line of ['one', 'two', 'three']) {
    log(line);
    await pass(500);
  }
  log('four');
  await first.answer({ seq: 2 });
  await first.close('clean');

  assert.deepEqual(streams[1]?.sent[0]?.runs, [{ execution: 'a', output: 'two\nthree\nfour\n' }]);
});

test('a worker stops sending results that are not acknowledged, and goes on when they are', async () => {
  const { first } = await startWorker(() => 'x'.repeat(60_000));
  const ends = () => first.sent.flatMap(({ runs = [] }) => runs.filter(({ ended }) => ended)).length;
  const drain = async () => {
    for (let turns = 0; turns < 30; turns += 1) await turn();
  };

  await first.answer({ start: Array.from({ length: 100 }, (_, place) => task(`e${place}`)) });
  await drain();
  const unacknowledged = ends();
  await first.answer();
  await drain();

  assert.deepEqual([unacknowledged, ends()], [68, 100]);
});

test('tasks of an expired line start from the next stream, and none starts twice', async () => {
  const started: string[] = [];
  const { first, streams } = await startWorker((_input, { execution }) => started.push(execution));
  await first.answer({ start: [task('a')] });

  await first.answer({ start: [task('b')], done: ['a'], valid_ms: 0 });
  assert.deepEqual([started, first.state], [['a'], 'destroyed']);
  await streams[1]?.answer({ start: [task('a'), task('b')] });

  assert.deepEqual(started, ['a', 'b']);
});

test('a silent server is left for the next address, sooner if a lease is at stake', async () => {
  const [plain, leased] = [await startWorker(forever), await startWorker(forever)];
  await plain.first.answer({ start: [task('a')] });
  await leased.first.answer({ start: [task('a', true)] });

  for (const { pass } of [plain, leased]) await pass(3_500);
  assert.deepEqual([plain.first.hasFailedOver, leased.first.hasFailedOver], [false, true]);
  await plain.pass(1_500);

  assert.deepEqual([plain.first.hasFailedOver, plain.first.state], [true, 'destroyed']);
  assert.deepEqual(plain.streams[1]?.sent[0]?.runs, [{ execution: 'a' }]);
});

test('after two unanswered streams a worker polls, and tries a stream again five minutes later', async () => {
  const { streams, pass } = await startWorker(forever);

  await pass(300_000);
  assert.equal(streams.length, 2);
  await pass(7_000);

  assert.equal(streams.length, 3);
});

test('a stream moves to the preferred address without a reset', async () => {
  const { first, streams, pass } = await startWorker(forever);
  await first.answer();

  first.isOutdated = true;
  await pass(500);
  assert.deepEqual([first.state, streams.length], ['ended', 1]);
  await first.close('clean');

  assert.equal(streams.length, 2);
});

test('a closing worker hands new tasks back, and ends with its stream', async () => {
  const { worker, first, polls } = await startWorker(() => assert.fail('started'));

  const closed = worker.close();
  await first.answer({ start: [task('a')] });
  const { leaving, runs = [] } = first.sent.at(-1) ?? {};
  await first.answer({ done: ['a'] });
  await first.close('clean');

  await closed;
  assert.deepEqual([leaving, runs[0]?.hand_back, polls.length], [true, 'unstarted', 1]);
});

test('an attempt is aborted when its lease expires, unless the heartbeat thread has renewed it', async () => {
  const isAborted = async (renewal: ReturnType<Heartbeat['lastRenewal']>) => {
    let context: WorkContext | undefined;
    const work: Work = (_input, given) => {
      context = given;
      return forever();
    };
    const { first, clock } = await startWorker(work, { update() {}, stop() {}, lastRenewal: () => renewal });
    await first.answer({ start: [task('a', true)] });
    clock.advance(7_000);
    return context?.signal.aborted;
  };

  assert.deepEqual([await isAborted(null), await isAborted({ ageMs: 1_000, validMs: 7_000 })], [true, false]);
});

test('whatever a handler throws fails its attempt', async () => {
  const { proxy: revoked, revoke } = Proxy.revocable({}, {});
  revoke();
  const unreadable = Object.defineProperty(new Error(), 'message', { get: () => assert.fail('read') });
  const thrown = [undefined, null, '', Symbol('s'), 10n, Object.create(null), revoked, unreadable];
  const { first } = await startWorker((_input, { execution }) => {
    throw thrown[Number(execution)];
  });

  await first.answer({ start: thrown.map((_, place) => task(String(place))) });

  const errors = first.sent[1]?.runs?.map(({ error }) => typeof error === 'string' && error !== '');
  assert.deepEqual(errors, Array(thrown.length).fill(true));
});

test('a line that is not an answer ends the stream, and the poll that follows reports the error', async () => {
  for (const line of ['<html>', 'null', '{"problem":{"status":401}}']) {
    const clock = new VirtualClock();
    const answers = [{ ...NOTHING, stream: true }];
    const call = async () => answers.pop() ?? Promise.reject(new CodedError('unauthorized', 'revoked'));
    const open = (listener: StreamListener) => {
      setImmediate(() => listener.onLine(line));
      return new FakeStream(listener);
    };

    const worker = new Worker({ clock, call, note() {}, streams: { open, soon: setImmediate } }, 'a', forever, {});

    await assert.rejects(worker.ended, { code: 'unauthorized' });
  }
});
