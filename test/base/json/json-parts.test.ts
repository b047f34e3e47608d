import assert from 'node:assert/strict';
import { type JsonOut, writeJson } from '../../../src/api/json.ts';
import { compactJson, membersOf, parseExactly, partsOf } from '../../../src/base/json/json-parts.ts';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

test('partsOf and membersOf split any JSON array or object into its elements', { slow: true }, async () => {
  const name = fc.string({ unit: 'binary' });
  await fc.assert(
    fc.property(fc.array(fc.jsonValue()), fc.dictionary(name, fc.jsonValue()), fc.nat(3), (list, object, indent) => {
      const items = partsOf(JSON.stringify(list, null, indent));
      const members = [...membersOf(JSON.stringify(object, null, indent))];

      const normalize = (text: string): string => JSON.stringify(JSON.parse(text));
      assert.deepEqual(
        items.map(normalize),
        list.map((item) => JSON.stringify(item)),
      );
      assert.deepEqual(
        members.map(([key, text]) => [key, normalize(text)]),
        Object.entries(object).map(([key, value]) => [key, JSON.stringify(value)]),
      );
    }),
  );
});

test('compactJson matches JSON.stringify, but preserves number literals, key order and duplicate keys', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'binary' }), (value) => {
      assert.equal(compactJson(JSON.stringify(value, null, 2)), JSON.stringify(value));
    }),
  );
  const text = '{ "b": 12345678901234567890, "10": 1.0, "2": -0, "e": 1e400, "t": "\\u00e9 \\/ 1.0", "b": 1 }';
  assert.equal(compactJson(text), '{"b":12345678901234567890,"10":1.0,"2":-0,"e":1e400,"t":"é / 1.0","b":1}');
});

test('parseExactly round-trips JSON and keeps large integers exact', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'binary' }), (value) => {
      const parsed = parseExactly(JSON.stringify(value, null, 2));
      assert.equal(writeJson(parsed as JsonOut), JSON.stringify(value));
    }),
  );
  assert.deepEqual(parseExactly('{"a": [12345678901234567890, 1e30, 8]}'), { a: [12345678901234567890n, 1e30, 8] });
});
