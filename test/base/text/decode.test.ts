import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { gzipSync } from 'node:zlib';
import { decodeOutput, decodeText, parseJsonText, parseJsonTexts } from '../../../src/base/text/decode.ts';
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

for (const [description, bytes] of [
  ['Windows-1252', Buffer.from('{\n  "name": "Café"\n}', 'latin1')],
  ['UTF-16', Buffer.from('\ufeffab', 'utf16le')],
  ['gzip', gzipSync('{}')],
] as const) {
  test(`${description} is rejected with the remedy instead of being garbled`, () => {
    const message = 'a file is not UTF-8 text: save it as UTF-8, without compression';
    assert.throws(() => decodeText(bytes, 'a file'), { code: 'invalid', message });
  });
}

test('output keeps its UTF-8 and its byte-order mark, and other bytes become replacement characters', () => {
  const bytes = Buffer.concat([Buffer.from('\ufeffgrün € '), Buffer.from('Journée', 'latin1')]);

  assert.equal(decodeOutput(bytes), '\ufeffgrün € Journ\ufffde');
});

test('any string round-trips through UTF-8', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), (text) => {
      assert.equal(decodeText(Buffer.from(`"${text}"`), 'a file'), `"${text}"`);
    }),
  );
});

for (const [description, text, message] of [
  ['trailing text', '{"a": 1}\nfoo\n', /^a file is not JSON: .*line 2 column 1/],
  ['a trailing comma', '{\n  "a": 1,\n}', /^a file is not JSON: .*line 3 column 1/],
  ['a comment', '// exported from the old host\n{}', /^a file is not JSON: Unexpected token '\/'$/],
] as const) {
  test(`JSON with ${description} is rejected with the parser's message`, () => {
    assert.throws(() => parseJsonText(text, 'a file'), { code: 'invalid', message });
    assert.throws(() => parseJsonTexts(text, 'a file'), { code: 'invalid', message });
  });
}

test('neither a syntax error nor its cause quotes the text, which may hold a secret', () => {
  for (const text of [
    'hunter2',
    '{"a": hunter2}',
    '{"mail-password": hunter2, "node-name": "a"}',
    '["hunter2",\n]',
    '{"a": 1} hunter2',
    '{"a": 1}\n{"password": \'hunter2\'}',
  ])
    assert.throws(
      () => parseJsonTexts(text, 'a file'),
      (error) => inspect(error).includes('is not JSON') && !inspect(error).includes('unter'),
      text,
    );
});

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
  const message = /^a file is not JSON: .*line 3 column 12/;
  assert.throws(() => parseJsonTexts('{"a": 1}\n\n{ "b": "c" "d": 1 }', 'a file'), { message });
});
