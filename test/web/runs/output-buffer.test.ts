import assert from 'node:assert/strict';
import { OutputBuffer } from '../../../web/runs/output-buffer.ts';
import { test } from '../../helpers/slow.ts';

test('a progress bar that keeps overwriting its line evicts no other output', () => {
  const output = new OutputBuffer();
  output.add('begun\n');

  for (let step = 0; step < 400; step += 1) output.add(`${'#'.repeat(100_000)}\r`);
  output.add('\ndone\n');

  const { lines, droppedCharacters } = output.now;
  assert.deepEqual([lines[0]?.text, lines.at(-1)?.text, droppedCharacters], ['begun', 'done', 0]);
});

test('the output buffer stays bounded when a program never prints a newline', { slow: true }, () => {
  const output = new OutputBuffer();

  for (let part = 0; part < 100; part += 1) output.add('x'.repeat(500_000));

  const { lines, droppedCharacters } = output.now;
  const bufferedLength = lines.reduce((sum, { raw }) => sum + raw.length, 0);
  assert.ok(bufferedLength <= 34_000_000, `${bufferedLength} characters are kept`);
  assert.ok(droppedCharacters > 0);
});
