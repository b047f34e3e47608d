import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LeaderHint } from '../../src/raft/actor/leader-hint.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

function watched() {
  const clock = new VirtualClock(0);
  const again: number[] = [];
  const hint = new LeaderHint(100, clock, (delayMs) => clock.after(delayMs, () => again.push(clock.monotonic())));
  return { clock, hint, again };
}

test('a hint counts once the leader has been silent for one and a half heartbeats', () => {
  const { clock, hint, again } = watched();
  hint.heard();
  clock.advance(40);

  assert.equal(hint.take(), false);
  assert.equal(hint.take(), false, 'another one is the same one');
  clock.advance(200);

  assert.deepEqual(again, [150]);
  assert.equal(hint.take(), true);
});

test('a word of the leader makes a hint void', () => {
  const { clock, hint, again } = watched();
  hint.heard();
  clock.advance(90);
  assert.equal(hint.take(), false);

  clock.advance(19);
  hint.heard();
  clock.advance(1_000);

  assert.deepEqual(again, []);
});

test('about a leader that was never heard in this life a hint counts at once', () => {
  assert.equal(watched().hint.take(), true);
});
