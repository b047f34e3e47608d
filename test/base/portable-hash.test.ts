import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32Of } from '../../src/base/hash.ts';
import { crc32OfText } from '../../src/base/portable-hash.ts';

test("the portable CRC equals Node's, on which the times of stored jobs depend", () => {
  for (const text of ['', '1 nightly-report', '2 größe 東京 😀', '\ud800'])
    assert.equal(crc32OfText(text), crc32Of(text));
});
