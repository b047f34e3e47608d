import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EnqueueGroups } from '../../../src/api/runs/enqueue-groups.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

/** Starts just after `concurrency` simultaneous requests have been answered. */
function setup(concurrency: number) {
  const clock = new VirtualClock();
  const groups = new EnqueueGroups(clock);
  const unanswered: ((position: number) => void)[] = [];
  const submit = (count: number): Promise<number[]> =>
    Promise.all(Array.from({ length: count }, () => groups.submit<number>((respond) => unanswered.push(respond))));
  /** Answers each sent request with its position, and returns how many there were. */
  const answer = (): number => unanswered.splice(0).map((respond, position) => respond(position)).length;
  void submit(concurrency);
  clock.advance(5);
  assert.equal(answer(), concurrency);
  return { clock, submit, answer };
}

for (const [concurrency, size] of [
  [0, 1],
  [7, 1],
  [8, 4],
  [32, 16],
  [1_000, 64],
] as const)
  test(`after ${concurrency} concurrent requests, a group is sent as soon as it has ${size}`, () => {
    const { submit, answer } = setup(concurrency);

    void submit(size - 1);
    const early = answer();
    void submit(1);

    assert.deepEqual([early, answer()], [0, size]);
  });

test('an incomplete group is sent in order, 5 ms after its first request', async () => {
  const { clock, submit, answer } = setup(32);

  const first = submit(2);
  clock.advance(4);
  const second = submit(1);
  const early = answer();
  clock.advance(1);

  assert.deepEqual([early, answer()], [0, 3]);
  assert.deepEqual([await first, await second], [[0, 1], [2]]);
});

for (const requestsPerStep of [0, 1])
  test(`100 ms after a burst nothing waits, ${requestsPerStep ? 'with' : 'without'} single requests in between`, () => {
    const { clock, submit, answer } = setup(32);
    for (let step = 0; step < 10; step += 1) {
      void submit(requestsPerStep);
      clock.advance(10);
      answer();
    }

    void submit(1);

    assert.equal(answer(), 1);
  });
