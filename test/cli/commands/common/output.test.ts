import assert from 'node:assert/strict';
import { test } from 'node:test';
import { duration, formatTime, outputText, relativeTime, table } from '../../../../src/cli/commands/common/output.ts';

const NOW_MS = Date.UTC(2026, 10, 25, 12);

for (const [ms, text] of [
  [0, '0ms'],
  [999, '999ms'],
  [1_440, '1.4s'],
  [59_999, '59s'],
  [90_000, '1m 30s'],
  [3_600_000, '1h'],
  [90_061_000, '1d 1h'],
  [86_400_000 + 5_000, '1d'],
] as const) {
  test(`a duration of ${ms} ms is formatted as ${text}`, () => {
    assert.equal(duration(ms), text);
  });
}

for (const [instant, text] of [
  ['2026-11-25T12:01:30.5Z', 'in 1m 30s (2026-11-25T12:01:30Z)'],
  ['2026-11-25T11:00:00Z', '1h ago (2026-11-25T11:00:00Z)'],
  ['2026-11-25T12:00:00.2Z', 'now (2026-11-25T12:00:00Z)'],
  ['0001-01-01T00:00:00Z', '-'],
  [null, '-'],
] as const) {
  test(`the timestamp ${instant} is formatted as "${text}"`, () => {
    assert.equal(relativeTime(instant, NOW_MS), text);
  });
}

test("a time is formatted with its zone's offset, or in UTC if the zone is unknown", () => {
  assert.equal(formatTime(NOW_MS, 'Asia/Kolkata'), '2026-11-25T17:30:00+05:30');
  assert.equal(formatTime(NOW_MS, 'america/st_johns'), '2026-11-25T08:30:00-03:30');
  assert.equal(formatTime(NOW_MS, 'JST'), '2026-11-25T21:00:00+09:00');
  assert.equal(formatTime(NOW_MS, 'Mars/Olympus'), '2026-11-25T12:00:00Z');
});

test('table columns are aligned, and control characters are removed from cells', () => {
  const text = table(
    ['A', 'LONG'],
    [
      ['wide cell', 'x'],
      ['\u001b[31mred\u001b[0m\nnext', 'größer'],
    ],
    'none',
  );

  assert.equal(text, 'A          LONG\nwide cell  x\nred next   größer\n');
  assert.equal(table(['A'], [], 'none'), 'none\n');
});

test('table columns are aligned by display width, with wide characters, emoji and combining accents', () => {
  const names = ['東京', '👨‍🔬', 'e\u0301', 'größe…'];

  const text = table(
    ['A', 'B'],
    names.map((name) => [name, 'x']),
    'none',
  );

  assert.equal(text, 'A       B\n東京    x\n👨‍🔬      x\ne\u0301       x\ngröße…  x\n');
});

test('output is prefixed with the node name only if there are several nodes', () => {
  assert.equal(outputText([{ node: 'a', output: 'x\n\ny' }]), 'x\n\ny\n');
  assert.equal(
    outputText([
      { node: 'a', output: 'x\n' },
      { node: 'long', output: '' },
      { node: 'b', output: '1\n2' },
    ]),
    'a    | x\nb    | 1\nb    | 2\n',
  );
});
