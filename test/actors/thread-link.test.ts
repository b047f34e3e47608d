import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ActorRef, AskOutcome } from '../../src/actors/actor.ts';
import { type LinkBatch, type LinkPort, ThreadLink } from '../../src/actors/thread-link.ts';
import { fc } from '../helpers/seed.ts';
import { setup } from './harness.ts';

/** A pair of ports in one thread. Batches wait until `deliver` is called, so a test decides when they arrive. */
class FakePort implements LinkPort {
  readonly posted: LinkBatch[] = [];
  peer: FakePort | undefined;
  #listener: ((batch: LinkBatch) => void) | undefined;
  #waiting: LinkBatch[] = [];

  postMessage(batch: LinkBatch): void {
    this.posted.push(batch);
    const peer = this.peer;
    if (peer !== undefined) peer.#waiting.push(structuredClone(batch));
  }

  on(_event: 'message', listener: (batch: LinkBatch) => void): void {
    this.#listener = listener;
  }

  close(): void {
    this.peer = undefined;
  }

  deliver(): boolean {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const batch of waiting) this.#listener?.(batch);
    return waiting.length > 0;
  }
}

function setupPair(options: { readonly creditMax?: number } = {}) {
  const left = setup({ thread: 'left' });
  const right = setup({ thread: 'right' });
  const credit = options.creditMax === undefined ? {} : { creditMax: options.creditMax };
  const ports = { left: new FakePort(), right: new FakePort() };
  ports.left.peer = ports.right;
  ports.right.peer = ports.left;
  const leftLink = new ThreadLink({ system: left.system, peer: 'right', port: ports.left, ...credit });
  const rightLink = new ThreadLink({ system: right.system, peer: 'left', port: ports.right, ...credit });
  leftLink.listen();
  rightLink.listen();
  const settle = () => {
    do {
      left.settle();
      right.settle();
    } while ([ports.left.deliver(), ports.right.deliver()].includes(true));
  };
  return { left, right, leftLink, ports, settle };
}

test('all messages sent to another thread in one event loop turn are posted as one batch', () => {
  const { left, right, leftLink, ports } = setupPair();
  right.system.spawn<number>({ name: 'sink', create: () => ({ receive() {} }) });
  const sink: ActorRef<number> = leftLink.ref('sink');

  for (let value = 0; value < 100; value++) sink.send(value);
  left.settle();

  assert.deepEqual(
    ports.left.posted.map((batch) => batch.messages.length),
    [100],
  );
});

test('each message to another thread arrives once and in order or becomes a dead letter, for any flow-control limit and interleaving', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 20 }), fc.array(fc.nat(8), { maxLength: 40 }), (creditMax, bursts) => {
      const { left, right, leftLink, settle } = setupPair({ creditMax });
      const received: number[] = [];
      right.system.spawn<number>({
        name: 'sink',
        create: () => ({ receive: (value) => received.push(value) }),
      });
      const sink: ActorRef<number> = leftLink.ref('sink');
      let sent = 0;

      for (const burst of bursts) {
        for (let count = 0; count < burst; count++) sink.send(sent++);
        if (burst % 3 === 0) settle();
        else left.settle();
      }
      settle();

      const lost = left.deadLetters.map((letter) => letter.message as number);
      assert.deepEqual(
        [...received, ...lost].sort((a, b) => a - b),
        Array.from({ length: sent }, (_, value) => value),
      );
      assert.deepEqual(
        received,
        [...received].sort((a, b) => a - b),
      );
      // All credit is restored once no messages are in flight.
      for (let count = 0; count < creditMax; count++) sink.send(sent++);
      assert.equal(left.deadLetters.length, lost.length);
    }),
  );
});

test('an `ask` request times out in the calling thread even if the other thread is unresponsive', () => {
  const { left, leftLink } = setupPair();
  const outcomes: AskOutcome<string>[] = [];

  leftLink.ref<string, string>('anyone').ask('?', 500, (outcome) => outcomes.push(outcome));
  left.advance(500);
  left.settle();

  assert.deepEqual(
    outcomes.map((outcome) => (outcome.type === 'failed' ? outcome.code : 'answer')),
    ['deadline'],
  );
});
