import assert from 'node:assert/strict';
import { test } from 'node:test';
import { csvCell, csvJsonCell } from '../../../src/jobs/runs/csv.ts';

test('a cell is quoted if it contains a quote, a line break or any usual separator', () => {
  const cells = ['plain', 'Grüße 日本', '', 'a,b', 'say "hi"', 'a\r\nb', 'a;b', 'a\tb'].map(csvCell);

  assert.deepEqual(cells, ['plain', 'Grüße 日本', '', '"a,b"', '"say ""hi"""', '"a\r\nb"', '"a;b"', '"a\tb"']);
});

test('text that a spreadsheet could take for a formula starts with an apostrophe', () => {
  for (const space of ['', ' ', '  ', '\u00a0', '\u3000', '\u200b', '\ufeff', '\n', '\0'])
    for (const sign of ['=', '+', '-', '@', '\t', '\r', '＝', '＋', '－', '＠', '﹦', '−'])
      assert.match(csvCell(`${space}${sign}SUM(A1)`), /^"?'/, JSON.stringify(space + sign));
  assert.deepEqual(['-1+1', '+49301234', '-', '-1e'].map(csvCell), ["'-1+1", "'+49301234", "'-", "'-1e"]);
});

test('numbers stay numbers', () => {
  const numbers = ['0', '-5', '-0.25', '-1e-7', '12'];

  assert.deepEqual(numbers.map(csvCell), numbers);
  assert.deepEqual(numbers.map(csvJsonCell), numbers);
});

test('no formula appears in a spreadsheet that splits at semicolons, and so ignores the quotes', () => {
  assert.equal(csvCell('a;=1+1'), `"a;'=1+1"`);
  assert.equal(csvCell('a\n @b; "=c"'), `"a\n' @b;' ""=c"""`);
});

test('a JSON cell keeps its value', () => {
  const value = { formula: '=1+1', split: 'a;=1+1', plain: 'a;b' };

  const cell = csvJsonCell(JSON.stringify(value));

  assert.deepEqual(JSON.parse(cell.slice(1, -1).replaceAll('""', '"')), value);
  assert.doesNotMatch(cell, /;=/);
});
