import assert from 'node:assert/strict';
import { compactJson } from '../../../src/base/json/json-parts.ts';
import { scanWholeJson } from '../../../src/base/json/json-text.ts';
import { isJson } from '../../../src/base/text/decode.ts';
import { depthOfJson } from '../../../src/base/text/json-depth.ts';
import { jsonTexts } from '../../helpers/json-texts.ts';
import { fc } from '../../helpers/seed.ts';
import { casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';

test('a scan accepts the objects and arrays that JSON.parse accepts, and knows their other spellings', () => {
  const agrees = (text: string): void => {
    const json = scanWholeJson(text, 32);

    const isValid = /^[[{]/.test(text) && isJson(text) && depthOfJson(text) <= 32;
    assert.equal(json !== undefined, isValid && !compactJson(text).includes('"__proto__":'));
    if (json === undefined) return;
    assert.equal(json.compact, compactJson(text));
    assert.equal(json.canonical, JSON.stringify(JSON.parse(text)));
    assert.equal(json.written.length + json.escapes + 2, JSON.stringify(json.written).length);
  };

  fc.assert(fc.property(jsonTexts, agrees), { numRuns: casesBySize(8_000) });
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
