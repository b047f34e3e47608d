import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Facts } from '../../../src/api/doctor/facts.ts';
import { GO_LIVE_RULES } from '../../../src/api/doctor/go-live-rules.ts';
import type { BackupReport, ServerReport } from '../../../src/api/doctor/node-report.ts';
import { BACKUPS, factsOf, jobOf, linesOf } from './cluster-facts.ts';

const HOUR_MS = 3_600_000;
const ahead = (aheadMs: number, errorMs = 1) => ({ clock: { aheadMs, errorMs } });
const backups = (change: Partial<BackupReport>) => ({ server: { backups: { ...BACKUPS, ...change } } });
const everywhere = (change: { readonly server: Partial<ServerReport> }) => ({ s1: change, s2: change, s3: change });
const LITERAL = { server: { literalPayloads: true } };
const QUEUES = { jobs: [jobOf('report'), jobOf('mail', { isQueue: true })] };

const CASES: readonly (readonly [keyof typeof GO_LIVE_RULES, string, Facts, RegExp])[] = [
  ['clocks', 'small differences pass', factsOf({ s2: ahead(400), a1: ahead(-900) }), /^ok/],
  ['clocks', 'a late agent fails', factsOf({ a2: ahead(-2_497) }), /^failed: .*: a2 \(2\.5 s behind\)$/],
  [
    'clocks',
    'the responding server is blamed if all others differ from it',
    factsOf({ s1: ahead(0, 0), s2: ahead(-5_000), s3: ahead(-5_000), a1: ahead(-5_000), a2: ahead(-5_000) }),
    /^failed: .*: s1 \(5\.0 s ahead\)$/,
  ],
  ['clocks', 'a slow reply is unknown', factsOf({ a1: ahead(1_200, 800) }), /^unknown: a1 replied too slowly/],
  ['clocks', 'an older agent is unknown', factsOf({ a1: { isSilent: true } }), /^unknown: no report from a1$/],
  ['clocks', 'workers are not asked', factsOf({ w1: { isWorker: true, isSilent: true } }), /^ok/],
  ['disks', 'the limit passes', factsOf({ s2: { server: { syncMs: 50 } } }), /^ok: .* 50\.0 ms/],
  ['disks', 'a slow disk fails', factsOf({ s2: { server: { syncMs: 51 } } }), /^failed: .* on s2 \(51 ms\)$/],
  ['disks', 'a failed write fails', factsOf({ s3: { server: { syncMs: null } } }), /^failed: a test write .* s3$/],
  ['backups', 'a recent one passes', factsOf(everywhere(backups({ ageMs: 25 * HOUR_MS }))), /^ok/],
  [
    'backups',
    'an overdue one fails',
    factsOf(everywhere(backups({ ageMs: 25 * HOUR_MS + 1 }))),
    /^failed: there is no recent backup .* s1, s2, s3$/,
  ],
  ['backups', 'none fails', factsOf(everywhere(backups({ ageMs: 'none' }))), /^failed: there is no recent/],
  [
    'backups',
    'none before the first job is unknown',
    factsOf(everywhere(backups({ ageMs: 'none' })), { hasJobs: false }),
    /^unknown/,
  ],
  [
    'backups',
    'a local directory fails',
    factsOf({ s2: backups({ ageMs: 'none' }) }),
    /^failed: .* not visible on s2, so backup-dir is not shared$/,
  ],
  [
    'backups',
    'a server without a schedule fails',
    factsOf({ s3: { server: { backups: null } } }),
    /^failed: no backups are scheduled on s3$/,
  ],
  [
    'backups',
    'different locations fail',
    factsOf({ s1: backups({ location: 'other' }) }),
    /^failed: backup-dir differs/,
  ],
  [
    'backups',
    'an unreadable location fails',
    factsOf({ s1: backups({ ageMs: 'unreadable' }) }),
    /^failed: backup-dir cannot be read on s1$/,
  ],
  ['backups', 'a slow location is unknown', factsOf({ s1: backups({ ageMs: 'timeout' }) }), /^unknown: .* on s1$/],
  ['notifications', 'a job may opt out', factsOf({}, { jobs: [jobOf('quiet', { onFailure: 'chosen' })] }), /^ok/],
  [
    'notifications',
    'no channel fails',
    factsOf({ s2: { server: { notifications: null } } }),
    /^failed: no notification channel .* s2$/,
  ],
  [
    'notifications',
    'different rules fail',
    factsOf({ s2: { server: { notifications: 'other' } } }),
    /^failed: .* differ/,
  ],
  [
    'notifications',
    'jobs without recipients fail',
    factsOf({}, { jobs: [jobOf('a', { onFailure: 'nobody' }), jobOf('b', { onFailure: 'unknown-channel' })] }),
    /^failed: nobody .*: a\nfailed: notify refers .*: b$/,
  ],
  ['notifications', 'abandoned ones fail', factsOf({}, { undelivered: 2 }), /^failed: 2 notifications could not/],
  [
    'versions',
    'one version passes',
    factsOf({ w1: { isWorker: true, version: '0.3.0' } }),
    /^ok: all nodes run 0\.10\.0$/,
  ],
  [
    'versions',
    'two versions fail',
    factsOf({ a2: { version: '0.9.0' } }),
    /^failed: .*0\.10\.0 on s1, s2, s3, a1; 0\.9\.0 on a2$/,
  ],
  ['versions', 'a low feature level fails', factsOf({}, { cluster: { feature_level: 9 } }), /^failed: .* level 9/],
  [
    'versions',
    'a server that was never seen is unknown',
    factsOf({ s3: { version: '', isSilent: true } }),
    /^unknown: .* s3$/,
  ],
  ['tokens', 'named tokens pass', factsOf(), /^ok/],
  ['tokens', 'single sign-on needs no named token', factsOf({}, { tokens: 0, hasSso: true }), /^ok/],
  ['tokens', 'one shared token fails', factsOf({}, { tokens: 0 }), /^failed: everyone shares/],
  ['tokens', 'an open API fails', factsOf({ s1: { server: { requiresToken: false } } }), /^failed: .* no token on s1$/],
  ['tokens', 'an insufficient role is unknown', factsOf({}, { tokens: null }), /^unknown: only the role admin/],
  ['encryption', 'loopback passes', factsOf({ s1: { report: { http: 'local', nats: 'local' } } }), /^ok/],
  [
    'encryption',
    'plain text fails',
    factsOf({ s1: { report: { http: 'plain' } }, s2: { report: { nats: 'plain' } } }),
    /^failed: the API .* s1\nfailed: NATS .* s2$/,
  ],
  [
    'encryption',
    'the next step of a migration is named',
    factsOf({
      s1: { report: { nats: 'plain', encryption: 'off' } },
      s2: { report: { nats: 'plain', encryption: 'optional' } },
    }),
    /^failed: encryption is off on s1\nfailed: plain text is still accepted on s2$/,
  ],
  [
    'encryption',
    'an agent that could be downgraded fails',
    factsOf({
      ...Object.fromEntries(['s1', 's2', 's3'].map((name) => [name, { report: { encryption: 'required' } }])),
      a1: { report: { nats: 'plain', encryption: 'off' } },
    }),
    /^failed: a false server .* a1$/,
  ],
  [
    'timeouts',
    'a job without one fails',
    factsOf({}, { jobs: [jobOf('a'), jobOf('b', { hasTimeLimit: false })] }),
    /^failed: .*: b$/,
  ],
  ['isolation', 'isolated jobs pass', factsOf({}), /^ok/],
  ['isolation', 'a shared user fails', factsOf({ a2: { report: { sharesUser: true } } }), /^failed: .* on a2$/],
  ['timeouts', 'unread jobs are unknown', factsOf({}, { unreadJobs: 1 }), /^unknown/],
  ['payloads', 'queues alone pass', factsOf({}, QUEUES), /^ok/],
  ['payloads', 'secrets alone pass', factsOf({}, { hasSecrets: true }), /^ok/],
  [
    'payloads',
    'secrets and queues get a warning',
    factsOf({}, { ...QUEUES, hasSecrets: true }),
    /^ok: without literal-payloads.*: mail$/,
  ],
  ['payloads', 'literal payloads pass', factsOf(everywhere(LITERAL), { ...QUEUES, hasSecrets: true }), /^ok/],
  [
    'payloads',
    'servers that disagree fail, also if one lacks the setting',
    factsOf({ s1: LITERAL, s2: { server: { literalPayloads: false } } }),
    /^failed: literal-payloads is set on s1, but not on s2, s3$/,
  ],
  ['payloads', 'a silent server is unknown', factsOf({ ...everywhere(LITERAL), s2: { isSilent: true } }), /^unknown/],
];

for (const [check, name, facts, expected] of CASES)
  test(`${check}: ${name}`, () => assert.match(linesOf(GO_LIVE_RULES[check](facts)), expected));

test('no check that depends on reports passes while a server sends none', () => {
  const facts = factsOf({ s2: { isSilent: true } });

  for (const check of ['clocks', 'disks', 'backups', 'notifications', 'tokens', 'encryption', 'isolation'] as const)
    assert.equal(linesOf(GO_LIVE_RULES[check](facts)), 'unknown: no report from s2', check);
});
