import assert from 'node:assert/strict';
import test from 'node:test';
import { findCulprit } from '../../src/executors/functions/memory-culprit.ts';
import { BodyStart, matchesBody } from '../../src/executors/http/system-http-body.ts';
import { tailText } from '../../src/executors/results/finishes.ts';
import { Tombstones } from '../../src/executors/results/outbox.ts';
import { Tail } from '../../src/executors/tail.ts';
import { fc } from '../helpers/seed.ts';

test('an output tail buffer keeps the last bytes written, and counts all bytes', async () => {
  const property = fc.property(
    fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 600 }),
    fc.integer({ min: 1, max: 100 }),
    (writes, bytesMax) => {
      const tail = new Tail(bytesMax);
      for (const bytes of writes) tail.write(bytes);

      const allBytes = Buffer.concat(writes);
      assert.equal(tail.totalBytes, allBytes.length);
      assert.deepEqual(
        Buffer.from(tail.read()),
        Buffer.from(allBytes.subarray(Math.max(0, allBytes.length - bytesMax))),
      );
    },
  );

  await fc.assert(property);
});

test('an output tail buffer is read from the given offset, or from the oldest byte that it still has', async () => {
  const property = fc.property(
    fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 600 }),
    fc.integer({ min: 1, max: 100 }),
    fc.nat(3_000),
    fc.integer({ min: 1, max: 50 }),
    (writes, capacity, from, bytesMax) => {
      const tail = new Tail(capacity);
      for (const bytes of writes) tail.write(bytes);

      const part = tail.readFrom(from, bytesMax);

      const allBytes = Buffer.concat(writes);
      const start = Math.min(allBytes.length, Math.max(from, allBytes.length - capacity));
      assert.deepEqual([part.from, part.writtenBytes], [start, allBytes.length]);
      assert.deepEqual(Buffer.from(part.bytes), Buffer.from(allBytes.subarray(start, start + bytesMax)));
    },
  );

  await fc.assert(property);
});

test('the text of an output tail buffer never starts in the middle of a character', async () => {
  const property = fc.property(fc.string({ unit: 'grapheme' }), fc.integer({ min: 4, max: 40 }), (text, bytesMax) => {
    const tail = tailText(Buffer.from(text), bytesMax);

    assert.ok(text.endsWith(tail));
    assert.ok(Buffer.byteLength(tail) > Math.min(Buffer.byteLength(text), bytesMax) - 4);
  });

  await fc.assert(property);
});

test('`findCulprit` blames excess memory on a function call large enough to explain it, else on the largest unresponsive call, else on the largest call', () => {
  const responsive = { memoryBytes: 300, silentMs: 0 };
  const small = { memoryBytes: 10, silentMs: 0 };
  const unresponsive = { memoryBytes: 20, silentMs: 500 };

  assert.equal(findCulprit([small, responsive, unresponsive], 200), responsive);
  assert.equal(findCulprit([small, responsive, unresponsive], 400), unresponsive);
  assert.equal(findCulprit([small, responsive], 400), responsive);
  assert.equal(findCulprit([], 400), undefined);
});

test('tombstones last for their retention time, and the older half is dropped at the size limit', () => {
  const tombstones = new Tombstones({ keepMs: 100, countMax: 4 });
  tombstones.add('a', 'cancelled', 0);
  tombstones.expire(100);
  assert.equal(tombstones.get('a')?.why, 'cancelled');
  tombstones.expire(200);
  assert.equal(tombstones.get('a'), undefined);

  for (const name of ['b', 'c', 'd', 'e', 'f']) tombstones.add(name, 'over', 200);

  assert.deepEqual(
    ['b', 'c', 'd', 'e', 'f'].map((name) => tombstones.get(name)?.why),
    [undefined, undefined, 'over', 'over', 'over'],
  );
});

test('a truncated HTTP response body ends at a character boundary', () => {
  const bodyPrefix = new BodyStart(7);
  for (const text of ['ab', 'cdé', 'é', 'more', 'and more']) bodyPrefix.write(Buffer.from(text));

  assert.equal(bodyPrefix.text(), 'abcdé');
});

test('a regular expression with catastrophic backtracking is aborted, without affecting the next match', () => {
  const matches = (source: string, body: string, flags = '') => matchesBody({ source, flags }, body);

  assert.equal(matches('a+b', 'xaab'), true);
  assert.equal(matches('^b', 'ab'), false);
  assert.equal(matches('(a+a+)+b', 'a'.repeat(60)), 'too-slow');
  assert.equal(matches('ok', 'OK', 'i'), true);
});
