import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lastLine, OutputLines, type OutputPiece, OutputText } from '../../../src/api/runs/output-text.ts';
import { fc } from '../../helpers/seed.ts';

test('text and offsets are correct however the bytes are split or repeated', async () => {
  const chunkSizes = fc.array(fc.nat(30), { maxLength: 12 });
  const property = fc.property(
    fc.string({ unit: 'grapheme', maxLength: 40 }),
    chunkSizes,
    fc.nat(5),
    (text, sizes, overlapBytes) => {
      const encoded = Buffer.from(text);
      const output = new OutputText(0);
      const pieces: OutputPiece[] = [];
      for (const size of [...sizes, encoded.length]) {
        const from = Math.max(0, output.next - overlapBytes);
        const isLast = from + size >= encoded.length;
        for (const piece of output.take(from, encoded.subarray(from, from + size), isLast)) {
          assert.equal(piece.type, 'output');
          if (piece.type === 'output') pieces.push(piece);
        }
      }

      assert.equal(pieces.map((piece) => piece.text).join(''), text);
      for (const piece of pieces)
        assert.ok(text.startsWith(piece.text, encoded.subarray(0, piece.offset).toString().length));
    },
  );

  await fc.assert(property);
});

test('discarded output becomes a gap that extends to the next whole character', () => {
  const output = new OutputText(0);
  const encoded = Buffer.from('0123ä56');

  const pieces = output.take(5, encoded.subarray(5));

  assert.deepEqual(pieces, [
    { type: 'gap', offset: 0, bytes: 6 },
    { type: 'output', stream: 'both', offset: 6, text: '56' },
  ]);
});

test('lines are prefixed with their node only if several nodes produce output', () => {
  const multiNode = new OutputLines(true);
  const singleNode = new OutputLines(false);
  const onA1 = { execution: 'x-0-1', node_name: 'a1' };
  const onA2 = { execution: 'x-1-1', node_name: 'a2' };

  const lines = [
    multiNode.take({ ...onA1, text: 'be' }),
    multiNode.take({ ...onA2, text: 'hello\n' }),
    multiNode.take({ ...onA1, text: 'gin\nend' }),
    multiNode.rest(onA1),
    multiNode.rest(onA2),
  ];
  const texts = [
    singleNode.take({ ...onA1, text: 'no line' }),
    singleNode.take({ ...onA1, text: ' yet' }),
    singleNode.rest(onA1),
    singleNode.take({ ...onA1, execution: 'x-0-2', text: 'again' }),
  ];

  assert.deepEqual(lines, ['', 'a2 | hello\n', 'a1 | begin\n', 'a1 | end\n', '']);
  assert.deepEqual(texts, ['no line', ' yet', '', '\nagain']);
});

test('the last line of output is the last non-blank one, as a terminal would show it', () => {
  const table: readonly (readonly [string, string])[] = [
    ['first\n\u001b[31mdisk full\u001b[0m\n\u001b[0m\n\n', 'disk full'],
    ['10 %\r50 %\r99 %\n', '99 %'],
    ['one', 'one'],
    ['\n \n', ''],
    ['', ''],
  ];

  for (const [output, line] of table) assert.equal(lastLine(output), line, JSON.stringify(output));
});
