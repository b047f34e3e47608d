import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { FailedAttempt } from '../../../src/jobs/runs/failure-cause.ts';
import { FINGERPRINT_LENGTH_MAX, recordError } from '../../../src/jobs/runs/fingerprint.ts';
import { level17Error } from '../../../src/scheduler/state/failures/level-17-errors.ts';
import { projectRoot } from '../../helpers/project-root.ts';

/** The real output of a program on Debian 12 against local files and servers, with shortened paths. */
interface Recording {
  /** Recordings share it if an operator would retry them together; model-labelled. */
  readonly group: string;
  readonly command: string;
  readonly exitCode: number;
  readonly output: string;
}

const RECORDINGS: readonly Recording[] = JSON.parse(
  readFileSync(join(projectRoot(), 'test/jobs/runs/recorded-groups.json'), 'utf8'),
);

function exited(outputTail: string, exitCode = 1): FailedAttempt {
  return { state: 'failed', reason: '', exitCode, signal: null, outputTail };
}

function fingerprintOf(reason: string): string {
  return recordError({ state: 'failed', reason, exitCode: null, signal: null, outputTail: '' }).fingerprint;
}

/** The recordings that are not grouped with exactly those that have their label. */
function misgrouped(rule: (attempt: FailedAttempt) => string): readonly Recording[] {
  const patterns = RECORDINGS.map(({ output, exitCode }) => rule(exited(output, exitCode)));
  return RECORDINGS.filter(({ group }, at) =>
    RECORDINGS.some((other, index) => (other.group === group) !== (patterns[index] === patterns[at])),
  );
}

test('real errors group as labelled, unless only a quoted name tells them apart', () => {
  const wrong = misgrouped((attempt) => recordError(attempt).fingerprint);

  assert.deepEqual(
    [...new Set(wrong.map(({ group }) => group))],
    ['Python: module yaml2', 'Python: module boto', 'psql: duplicate email', 'psql: duplicate ID'],
  );
  assert.deepEqual([RECORDINGS.length, wrong.length], [81, 5]);
});

test('the rule of level 17 misgroups 17 of the real errors', () =>
  assert.equal(misgrouped((attempt) => level17Error(attempt, attempt).pattern).length, 17));

const PATTERNS = [
  ['no customer 4711', 'no customer <n>'],
  ['no customer cus_9s6XKzkNRiz8i3', 'no customer <id>'],
  ['order 0b9f3c1e-52aa-4c1d-9f3e-abcdefabcdef is locked', 'order <id> is locked'],
  ['connect ECONNREFUSED 10.0.3.17:5432', 'connect ECONNREFUSED <n>:<n>'],
  ['timed out after 30000ms', 'timed out after <n>ms'],
  ['mailbox ann.lee+x@example.org is full', 'mailbox <email> is full'],
  ['GET https://ann:pw@api.example.org/users/ann?token=x failed', 'GET https://api.example.org failed'],
  [`can't open "a.png" or 'b.png'`, "can't open <text> or <text>"],
  ['rejected {"to": "ann", "tags": {}} at 2026-03-01T10:00:00.5Z', 'rejected <json> at <time>'],
  ['exit code 137: status 503 for item 503', 'exit code 137: status 503 for item <n>'],
  ['the query returned 450 rows', 'the query returned <n> rows'],
  ['incomplete: got 450 of 900', 'incomplete: got <n> of <n>'],
  ['expected 600, got 450', 'expected <n>, got <n>'],
  ['redis1 refused', 'redis<n> refused'],
  ['bad sha1', 'bad sha<n>'],
  ['invalid code 482913', 'invalid code <n>'],
  ['unknown code "SUMMER"', 'unknown code <text>'],
  ['GET https://example.org/callback?code=kwJxPq&status=open failed', 'GET https://example.org failed'],
] as const;

for (const [error, pattern] of PATTERNS)
  test(`the error '${error}' has the fingerprint '${pattern}', as at level 17`, () => {
    const attempt = { ...exited(''), reason: error };

    assert.deepEqual([fingerprintOf(error), level17Error(attempt, attempt).pattern], [pattern, pattern]);
  });

