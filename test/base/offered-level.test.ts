import assert from 'node:assert/strict';
import { test } from 'node:test';
import { offeredLevel } from '../../src/base/offered-level.ts';

test('a server offers the higher of its hold and the current level, and never more than it supports', () => {
  const levels = [undefined, 11, 12, 13, 15].map((heldLevel) => offeredLevel({ knownLevel: 14, heldLevel }, 12));

  assert.deepEqual(levels, [14, 12, 12, 13, 14]);
});
