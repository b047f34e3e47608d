import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkExpiry, checkSpace } from '../../../src/api/doctor/outlook-rules.ts';
import { factsOf, formatResults } from './cluster-facts.ts';

const TOKEN = { kind: 'token', name: 'workers', expiresMs: Date.UTC(2031, 0, 2), hasExpired: false } as const;

test('what expires on any node is listed once, as a warning', () => {
  const certificate = { ...TOKEN, kind: 'nats-certificate', name: 'a1', hasExpired: true } as const;
  const server = { report: { expiring: [TOKEN] } };

  const results = checkExpiry(factsOf({ s2: server, s3: server, a1: { report: { expiring: [certificate] } } }));

  assert.equal(
    formatResults(results),
    'ok: the token workers expires at 2031-01-02T00:00:00Z\nok: the NATS certificate of a1 expired at 2031-01-02T00:00:00Z',
  );
  assert.ok(results.every(({ advice }) => advice !== null));
});

test('incomplete, silent and malformed reports do not change the exit status', () => {
  const expiring = [null, { ...TOKEN, kind: 'constructor' }, { ...TOKEN, expiresMs: 1e99 }] as never;
  const facts = factsOf({ s2: { isSilent: true }, s3: null, a1: { report: { expiring } }, a2: null });

  for (const check of [checkExpiry, checkSpace])
    assert.match(formatResults(check(facts)), /^ok: no .*; not checked on s1, s2$/);
});

test('disks that are low or filling up cause a warning', () => {
  const facts = factsOf({
    s2: { report: { diskRemainingSeconds: 260_000 } },
    a1: { report: { diskRemainingSeconds: 0 } },
  });

  assert.equal(formatResults(checkSpace(facts)), 'ok: disk space runs low on s2 (in about 3 days), a1 (now)');
});
