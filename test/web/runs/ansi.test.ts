import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PLAIN, plainText, segmentsOf } from '../../../web/runs/ansi.ts';

test('a style continues on the next line, however often that line is drawn', () => {
  const { end } = segmentsOf('\u001b[1;31mfirst', PLAIN);

  const draw = () => segmentsOf('second\u001b[22m third\u001b[0m plain', end).segments;

  const expected = [
    { text: 'second', className: 'bold', style: { color: 'var(--term1)' } },
    { text: ' third', className: '', style: { color: 'var(--term1)' } },
    { text: ' plain', className: '', style: {} },
  ];
  assert.deepEqual([draw(), draw()], [expected, expected]);
});

test('palette colours and true colours are kept, with either separator', () => {
  const { segments } = segmentsOf('\u001b[38;5;208ma\u001b[38:5:208mb\u001b[38;2;1;2;3mc', PLAIN);

  assert.deepEqual(
    segments.map(({ style }) => style.color),
    ['rgb(255, 135, 0)', 'rgb(255, 135, 0)', 'rgb(1, 2, 3)'],
  );
});

test('titles, links, character sets and control characters are hidden, and markup stays text', () => {
  const line = '\u001b]0;title\u0007\u001b]8;;http://a.test\u001b\\<b>\u001b]8;;\u001b\\\u001b(B\u0000\tend\u001b[?25l';

  const shown = segmentsOf(line, PLAIN).segments.map(({ text }) => text);

  assert.deepEqual([shown.join(''), plainText(line)], ['<b>\tend', '<b>\tend']);
});
