import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  parseDurationBetween,
  parseKeyword,
  parseKeywords,
  parseWholeNumber,
  readWholeNumber,
} from '../../../src/jobs/values/scalars.ts';

test('a whole number consists of digits only, within inclusive bounds', () => {
  assert.deepEqual(
    ['2', '007', '10'].map((text) => parseWholeNumber(text, 2, 10)),
    [2, 7, 10],
  );
  for (const text of ['', '1', '11', ' 5', '5\n', '+5', '5.0', '1e1', '0x5', '5'.padStart(16, '0')])
    assert.equal(parseWholeNumber(text, 2, 10), undefined, text);
});

test('a whole number in JSON is a number or a string', () => {
  for (const value of [5, '5', '5'.padStart(16, '0')]) assert.equal(readWholeNumber(value, 0, 5), 5);
  for (const value of [6, '6', -1, 1.5, '', true, null, [1]]) assert.equal(readWholeNumber(value, 0, 5), undefined);
});

test('a duration is truncated to milliseconds before its bounds are checked', () => {
  const parsed = ['999us', '1ms', ' 1 Minute ', '60001ms', '5'].map((text) => parseDurationBetween(text, 1, 60_000));

  assert.deepEqual(parsed, [undefined, 1, 60_000, undefined, undefined]);
});

test('keywords ignore case and surrounding whitespace, and one unknown keyword invalidates a list', () => {
  assert.equal(parseKeyword(' never ', ['Always', 'Never']), 'Never');
  assert.deepEqual(parseKeywords('B, a', ['a', 'b']), ['b', 'a']);
  assert.equal(parseKeywords('a,', ['a', 'b']), undefined);
});
