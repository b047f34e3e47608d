import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { TreeStore } from '../../src/backup/backup-store.ts';
import { limitedStore } from '../../src/backup/limited-store.ts';

test('a hanging store gets two calls at a time, across its folders, and a failed call frees its turn', async () => {
  const calls: ((error: Error) => void)[] = [];
  const hanging = {
    at: () => hanging,
    list: () => new Promise((_resolve, reject) => calls.push(reject)),
  } as unknown as TreeStore;
  const store = limitedStore(hanging);

  const [first] = ['a', 'b', 'c', 'd'].map((folder) => store.at(folder).list(''));
  await turn();

  assert.equal(calls.length, 2);
  calls[0]?.(new Error('stale handle'));
  await assert.rejects(Promise.resolve(first), /stale handle/);
  await turn();
  assert.equal(calls.length, 3);
});