const CODES = [
  ['declined with code "%"', 'stolen_card', 'processing_error'],
  ["ApiError(code='%', request='abc')", 'stolen_card', 'processing_error'],
  ['declined (code "%") for "ann"', 'stolen_card', 'processing_error'],
  ['{"error":{"code":"card_declined","decline_code":"%"}}', 'stolen_card', 'insufficient_funds'],
  ['msg="charge failed" error=declined decline_code=%', 'stolen_card', 'insufficient_funds'],
  ["rejected: {'error': '%'}", 'invalid_grant', 'slow_down'],
  [String.raw`rejected {"body":"{\"code\":\"%\"}"}`, 'stolen_card', 'processing_error'],
  ['upload failed with code %', 's3_denied', 's3_missing'],
  ['expected 200, got %', '429', '403'],
  ['invalid status %', '429', '403'],
  ['upstream said "status %"', '429', '403'],
  ['request failed, status=%', '429', '403'],
  ['request failed: statusCode: %', '429', '403'],
  ['request failed (%)', '429', '403'],
  ['request failed with %', '429', '403'],
  ['Stripe error %: not now', '429', '403'],
  ['<Response status_code=%>', '429', '403'],
  ['rpc error: code = % desc = no', '14', '7'],
  ['SQLSTATE[%]: the statement failed', '42P01', '23505'],
  ['Prisma failed with code %', 'P2002', 'P2025'],
  ['rejected with code "%"', 'ERR_1001', 'ERR_1002'],
  ['login failed with code "%"', 'AUTH-401', 'AUTH-403'],
  ['upload failed with code "%"', 'S3_NOT_FOUND', 'S3_DENIED'],
  ['declined: code=%', '3ds_required', '2fa_failed'],
  ['the installer failed with code %', '0x80070005', '0x80070002'],
  ['upstream has status %/error', '429', '403'],
  ['Error [%]: closed', 'ERR_HTTP2_STREAM_ERROR', 'ERR_HTTP2_GOAWAY_SESSION'],
  [`${'a long preamble '.repeat(14)}status %`, '429', '403'],
] as const;

for (const [template, ...codes] of CODES)
  test(`a code separates errors such as '${template.slice(-60)}'`, () => {
    const errors = codes.map((code) => template.replace('%', code));

    assert.equal(new Set(errors.map(fingerprintOf)).size, 2);
    assert.equal(new Set(errors.map((error) => recordError(exited(error)).fingerprint)).size, 2);
  });

test("the code in the properties of Node's error separates errors", () => {
  const output = (code: string) =>
    `Error: declined\n    at pay (a.js:1:1) {\n  code: '${code}'\n}\n\nNode.js v26.0.0\n`;

  assert.equal(
    recordError(exited(output('stolen_card'))).fingerprint,
    'exit code 1: Error: declined (code stolen_card)',
  );
});

test("the code in the properties of a handler's error separates errors, but earlier output does not", () => {
  const outputTail = "{\n  status: 'open'\n}\nError: declined\n    at pay (a.js:1:1)\n  code: 'stolen_card'\n";

  const { fingerprint } = recordError({ ...exited(outputTail), exitCode: null, reason: 'declined' });

  assert.equal(fingerprint, 'declined (code stolen_card)');
});

const digest = (index: number, encoding: 'hex' | 'base64'): string =>
  createHash('sha256').update(String(index)).digest(encoding).replace(/\W/g, '');
const IDS: Readonly<Record<string, (index: number) => string>> = {
  'a counter': String,
  'a large number': (index) => String(index ** 4),
  'a prefix and a counter': (index) => `job_${index}`,
  'a name and a counter': (index) => `user${index}`,
  'a short commit hash': (index) => digest(index, 'hex').slice(0, 7),
  'a long hash': (index) => digest(index, 'hex'),
  'a prefix and random characters': (index) => `cus_${digest(index, 'base64').slice(0, 14)}`,
  'a UUID': (index) => digest(index, 'hex').replace(/(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5'),
  'quoted text': (index) => `"${digest(index, 'base64').slice(0, 5)}"`,
};

for (const [kind, idOf] of Object.entries(IDS))
  test(`a thousand errors share a fingerprint if they differ only in ${kind}`, () => {
    const ids = Array.from({ length: 1_000 }, (_, index) => idOf(index));

    for (const template of ['order % was declined with code "stolen_card"', 'sync failed: %', 'unknown zip code %'])
      assert.equal(new Set(ids.map((id) => fingerprintOf(template.replace('%', id)))).size, 1, template);
  });

test('a fingerprint is bounded however many codes the error has', () => {
  const codes = Array.from({ length: 300 }, (_, index) => `{'code': ${index}}`).join();

  assert.equal(recordError(exited(codes)).fingerprint.length, FINGERPRINT_LENGTH_MAX);
});
