import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { readBody } from '../../../src/api/json.ts';
import { compactJson } from '../../../src/base/json/json-parts.ts';
import { scannerOf, scanWholeJson } from '../../../src/base/json/json-text.ts';
import { isJson } from '../../../src/base/text/decode.ts';
import { depthOfJson } from '../../../src/base/text/json-depth.ts';
import { jsonTexts } from '../../helpers/json-texts.ts';
import { fc } from '../../helpers/seed.ts';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';

function assertAgrees(text: string): void {
  const json = scanWholeJson(text, 32);

  const isValid = /^[[{]/.test(text) && isJson(text) && depthOfJson(text) <= 32;
  assert.equal(json !== undefined, isValid && !compactJson(text).includes('"__proto__":'));
  if (json === undefined) return;
  assert.equal(json.compact, compactJson(text));
  assert.equal(json.canonical, JSON.stringify(JSON.parse(text)));
  assert.equal(json.written.length + json.escapes + 2, JSON.stringify(json.written).length);
}

test('a scan accepts the objects and arrays that JSON.parse accepts, and knows their other spellings', async () => {
  await fc.assert(fc.property(jsonTexts, assertAgrees), {
    numRuns: bySize({ quick: 2_000, all: 8_000, long: 800_000 }),
  });
});

test('a scan agrees with JSON.parse after any byte is replaced, and a request with invalid UTF-8 is refused', async () => {
  const agrees = (text: string, at: number, byte: number): void => {
    const bytes = Buffer.from(`[${text}]`);
    bytes[at % bytes.length] = byte;

    assertAgrees(bytes.toString());
    if (isUtf8(bytes)) return;
    const body = Buffer.concat([Buffer.from('{"payload":'), bytes, Buffer.from('}')]);
    assert.throws(() => readBody(body, { name: 'payload', isInRuns: false }), /is not UTF-8/);
  };

  await fc.assert(fc.property(jsonTexts, fc.nat(), fc.nat(255), agrees), {
    numRuns: bySize({ quick: 500, all: 2_000, long: 200_000 }),
  });
});

test('a scan never reads what an earlier text has left behind, at any length', () => {
  for (const length of [10, 2 ** 19 - 1, 2 ** 19, 2 ** 19 + 1]) {
    const text = `["${'é'.repeat(length - 4)}"]`;

    for (const end of [length, -1, -2]) assertAgrees(text.slice(0, end));
  }
});

test('two scanners can take turns, and each value has its own facts', () => {
  const [one, other] = [scannerOf('[ "a" ][1]'), scannerOf('{"b":2}')];

  const scans = [one(0, 32), other(0, 32), one(7, 32)];

  assert.deepEqual(
    scans.map((json) => `${json?.compact} ${json?.escapes}`),
    ['["a"] 2', '{"b":2} 2', '[1] 0'],
  );
});

test('a duplicate key is noticed in an object of any size, and after a nested object', () => {
  for (const count of [2, 255, 256, 300]) {
    const text = `{${Array.from({ length: count }, (_, at) => `"k${at}":{"x":1}`)},"k${count - 1}":2}`;

    assert.equal(scanWholeJson(text, 32)?.canonical, JSON.stringify(JSON.parse(text)));
  }
});

test('the compact text escapes a lone surrogate', () => {
  assert.equal(scanWholeJson('["😀\ud800"]', 32)?.compact, '["😀\\ud800"]');
});
