import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeText, parseJsonText, parseJsonTexts } from '../../../src/base/text/decode.ts';
import { fc } from '../../helpers/seed.ts';

const TEXT = '{\n  "name": "Café – Nachtläufe ✅"\n}\n';

const ENCODINGS: readonly (readonly [string, Uint8Array])[] = [
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${TEXT}`)],
];

for (const [encoding, bytes] of ENCODINGS) {
  test(`text saved as ${encoding} is decoded correctly`, () => {
    assert.equal(decodeText(bytes, 'a file'), TEXT);
  });
}

for (const [description, bytes, message] of [
  [
    'Windows-1252',
    Buffer.from('{\n  "name": "Café"\n}', 'latin1'),
    'a file is not UTF-8: line 2, column 15 has the byte e9; save it as UTF-8',
  ],
  [
    'Windows-1252 after non-ASCII characters',
    Buffer.concat([Buffer.from('\ufeff"é'), Buffer.from([0x80])]),
    'a file is not UTF-8: line 1, column 3 has the byte 80; save it as UTF-8',
  ],
  [
    'UTF-16',
    Buffer.from('\ufeffab', 'utf16le'),
    'a file is not UTF-8: line 1, column 1 has the byte ff; save it as UTF-8',
  ],
] as const) {
  test(`${description} is rejected with an explanation instead of being garbled`, () => {
    assert.throws(() => decodeText(bytes, 'a file'), { code: 'invalid', message });
  });
}

test('any string round-trips through UTF-8', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), (text) => {
      assert.equal(decodeText(Buffer.from(`"${text}"`), 'a file'), `"${text}"`);
    }),
  );
});

for (const [description, text, message] of [
  ['trailing text', '{"a": 1}\nfoo\n', 'line 2, column 1: the JSON has ended, and "foo" follows'],
  ['an extra bracket', '{"a": 1}}', 'line 1, column 9: the JSON has ended, and "}" follows'],
  [
    'a trailing comma',
    '{\n  "a": 1,\n}',
    'line 3, column 1: Expected double-quoted property name; remove the comma before it',
  ],
  [
    'single quotes',
    '{\n  "name": "b",\n  "a": \'c\'\n}\n',
    "line 3, column 8: Unexpected token '''; JSON requires double quotes",
  ],
  ['a comment', '// exported from the old host\n{}', "line 1, column 1: Unexpected token '/'; JSON has no comments"],
  [
    'a list that ends with a comma',
    '{\n  "tag": ["a",\n    "b",\n  ]}',
    "line 4, column 3: Unexpected token ']'; remove the comma before it",
  ],
] as const) {
  test(`JSON with ${description} is rejected with line and column`, () => {
    const expected = { code: 'invalid', message: `a file is not JSON: ${message}` };
    assert.throws(() => parseJsonText(text, 'a file'), expected);
    assert.throws(() => parseJsonTexts(text, 'a file'), expected);
  });
}

test('concatenated JSON objects and arrays are parsed in order, even with brackets in their strings', () => {
  const values = [{ a: '}{"\\' }, [{ b: ['['] }], {}];

  const joined = values.map((value) => `\ufeff${JSON.stringify(value, null, 2)}\n`).join('');

  const concatenated = values.map((value) => JSON.stringify(value)).join('');
  for (const text of [joined, concatenated]) {
    const documents = parseJsonTexts(text, 'a file');
    assert.deepEqual(
      documents.map(({ value }) => value),
      values,
    );
    assert.deepEqual(
      documents.map((document) => JSON.parse(document.text)),
      values,
    );
  }
});

test('a syntax error in a later JSON document reports its line in the whole file', () => {
  const message = "a file is not JSON: line 3, column 12: Expected ',' or '}' after property value";
  assert.throws(() => parseJsonTexts('{"a": 1}\n\n{ "b": "c" "d": 1 }', 'a file'), { message });
});

test('a syntax error in a short input has a position too, although V8 gives none', () => {
  assert.throws(() => parseJsonText('{"a": x}', 'a file'), {
    message: /^a file is not JSON: line 1, column 7: Unexpected token 'x'$/,
  });
});
