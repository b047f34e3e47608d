/**
 * The worker's streaming transport, against a scripted server. In the worker protocol, `place` identifies the worker's
 * server, and `again` marks an attempt that is retried if it is lost.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { WrittenWorkerCall } from '../../../src/api/workers/definitions.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { ConnectLimit } from '../../../src/client/work/connect-limit.ts';
import type { Work, WorkContext } from '../../../src/client/work/handler.ts';
import type { Heartbeat, StreamListener, WorkerPort } from '../../../src/client/work/port.ts';
import { Worker } from '../../../src/client/worker.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { TASK } from './task.ts';

const EMPTY_RESPONSE = { place: 's.1', start: [], stop: [], done: [], valid_ms: 7_000 };

function task(execution: string, again = false) {
  return { ...TASK, execution, again };
}

class FakeStream {
  readonly sent: (WrittenWorkerCall & { seq: number })[] = [];
  readonly listener: StreamListener;
  state = 'open';
  isOutdated = false;
  hasFailedOver = false;

  constructor(listener: StreamListener, opens = true) {
    this.listener = listener;
    if (opens) queueMicrotask(listener.onOpen);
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

  /** Acknowledges the newest line, unless `response` has a `seq`. */
  async answer(response: object = {}) {
    this.listener.onLine(JSON.stringify({ seq: this.sent.at(-1)?.seq, ...EMPTY_RESPONSE, ...response }));
    await settle();
  }

  async close(...end: Parameters<StreamListener['onEnd']>) {
    this.listener.onEnd(...end);
    await settle();
  }
}

async function settle() {
  for (let turns = 0; turns < 3; turns += 1) await turn();
}

async function startWorker(work: Work, heartbeat?: Heartbeat, limits = {}) {
  const network = { opens: true, answersPolls: true };
  const fallbacks: string[] = [];
  const clock = new VirtualClock();
  const streams: FakeStream[] = [];
  const polls: WrittenWorkerCall[] = [];
  const port: WorkerPort = {
    clock,
    note() {},
    async call(body) {
      polls.push(body);
      if (!network.answersPolls) throw new CodedError('no-leader', 'down');
      if (body.wait !== '0s') await new Promise<void>((resolve) => clock.after(1_000, resolve));
      return EMPTY_RESPONSE;
    },
    streams: {
      open: (listener) => streams[streams.push(new FakeStream(listener, network.opens)) - 1] as FakeStream,
      soon: setImmediate,
      random: () => 0.999,
      ...limits,
      onFallback: (reason) => void fallbacks.push(reason),
    },
    ...(heartbeat === undefined ? {} : { heartbeat }),
  };
  const worker = new Worker(port, 'a', work, { slots: 100 });
  await settle();
  const advance = async (virtualMs: number) => {
    for (let ms = 0; ms < virtualMs; ms += 500) {
      clock.advance(500);
      await turn();
    }
  };
  return { worker, clock, streams, polls, network, fallbacks, advance, first: streams[0] as FakeStream };
}

const neverFinish = () => new Promise(() => {});

test('attempts that finish together are reported in one message, and each result is sent once per stream', async () => {
  const { first, streams, advance } = await startWorker((_input, { execution }) => execution);

  await first.answer({ start: [task('a'), task('b')] });
  await advance(1_000);
  await first.answer({ done: ['a'] });
  await first.close('clean');

  const [a, b] = ['a', 'b'].map((execution) => ({ execution, ended: true, result: execution }));
  assert.deepEqual(first.sent.slice(1), [{ seq: 2, place: 's.1', runs: [a, b] }, { seq: 3 }]);
  const { seq, place, runs } = streams[1]?.sent[0] ?? assert.fail('no second stream');
  assert.deepEqual([seq, place, runs], [4, 's.1', [b]]);
});

