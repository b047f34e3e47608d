import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type JsonOut, parseJson, writeJson, writePrettyJson } from '../../src/api/json.ts';
import { readInstant, writeInstant } from '../../src/jobs/schedule/time/instant.ts';
import { fc } from '../helpers/seed.ts';

test('JSON round-trips in compact and pretty form', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const expected = JSON.stringify(value);
      assert.equal(writeJson(value as JsonOut), expected);
      assert.equal(JSON.stringify(JSON.parse(writePrettyJson(value as JsonOut))), expected);
    }),
  );
});

test('integers of any size are written exactly', async () => {
  await fc.assert(
    fc.property(fc.bigInt(), (value) => {
      assert.equal(writeJson({ group: [value] }), `{"group":[${value}]}`);
    }),
  );
});

test('strings and numbers are written as by JSON.stringify', async () => {
  const text = fc.oneof(fc.string({ unit: 'binary' }), fc.string({ unit: 'grapheme', maxLength: 300 }));
  const value = fc.oneof(text, fc.double(), fc.constant(-0), fc.dictionary(text, fc.oneof(text, fc.double())));
  await fc.assert(
    fc.property(value, (sample) => {
      assert.equal(writeJson(sample), JSON.stringify(sample));
    }),
  );
});

test('absent fields are omitted', () => {
  assert.equal(writeJson({ a: undefined, b: null }), '{"b":null}');
  assert.equal(writePrettyJson({ a: undefined, b: [1n, {}] }), '{\n    "b": [\n        1,\n        {}\n    ]\n}');
});

test('bytes are read as JSON, with a byte order mark or without', () => {
  assert.deepEqual(parseJson(Buffer.from('\ufeff{"a":1}')), { a: 1 });
});

for (const [text, expected] of [
  ['2026-12-24T18:00:00Z', '2026-12-24T18:00:00Z'],
  ['2026-12-24T18:00:00.120000000Z', '2026-12-24T18:00:00.12Z'],
  ['2026-12-24T18:00:00.123456789+01:00', '2026-12-24T17:00:00.123Z'],
  ['2026-12-24T18:00', '2026-12-24T18:00:00Z'],
  ['2026-12-24 18:00:05Z', '2026-12-24T18:00:05Z'],
  ['2026-12-24 18:00:05 +01:00', '2026-12-24T17:00:05Z'],
  ['2026-12-24', '2026-12-24T00:00:00Z'],
] as const) {
  test(`the timestamp ${text} is parsed as ${expected}`, () => {
    assert.equal(writeInstant(Number(readInstant(text))), expected);
  });
}

test("Go's zero time parses as null, and invalid times are rejected", () => {
  assert.equal(readInstant('0001-01-01T00:00:00Z'), null);
  for (const text of ['', 'now', '2026-02-30T00:00:00Z', '2026-02-30', '2026-12-24T25:00']) {
    assert.equal(readInstant(text), undefined, text);
  }
});
