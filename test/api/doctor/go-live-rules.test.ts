/** The production readiness checks of `carillon doctor`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Facts } from '../../../src/api/doctor/facts.ts';
import { GO_LIVE_RULES } from '../../../src/api/doctor/go-live-rules.ts';
import type { BackupReport, ServerReport } from '../../../src/api/doctor/node-report.ts';
import { BACKUPS, factsOf, formatResults, jobOf } from './cluster-facts.ts';

const HOUR_MS = 3_600_000;
const clockAhead = (aheadMs: number, errorMs = 1) => ({ clock: { aheadMs, errorMs } });
const backups = (change: Partial<BackupReport>) => ({ server: { backups: { ...BACKUPS, ...change } } });
const onAllServers = (change: { readonly server: Partial<ServerReport> }) => ({ s1: change, s2: change, s3: change });

const CASES: readonly (readonly [keyof typeof GO_LIVE_RULES, string, Facts, RegExp])[] = [
  ['clocks', 'passes with small clock skew', factsOf({ s2: clockAhead(400), a1: clockAhead(-900) }), /^ok/],
  [
    'clocks',
    'fails if the clock of an agent is behind',
    factsOf({ a2: clockAhead(-2_497) }),
    /^failed: .*: a2 \(2\.5 s behind\)$/,
  ],
  [
    'clocks',
    'blames the responding server if all other clocks differ from its clock',
    factsOf({
      s1: clockAhead(0, 0),
      s2: clockAhead(-5_000),
      s3: clockAhead(-5_000),
      a1: clockAhead(-5_000),
      a2: clockAhead(-5_000),
    }),
    /^failed: .*: s1 \(5\.0 s ahead\)$/,
  ],
  [
    'clocks',
    'is inconclusive if a node replies slowly',
    factsOf({ a1: clockAhead(1_200, 800) }),
    /^unknown: a1 replied too slowly/,
  ],
  [
    'clocks',
    'is inconclusive if an agent sends no report',
    factsOf({ a1: { isSilent: true } }),
    /^unknown: no report from a1$/,
  ],
  ['clocks', 'ignores workers', factsOf({ w1: { isWorker: true, isSilent: true } }), /^ok/],
  [
    'disks',
    'passes with a sync time exactly at the limit',
    factsOf({ s2: { server: { syncMs: 50 } } }),
    /^ok: .* 50\.0 ms/,
  ],
  ['disks', 'fails for a slow disk', factsOf({ s2: { server: { syncMs: 51 } } }), /^failed: .* on s2 \(51 ms\)$/],
  [
    'disks',
    'fails if a test write fails',
    factsOf({ s3: { server: { syncMs: null } } }),
    /^failed: a test write .* s3$/,
  ],
  ['backups', 'passes with a recent backup', factsOf(onAllServers(backups({ ageMs: 25 * HOUR_MS }))), /^ok/],
  [
    'backups',
    'fails if the archive lags',
    factsOf(
      {},
      { cluster: { problems: [{ kind: 'archive-lag', subject: '', text: 'it is behind', advice: 'Fix it.' }] } },
    ),
    /^failed: it is behind$/,
  ],
  [
    'backups',
    'fails if a backup is overdue',
    factsOf(onAllServers(backups({ ageMs: 25 * HOUR_MS + 1 }))),
    /^failed: there is no recent backup .* s1, s2, s3$/,
  ],
  [
    'backups',
    'fails if there is no backup',
    factsOf(onAllServers(backups({ ageMs: 'none' }))),
    /^failed: there is no recent/,
  ],
  [
    'backups',
    'is inconclusive if there are no backups and no jobs yet',
    factsOf(onAllServers(backups({ ageMs: 'none' })), { hasJobs: false }),
    /^unknown/,
  ],
  [
    'backups',
    'fails if backups go to a local directory',
    factsOf({ s2: backups({ ageMs: 'none' }) }),
    /^failed: .* not visible on s2, so backup-dir is not shared$/,
  ],
  [
    'backups',
    'reports a permission error instead of an unshared directory',
    factsOf({ s2: backups({ ageMs: 'none', readError: 'EACCES' }) }),
    /^failed: backup-dir cannot be read on s2: EACCES$/,
  ],
  [
    'backups',
    'is inconclusive until the first backup has finished',
    factsOf({ ...onAllServers(backups({ ageMs: 'none' })), s2: backups({ ageMs: 'none', failure: null }) }),
    /^unknown: the leader has yet to finish a backup$/,
  ],
  [
    'backups',
    'shows why the first backup has failed',
    factsOf({ ...onAllServers(backups({ ageMs: 'none' })), s2: backups({ ageMs: 'none', failure: 'ENOSPC' }) }),
    /^failed: there is no recent backup .*: ENOSPC$/,
  ],
  [
    'backups',
    'warns if a recent file exists, but the leader reports a failure',
    factsOf({ s2: backups({ failure: 'the newest backup is damaged' }) }),
    /^ok: the newest backup is damaged$/,
  ],
  [
    'backups',
    'fails if a server has no backup schedule',
    factsOf({ s3: { server: { backups: null } } }),
    /^failed: no backups are scheduled on s3$/,
  ],
  [
    'backups',
    'fails if servers use different backup locations',
    factsOf({ s1: backups({ location: 'other' }) }),
    /^failed: backup-dir differs/,
  ],
  [
    'backups',
    'fails if the backup location is unreadable',
    factsOf({ s1: backups({ ageMs: 'unreadable' }) }),
    /^failed: backup-dir cannot be read on s1$/,
  ],
  [
    'backups',
    'is inconclusive if the backup location times out',
    factsOf({ s1: backups({ ageMs: 'timeout' }) }),
    /^unknown: .* on s1$/,
  ],
  [
    'notifications',
    'passes if a job has opted out',
    factsOf({}, { jobs: [jobOf('quiet', { onFailure: 'chosen' })] }),
    /^ok/,
  ],
  [
    'notifications',
    'fails if no channel is configured',
    factsOf({ s2: { server: { notifications: null } } }),
    /^failed: no notification channel .* s2$/,
  ],
  [
    'notifications',
    'fails if servers have different rules',
    factsOf({ s2: { server: { notifications: 'other' } } }),
    /^failed: .* differ/,
  ],
  [
    'notifications',
    'fails for jobs without recipients',
    factsOf({}, { jobs: [jobOf('a', { onFailure: 'nobody' }), jobOf('b', { onFailure: 'unknown-channel' })] }),
    /^failed: nobody .*: a\nfailed: notify refers .*: b$/,
  ],
  [
    'notifications',
    'fails if notifications could not be delivered',
    factsOf({}, { undelivered: 2 }),
    /^failed: 2 notifications could not/,
  ],
  [
    'versions',
    'passes if all nodes run the same version',
    factsOf({ w1: { isWorker: true, version: '0.3.0' } }),
    /^ok: all nodes run 0\.10\.0$/,
  ],
  [
    'versions',
    'fails if nodes run different versions',
    factsOf({ a2: { version: '0.9.0' } }),
    /^failed: .*0\.10\.0 on s1, s2, s3, a1; 0\.9\.0 on a2$/,
  ],
  [
    'versions',
    'fails if the feature level is outdated',
    factsOf({}, { cluster: { feature_level: 17 } }),
    /^failed: .* level 17/,
  ],
  [
    'versions',
    'is inconclusive if a server has never been seen',
    factsOf({ s3: { version: '', isSilent: true } }),
    /^unknown: .* s3$/,
  ],
  ['tokens', 'passes with named tokens', factsOf(), /^ok/],
  ['tokens', 'passes with single sign-on and no named tokens', factsOf({}, { tokens: 0, hasSso: true }), /^ok/],
  ['tokens', 'fails if everyone shares one token', factsOf({}, { tokens: 0 }), /^failed: everyone shares/],
  [
    'tokens',
    'fails if a server requires no token',
    factsOf({ s1: { server: { requiresToken: false } } }),
    /^failed: .* no token on s1$/,
  ],
  [
    'tokens',
    'is inconclusive if the caller may not list tokens',
    factsOf({}, { tokens: null }),
    /^unknown: only the role admin/,
  ],
  [
    'encryption',
    'passes for loopback connections',
    factsOf({ s1: { report: { http: 'local', nats: 'local' } } }),
    /^ok/,
  ],
  [
    'encryption',
    'fails for unencrypted connections',
    factsOf({ s1: { report: { http: 'plain' } }, s2: { report: { nats: 'plain' } } }),
    /^failed: the API .* s1\nfailed: NATS .* s2$/,
  ],
  [
    'encryption',
    'gives the next step of a migration to TLS',
    factsOf({
      s1: { report: { nats: 'plain', encryption: 'off' } },
      s2: { report: { nats: 'plain', encryption: 'optional' } },
    }),
    /^failed: encryption is off on s1\nfailed: plain text is still accepted on s2$/,
  ],
  [
    'encryption',
    'fails if an agent could be downgraded to plain text',
    factsOf({
      ...Object.fromEntries(['s1', 's2', 's3'].map((name) => [name, { report: { encryption: 'required' } }])),
      a1: { report: { nats: 'plain', encryption: 'off' } },
    }),
    /^failed: a false server .* a1$/,
  ],
  [
    'timeouts',
    'fails for a job without a timeout',
    factsOf({}, { jobs: [jobOf('a'), jobOf('b', { hasTimeLimit: false })] }),
    /^failed: .*: b$/,
  ],
  ['isolation', 'passes if jobs are isolated', factsOf({}), /^ok/],
  [
    'isolation',
    'fails if jobs run as the same user as their node',
    factsOf({ a2: { report: { sharesUser: true } } }),
    /^failed: .* on a2$/,
  ],
  ['timeouts', 'is inconclusive if some jobs were not read', factsOf({}, { unreadJobs: 1 }), /^unknown/],
];

for (const [check, name, facts, expected] of CASES)
  test(`the ${check} check ${name}`, () => assert.match(formatResults(GO_LIVE_RULES[check](facts)), expected));

test('while a server sends no report, no check that depends on node reports passes', () => {
  const facts = factsOf({ s2: { isSilent: true } });

  for (const check of ['clocks', 'disks', 'backups', 'notifications', 'tokens', 'encryption', 'isolation'] as const)
    assert.equal(formatResults(GO_LIVE_RULES[check](facts)), 'unknown: no report from s2', check);
});
