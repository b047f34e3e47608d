import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LeaderCache } from '../../src/scheduler/leader/cache/leader-cache.ts';
import { Machine, NOON_MS, SECOND_MS } from './machine.ts';

const EVERY_SECOND = '* * * * * *';

/** What is done `meanwhile` is done while the sweep reads. */
function sweep(machine: Machine, picture: LeaderCache, meanwhile = () => {}): void {
  picture.sweep(NOON_MS, (error, found) => {
    assert.equal(error, null);
    picture.take(found);
  });
  meanwhile();
  machine.clock.advance(0);
}

test('what an event says while a sweep reads is newer than what the sweep finds', () => {
  const machine = new Machine();
  const moved = machine.put({ name: 'moved', schedule: EVERY_SECOND });
  const still = machine.put({ name: 'still', schedule: EVERY_SECOND });
  const picture = new LeaderCache(machine.state);

  sweep(machine, picture, () => picture.hear({ type: 'due-moved', uid: moved, nextMs: NOON_MS + 3 * SECOND_MS }));

  assert.deepEqual(picture.due.take(NOON_MS + SECOND_MS, 10), [still]);
  assert.deepEqual(picture.due.take(NOON_MS + 3 * SECOND_MS, 10), [moved]);
});

test('a job whose fire was not appended is due again', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: EVERY_SECOND });
  const picture = new LeaderCache(machine.state);
  sweep(machine, picture);
  assert.deepEqual(picture.due.take(NOON_MS + SECOND_MS, 10), [uid]);
  picture.reservations.hold(uid, [], 0);

  picture.takeBackFires([uid]);

  assert(!picture.reservations.has(uid));
  assert.deepEqual(picture.due.take(NOON_MS + SECOND_MS, 10), [uid]);
});
