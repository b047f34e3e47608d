import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Backlog } from '../../src/scheduler/leader/backlog.ts';
import { makeJob } from './machine.ts';

test('a look that ends early is gone on with by the next one, so that each line has its turn', () => {
  const heldBack = new Backlog();
  for (const [at, host] of ['a', 'b', 'c', 'd', 'e'].entries()) heldBack.add(host, makeJob({ tags: { host } }), at);
  const look = (most: number): string => {
    let seen = '';
    for (const { uid } of heldBack.oldestFirst()) {
      if (seen.length === most) break;
      seen += uid;
    }
    return seen;
  };

  const looks = [look(2), look(2), look(2), look(5)];

  assert.deepEqual(looks, ['ab', 'cd', 'e', 'abcde']);
});

test('a job whose workers are busy does not keep others from nodes that are free', () => {
  const heldBack = new Backlog();
  heldBack.add('a', makeJob({ name: 'mail', executor: 'worker' }), 1);
  heldBack.add('b', makeJob({ name: 'backup' }), 2);

  const looked = [...heldBack.oldestFirst()].map(({ uid }) => uid);

  assert.deepEqual(looked, ['a', 'b']);
});
