/** A uid identifies a job. In a run ID, the letter after the uid is the trigger: `s` for scheduled, `h` for manual. */
import assert from 'node:assert/strict';
import {
  attemptIdOf,
  hashKey,
  isJobName,
  isNodeName,
  parseAttemptId,
  parseRunId,
  parseUid,
  runIdOf,
  uidFromKey,
  uidKey,
  uidOf,
} from '../../src/jobs/ids.ts';
import { fc } from '../helpers/seed.ts';
import { test } from '../helpers/slow.ts';
import { hashedRunId } from './hashed-run-id.ts';

const uids = fc.tuple(fc.integer({ min: 0, max: 0xffff }), fc.integer({ min: 0, max: 2 ** 48 - 1 }));
const BEFORE_EPOCH_MS = -1;

test('a uid consists of two base-36 numbers: position and log index', () => {
  assert.equal(uidOf(0, 0), '0-0');
  assert.equal(uidOf(0, 12_345), '0-9ix');
  assert.equal(uidOf(0xffff, 2 ** 48 - 1), '1ekf-2rrvthnxtr');
});

test('uids and their storage keys round-trip, and the keys sort numerically', async () => {
  await fc.assert(
    fc.property(uids, uids, ([position, index], [otherPosition, otherIndex]) => {
      const uid = uidOf(position, index);
      const other = uidOf(otherPosition, otherIndex);

      assert.deepEqual(parseUid(uid), { place: position, index });
      assert.equal(uidFromKey(uidKey(uid)), uid);
      assert.equal(uidKey(uid).length, 15);
      const isBefore = position < otherPosition || (position === otherPosition && index < otherIndex);
      assert.equal(uidKey(uid) < uidKey(other), isBefore);
    }),
  );
});

test('malformed uids and uid keys are rejected', () => {
  for (const text of [
    '',
    '0',
    '0-',
    '-0',
    '00-1',
    '0-01',
    '0-1-2',
    'A-1',
    '0-A',
    '1ekg-0',
    '0-2rrvthnxts',
    ' 0-1',
    '0-1\n',
  ]) {
    assert.equal(parseUid(text), undefined, JSON.stringify(text));
  }
  for (const key of ['', '0-1', '0000-000000000', '0000_0000000000', 'zzzz-0000000000', '0000-zzzzzzzzzz']) {
    assert.equal(uidFromKey(key), undefined, key);
  }
  assert.throws(() => uidKey('x'));
  assert.throws(() => uidOf(-1, 0));
  assert.throws(() => uidOf(0, 2 ** 48));
});

test('`hashKey` returns the first 26 base-32 characters of the SHA-256 hash', () => {
  // The first 26 characters of what `printf abc | sha256sum | xxd -r -p | base32` prints, in lower case.
  assert.equal(hashKey('abc'), 'xj4bnp4pahh6uqkbidpf3lrceo');
  assert.match(hashKey(''), /^[a-z2-7]{26}$/);
  assert.notEqual(hashKey('a'), hashKey('b'));
});

test('a run ID encodes what triggered the run and the key that identifies it', () => {
  const uid = uidOf(0, 42);
  const manualRun = hashedRunId(uid, 'h', 'request-1');

  assert.equal(runIdOf(uid, 's', 1_700_000_000_000), '0-16-s1700000000000');
  assert.deepEqual(parseRunId('0-16-s0'), { uid, cause: 's', key: '0', nominalMs: 0 });
  assert.deepEqual(parseRunId(manualRun), { uid, cause: 'h', key: hashKey('request-1'), nominalMs: null });
  assert.throws(() => runIdOf(uid, 's', BEFORE_EPOCH_MS));
  assert.throws(() => runIdOf(uid, 's', 0.5));
  assert.throws(() => attemptIdOf(manualRun, 0, 0));
  assert.throws(() => attemptIdOf(manualRun, -1, 1));
});

test('run and execution IDs round-trip', async () => {
  await fc.assert(
    fc.property(
      uids,
      fc.constantFrom('h', 'p', 'b'),
      fc.string(),
      fc.nat(8.64e15),
      fc.nat(2 ** 32 - 1),
      fc.integer({ min: 1, max: 2 ** 32 - 1 }),
      ([position, index], cause, key, scheduledMs, ordinal, attempt) => {
        const uid = uidOf(position, index);
        for (const run of [runIdOf(uid, 's', scheduledMs), hashedRunId(uid, cause, key)]) {
          const execution = attemptIdOf(run, ordinal, attempt);

          assert.equal(parseRunId(run)?.uid, uid);
          assert.match(execution, /^[a-z0-9-]+$/);
          assert.deepEqual(parseAttemptId(execution), { run, ordinal, attempt });
          assert.equal(parseRunId(execution), undefined);
          assert.equal(parseAttemptId(run), undefined);
        }
      },
    ),
  );
});

test('malformed run and execution IDs are rejected', () => {
  const hash = hashKey('x');
  const runs = [
    '',
    '0-1',
    '0-1-s',
    '0-1-s01',
    '0-1-s-1',
    '0-1-s1.5',
    '0-1-s9000000000000000',
    '0-1-x5',
    `0-1-h${hash}a`,
  ];
  for (const text of [
    ...runs,
    `0-1-h${hash.slice(1)}`,
    `0-1-h${hash.slice(1)}1`,
    `0-1-H${hash}`,
    '0-1-s1\n',
    '01-1-s5',
  ]) {
    assert.equal(parseRunId(text), undefined, JSON.stringify(text));
  }
  for (const text of [
    '',
    '0-1-s5',
    '0-1-s5-0',
    '0-1-s5-0-0',
    '0-1-s5-00-1',
    '0-1-s5-0-01',
    '0-1-s5--1-1',
    '0-1-x5-0-1',
  ]) {
    assert.equal(parseAttemptId(text), undefined, JSON.stringify(text));
  }
});

test('ID parsers never throw, and accept only the canonical form', { slow: true }, async () => {
  const texts = fc.oneof(
    fc.string(),
    fc.stringMatching(/^[0-9a-z]{0,12}-[0-9a-z]{0,12}(-[shpb]?[0-9a-z]{0,28}){0,4}$/),
  );
  await fc.assert(
    fc.property(texts, (text) => {
      const uid = parseUid(text);
      if (uid !== undefined) assert.equal(uidOf(uid.place, uid.index), text);
      const run = parseRunId(text);
      if (run !== undefined) assert.equal(`${run.uid}-${run.cause}${run.key}`, text);
      const execution = parseAttemptId(text);
      if (execution !== undefined) assert.equal(`${execution.run}-${execution.ordinal}-${execution.attempt}`, text);
    }),
    { numRuns: 1_000 },
  );
});

test('node and job names are validated by character set and length', () => {
  for (const name of ['a', 'node-1', 'web_2', '0', 'x'.repeat(63)]) assert.equal(isNodeName(name), true, name);
  for (const name of ['', 'A', 'a.b', 'ä', 'a b', 'a\n', 'x'.repeat(64)]) assert.equal(isNodeName(name), false, name);
  for (const name of ['job_name', 'straße', 'работа', '作業', 'ʰ', '9', 'x'.repeat(255), 'ä'.repeat(127)]) {
    assert.equal(isJobName(name), true, name);
  }
  for (const name of [
    '',
    'Job',
    'a b',
    'a.b',
    'a/b',
    'Я',
    'a\n',
    '٣',
    'x'.repeat(256),
    'ä'.repeat(128),
    '\ud800',
    '😀',
  ]) {
    assert.equal(isJobName(name), false, JSON.stringify(name));
  }
});
