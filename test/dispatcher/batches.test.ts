import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PendingFinishes } from '../../src/dispatcher/batches.ts';
import { silentSuccess } from '../../src/jobs/packed-finish.ts';

test('a command of results stays within 256 KiB, however much its texts grow when they are escaped', () => {
  for (const character of ['a', '"', '\\', '\n', '\0', 'é', '😀', '\ud800']) {
    const text = character.repeat(4_000);
    for (const fields of [{ outputTail: text }, { reason: text }, { result: JSON.stringify(text) }]) {
      const pending = new PendingFinishes();
      for (let count = 0; count < 100; count += 1)
        pending.take('node', { ...silentSuccess(`attempt ${count}`, 0, 0, null), ...fields });
      const sizes: number[] = [];

      pending.drain((finishes) => sizes.push(Buffer.byteLength(JSON.stringify(finishes)) / 1024));

      const largest = Math.max(...sizes);
      assert.ok(largest > 100 && largest <= 256, `${JSON.stringify(character)}: ${largest} KiB`);
    }
  }
});