test('after reconnecting, a worker resends only unacknowledged output, in order', async () => {
  let log: WorkContext['log'] = () => {};
  const { first, streams, advance } = await startWorker((_input, context) => {
    log = context.log;
    return neverFinish();
  });
  await first.answer({ start: [task('a')] });

  for (const line of ['one', 'two', 'three']) {
    log(line);
    await advance(500);
  }
  log('four');
  await first.answer({ seq: 3 });
  await first.close('clean');

  assert.deepEqual(streams[1]?.sent[0]?.runs, [{ execution: 'a', output: 'two\nthree\nfour\n' }]);
});

test('a worker pauses sending results while too much data is unacknowledged, and resumes after an acknowledgement', async () => {
  const { first } = await startWorker(() => 'x'.repeat(60_000));
  const reportedCount = () => first.sent.flatMap(({ runs = [] }) => runs.filter(({ ended }) => ended)).length;
  const drain = async () => {
    for (let turns = 0; turns < 30; turns += 1) await turn();
  };

  await first.answer({ start: Array.from({ length: 100 }, (_, position) => task(`e${position}`)) });
  await drain();
  const unacknowledged = reportedCount();
  await first.answer();
  await drain();

  assert.deepEqual([unacknowledged, reportedCount()], [68, 100]);
});

test('a worker that receives tasks in an expired message starts them only after reconnecting, and starts no task twice', async () => {
  const started: string[] = [];
  const { first, streams } = await startWorker((_input, { execution }) => started.push(execution));
  await first.answer({ start: [task('a')] });

  await first.answer({ start: [task('b')], done: ['a'], valid_ms: 0 });
  assert.deepEqual([started, first.state], [['a'], 'destroyed']);
  await streams[1]?.answer({ start: [task('a'), task('b')] });

  assert.deepEqual(started, ['a', 'b']);
});

test('a worker fails over from an unresponsive server, sooner if a lease could expire', async () => {
  const [unleased, leased] = [await startWorker(neverFinish), await startWorker(neverFinish)];
  await unleased.first.answer({ start: [task('a')] });
  await leased.first.answer({ start: [task('a', true)] });

  for (const { advance } of [unleased, leased]) await advance(3_500);
  assert.deepEqual([unleased.first.hasFailedOver, leased.first.hasFailedOver], [false, true]);
  await unleased.advance(1_500);

  assert.deepEqual([unleased.first.hasFailedOver, unleased.first.state], [true, 'destroyed']);
  assert.deepEqual(unleased.streams[1]?.sent[0]?.runs, [{ execution: 'a' }]);
});

test('after a rejected WebSocket handshake, a worker falls back to polling and tries streaming again five minutes later', async () => {
  const { first, streams, polls, fallbacks, advance } = await startWorker(neverFinish);
  assert.equal(polls.length, 0);

  await first.close('refused', { status: 426 });
  assert.deepEqual([polls[0]?.wait, fallbacks], ['0s', ['was refused with status 426']]);
  await advance(299_000);
  assert.equal(streams.length, 1);
  await advance(2_000);

  assert.equal(streams.length, 2);
});

test('a worker does not fall back to polling after a handshake error if polling fails too', async () => {
  const { first, streams, network, fallbacks, advance } = await startWorker(neverFinish);
  network.answersPolls = false;
  await first.close('refused', { status: 404 });

  network.answersPolls = true;
  await advance(500);

  assert.deepEqual([streams.length, fallbacks], [2, []]);
});

test('a worker falls back to polling if WebSocket handshakes hang while polls work, but not during an outage', async () => {
  for (const answersPolls of [true, false]) {
    const { first, network, fallbacks, advance } = await startWorker(neverFinish);
    Object.assign(network, { opens: false, answersPolls });

    await first.close('unavailable');
    await advance(60_000);

    assert.deepEqual(fallbacks, answersPolls ? ['gets no response'] : []);
  }
});

