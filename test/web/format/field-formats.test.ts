import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DURATION } from '../../../web/format/field-formats.ts';
import { BY_LINE, readPairs } from '../../../web/format/pairs.ts';

test('in a duration field, a comma is read as a thousands separator in `3,600s` and as a decimal point in `1,5h`', () => {
  const cases = [
    ['3,600s', '3600s'],
    ['1,000,000 ms', '1000000ms'],
    ['1,5h', '1.5h'],
    ['0,250 s', '0.250s'],
    ['1 h, 30 min', '1h30m'],
  ] as const;

  for (const [text, expected] of cases) assert.equal(DURATION.read(text), expected, text);
});

test('a quoted environment variable value keeps backslashes that are not part of an escape sequence', () => {
  const parsed = readPairs('PATTERN="\\d+"\nPASS="a\\$b"\nTWO="a\\nb"', BY_LINE);

  assert.deepEqual(parsed, { type: 'pairs', pairs: { PATTERN: '\\d+', PASS: 'a$b', TWO: 'a\nb' } });
});
