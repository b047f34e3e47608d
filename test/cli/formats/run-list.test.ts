import assert from 'node:assert/strict';
import { test } from 'node:test';
import { splitRuns } from '../../../src/cli/formats/run-list.ts';

for (const [what, text, lines] of [
  ['lines between empty lines', '\n{"payload": 1.10}\n\n{"payload": 1.10}\n', [2, 4]],
  ['Windows line endings', '{"payload": 1.10}\r\n\r\n{"payload": 1.10}\r\n', [1, 3]],
  ['two runs on a line', '{"payload": 1.10}, {"payload": 1.10}', [1, 1]],
  ['an array', '\n[\n  {"payload":\n 1.10},\n  {"payload": 1.10}\n]', [3, 5]],
  ['indented objects', '{\n  "payload": 1.10\n}\n{\n  "payload": 1.10\n}\n', [1, 4]],
] as const)
  test(`parsing a run list with ${what} preserves line numbers and exact numeric literals`, () => {
    const runs = splitRuns(text, 'runs.jsonl');

    assert.deepEqual(
      runs.map(({ line, text }) => [line, text.replaceAll(/\s/g, '')]),
      lines.map((line) => [line, '{"payload":1.10}']),
    );
  });

for (const [what, text, message] of [
  ['a stray comma', '\n{"payload": 1}\n\n{"payload": 2,}\n', /^line 4 of runs is not JSON: .*line 4 column 15/],
  ['an unclosed object', '{"payload": 1}\n{"payload":\n{"payload": 3}\n', /^line 2 of runs is not JSON/],
  ['a bare word', '{"payload": 1}\n{"payload": 2}\noops\n', /^line 3 of runs is not JSON/],
  ['a missing comma in an array', '\n\n[\n{"payload": 1}\n{"payload": 2}\n]', /^runs is not JSON: .*line 5 column 1/],
  ['no runs', '\n', /^runs is empty/],
] as const)
  test(`the error for a list of runs with ${what} gives the position of the mistake`, () => {
    assert.throws(() => splitRuns(text, 'runs'), { code: 'invalid', message });
  });