test('an idle worker sends a heartbeat every 5 s, and fails over if no reply arrives within 3.5 s', async () => {
  const { first, advance } = await startWorker(neverFinish);
  await first.answer({ valid_ms: 0 });

  await advance(4_500);
  assert.equal(first.sent.length, 2);
  await advance(500);
  await first.answer({ place: 's.2' });
  await advance(8_000);
  assert.equal(first.hasFailedOver, false);
  await advance(500);

  assert.deepEqual(first.sent.slice(1), [{ seq: 2, place: 's.1' }, { seq: 3 }, { seq: 4, place: 's.2' }, { seq: 5 }]);
  assert.equal(first.hasFailedOver, true);
});

test('an idle worker sends a message at once when it gets a task, or when its server is suspected to be down', async () => {
  const { first, advance } = await startWorker(neverFinish);
  await first.answer();
  await advance(2_000);

  first.listener.onSuspect();
  await first.answer();
  first.listener.onSuspect();
  assert.equal(first.sent.length, 3);
  await advance(4_000);
  await first.answer({ start: [task('a')] });
  assert.equal(first.sent.length, 4);
  await advance(1_000);

  assert.equal(first.sent.length, 5);
});

test("an idle worker waits 30 s for the server's first response before dropping the connection", async () => {
  const { first, advance } = await startWorker(neverFinish);

  await advance(29_500);
  assert.deepEqual([first.state, first.sent.length], ['open', 1]);
  await advance(500);

  assert.equal(first.state, 'destroyed');
});

test('an idle worker backs off from an unavailable server without polling, and honours Retry-After', async () => {
  const { streams, polls, advance } = await startWorker(neverFinish);
  const delays: number[] = [];

  for (let count = 1; count <= 7; count += 1) {
    if (count < 7) await streams.at(-1)?.answer({ problem: { status: 503, detail: 'no leader' } });
    else await streams.at(-1)?.close('unavailable', { status: 429, retryAfterMs: 3_000 });
    let delayMs = 0;
    for (; streams.length === count; delayMs += 500) await advance(500);
    delays.push(delayMs);
  }

  assert.deepEqual([delays, polls], [[500, 1_000, 2_000, 4_000, 5_000, 5_000, 8_000], []]);
});

test('workers that start together respect the limit on concurrent connection attempts', async () => {
  const sharedLimits = { starts: new ConnectLimit(1) };
  const [firstWorker, secondWorker] = [
    await startWorker(neverFinish, undefined, sharedLimits),
    await startWorker(neverFinish, undefined, sharedLimits),
  ];
  assert.equal(secondWorker.streams.length, 0);

  await firstWorker.first.close('refused', { status: 426 });

  assert.equal(secondWorker.streams.length, 1);
});

test('at most two idle workers of a client reconnect at a time, while busy and closing workers bypass that limit', async () => {
  const sharedLimits = { reconnections: new ConnectLimit(2) };
  const workers = await Promise.all(Array.from({ length: 6 }, () => startWorker(neverFinish, undefined, sharedLimits)));
  const counts = () => workers.map(({ streams }) => streams.length);

  for (const [index, { first }] of workers.entries()) {
    await first.answer({ start: index === 5 ? [task('a')] : [] });
    await first.close(index === 5 ? 'unavailable' : 'clean');
  }
  assert.deepEqual(counts(), [2, 2, 1, 1, 1, 2]);
  await workers[2]?.worker.close();
  await workers[0]?.streams[1]?.answer();
  assert.deepEqual(counts(), [2, 2, 1, 2, 1, 2]);
  await workers[1]?.streams[1]?.close('unavailable');

  assert.deepEqual(counts(), [2, 2, 1, 2, 2, 2]);
});

test('a worker whose task has expired reconnects without waiting for idle workers', async () => {
  const reconnections = new ConnectLimit(1);
  reconnections.enter(() => {});
  const { first, streams } = await startWorker(neverFinish, undefined, { reconnections });

  await first.answer({ start: [task('a')], valid_ms: 0 });

  assert.equal(streams.length, 2);
});

