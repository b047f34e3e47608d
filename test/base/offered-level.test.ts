import assert from 'node:assert/strict';
import { test } from 'node:test';
import { offeredLevel } from '../../src/base/offered-level.ts';

test('a server offers the higher of its hold and the current level, and never more than it supports', () => {
  const levels = [17, 18].map((current) =>
    [undefined, 17, 19].map((heldLevel) => offeredLevel({ knownLevel: 18, heldLevel }, current)),
  );

  assert.deepEqual(levels, [
    [18, 17, 18],
    [18, 18, 18],
  ]);
});