test('a worker reconnects to the preferred server address only under load, and first closes its old stream cleanly', async () => {
  const { first, streams, advance } = await startWorker(neverFinish);
  first.isOutdated = true;
  await first.answer({ start: [task('a')] });
  await advance(1_000);
  assert.equal(first.state, 'open');

  await first.answer({ start: Array.from({ length: 21 }, (_, index) => task(`e${index}`)) });
  await advance(500);
  assert.deepEqual([first.state, streams.length], ['ended', 1]);
  await first.close('clean');

  assert.equal(streams.length, 2);
});

test('a worker that is shutting down returns new tasks unstarted, and stops once its stream closes', async () => {
  const { worker, first, polls } = await startWorker(() => assert.fail('started'));

  const closed = worker.close();
  await first.answer({ start: [task('a')] });
  const { leaving, runs = [] } = first.sent.at(-1) ?? {};
  await first.answer({ done: ['a'] });
  await first.close('clean');

  await closed;
  assert.deepEqual([leaving, runs[0]?.hand_back, polls.length], [true, 'unstarted', 0]);
});

test('an attempt is aborted when its lease expires, unless the heartbeat thread has renewed it', async () => {
  const isAborted = async (renewal: ReturnType<Heartbeat['lastRenewal']>) => {
    let context: WorkContext | undefined;
    const work: Work = (_input, handlerContext) => {
      context = handlerContext;
      return neverFinish();
    };
    const { first, clock } = await startWorker(work, { update() {}, stop() {}, lastRenewal: () => renewal });
    await first.answer({ start: [task('a', true)] });
    clock.advance(7_000);
    return context?.signal.aborted;
  };

  assert.deepEqual([await isAborted(null), await isAborted({ ageMs: 1_000, validMs: 7_000 })], [true, false]);
});

test('any value thrown by a handler fails the attempt', async () => {
  const { proxy: revoked, revoke } = Proxy.revocable({}, {});
  revoke();
  const unreadable = Object.defineProperty(new Error(), 'message', { get: () => assert.fail('read') });
  const thrown = [undefined, null, '', Symbol('s'), 10n, Object.create(null), revoked, unreadable];
  const { first } = await startWorker((_input, { execution }) => {
    throw thrown[Number(execution)];
  });

  await first.answer({ start: thrown.map((_, position) => task(String(position))) });

  const errors = first.sent[1]?.runs?.map(({ error }) => typeof error === 'string' && error !== '');
  assert.deepEqual(errors, Array(thrown.length).fill(true));
});

test('an invalid server message closes the stream, and the poll that follows reports the error', async () => {
  for (const line of ['<html>', 'null', '{"problem":{"status":401}}']) {
    const clock = new VirtualClock();
    const call = () => Promise.reject(new CodedError('unauthorized', 'revoked'));
    const open = (listener: StreamListener) => {
      setImmediate(() => listener.onLine(line));
      return new FakeStream(listener);
    };

    const worker = new Worker(
      { clock, call, note() {}, streams: { open, soon: setImmediate, random: () => 0 } },
      'a',
      neverFinish,
      {},
    );

    await assert.rejects(worker.ended, { code: 'unauthorized' });
  }
});

test('new slots are sent once, and a task that is already on its way still starts', async () => {
  const { worker, first, advance } = await startWorker(neverFinish);
  await first.answer({ start: [task('a')] });

  await worker.setSlots(1);
  await first.answer({ start: [task('b')] });
  await advance(1_000);

  assert.deepEqual(
    first.sent.flatMap(({ slots }) => slots ?? []),
    [100, 1],
  );
  // A server would take a worker that hands a task back for one that is leaving.
  assert.deepEqual(
    first.sent.flatMap(({ runs = [] }) => runs),
    [],
  );
  for (const slots of [0, 1.5, 1_001]) await assert.rejects(worker.setSlots(slots), /from 1 to 1000/);
});
