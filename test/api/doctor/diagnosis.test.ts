/** How `carillon doctor` combines and prints its checks of fault tolerance ("survival") and readiness ("go-live"). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkList } from '../../../src/api/doctor/definitions.ts';
import type { Facts } from '../../../src/api/doctor/facts.ts';
import { diagnosisOf } from '../../../src/api/doctor/findings.ts';
import { hasTimeLimit, whoHears } from '../../../src/api/doctor/gather-facts.ts';
import { GO_LIVE_RULES } from '../../../src/api/doctor/go-live-rules.ts';
import { readNodeReport } from '../../../src/api/doctor/node-report.ts';
import { SURVIVAL_RULES } from '../../../src/api/doctor/survival-rules.ts';
import { diagnosisText } from '../../../src/cli/commands/doctor-command.ts';
import { factsOf, jobOf } from './cluster-facts.ts';

function diagnose(facts: Facts, skip?: string) {
  const rules = { ...SURVIVAL_RULES, ...GO_LIVE_RULES };
  return diagnosisOf((check) => rules[check](facts), (skip && checkList.read(skip)) || []);
}

test('a failed check outranks an unknown result, and only the survival checks determine whether the cluster survives losing a machine', () => {
  const verdicts = [
    diagnose(factsOf()),
    diagnose(factsOf({}, { tokens: null })),
    diagnose(factsOf({}, { tokens: 0 })),
    diagnose(factsOf({ s2: { isSilent: true } })),
    diagnose(factsOf({ s2: { isSilent: true }, a2: null })),
  ].map(({ status, survives }) => `${status} ${survives}`);

  assert.deepEqual(verdicts, ['ok yes', 'unknown yes', 'failed yes', 'unknown unknown', 'failed no']);
});

test('skipped checks do not affect the diagnosis, but are mentioned in its text', () => {
  const facts = factsOf({ a2: null }, { tokens: 0 });

  const partlySkipped = diagnose(facts, 'jobs, go-live');
  const allSkipped = diagnose(facts, 'survival,go-live');

  assert.deepEqual(
    [partlySkipped.status, partlySkipped.survives, allSkipped.status, allSkipped.survives],
    ['ok', 'yes', 'unknown', 'unknown'],
  );
  assert.match(diagnosisText(partlySkipped), /machine\? Yes, apart from the skipped checks \(jobs\)\.\n/);
  assert.match(diagnosisText(allSkipped), /Nothing was checked\.\n$/);
  assert.equal(checkList.read('jobs,job'), undefined);
});

test('the diagnosis text contains the verdict, advice below each problem, and a summary', () => {
  const text = diagnosisText(diagnose(factsOf({ a2: null }, { tokens: null })));

  assert.match(text, /^Would this cluster survive the loss of any one machine\? No\.\n {2}ok +quorum /);
  assert.match(text, /\n {2}FAILED +jobs +only a1 can run: report\n +-> Start a node /);
  assert.match(text, /\nFailed: jobs\. Unknown: tokens\.\n$/);
});

test('the diagnosis text does not repeat identical advice', () => {
  const diagnosis = diagnose(factsOf({ s2: { isSilent: true } }));
  const advice = diagnosis.findings.flatMap((finding) => finding.advice ?? []);

  const printed = [...diagnosisText(diagnosis).matchAll(/-> (.*)/g)].map(([, line]) => line);

  assert.ok(advice.length > new Set(advice).size + 1, 'several checks share their advice');
  assert.deepEqual(printed, [...new Set(advice)]);
});

test('an invalid node report is ignored, but unknown fields from newer versions are accepted', () => {
  const report = factsOf().nodes[0]?.reply?.report;

  assert.ok(readNodeReport({ ...report, newer: 1 }, true));
  assert.equal(readNodeReport(report, false), undefined, 'an agent reports as a server');
  for (const invalid of [
    null,
    'text',
    {},
    { ...report, server: null },
    { ...report, server: { ...report?.server, backups: {} } },
  ])
    assert.equal(readNodeReport(invalid, true), undefined);
});

test("a job counts as having a timeout if the job or its executor options set one, or if the HTTP executor's default applies", () => {
  const hasTimeout = (executor: string, timeout?: string, timeoutMs: number | null = null) =>
    hasTimeLimit({ timeoutMs, executor, executorConfig: timeout === undefined ? {} : { timeout } });

  assert.deepEqual(
    [hasTimeout('shell', undefined, 5_000), hasTimeout('shell', '10m'), hasTimeout('http')],
    [true, true, true],
  );
  assert.deepEqual([hasTimeout('shell'), hasTimeout('worker'), hasTimeout('http', '0')], [false, false, false]);
});

test('a job counts as having failure notifications if it has a matching rule or an owner, unless it opts out', () => {
  const rules = [{ labels: { env: 'prod' }, readers: 'people', happenings: ['failed'] }] as const;
  const job = { metadata: null, ownerEmail: '', notify: null };

  assert.equal(whoHears({ ...job, metadata: { env: 'prod' } }, rules), 'notified');
  assert.equal(whoHears({ ...job, metadata: { env: 'test' } }, rules), 'nobody');
  assert.equal(whoHears({ ...job, notify: { on: ['failed'] } }, rules), 'nobody');
  assert.equal(whoHears({ ...job, ownerEmail: 'ann@example.com', notify: { on: ['failed'] } }, rules), 'notified');
  assert.equal(whoHears({ ...job, notify: { on: [] } }, rules), 'chosen');
});

test('a removed check can still be skipped', () => {
  assert.deepEqual(checkList.read('payloads,defaults,clocks'), ['clocks']);
});

test('a warning is shown with its advice, and does not fail the diagnosis', () => {
  const diagnosis = diagnose(factsOf({}, { jobs: [jobOf('mail', { hasQueueSchedules: true })] }));

  assert.equal(diagnosis.status, 'ok');
  assert.match(diagnosisText(diagnosis), /\n {2}WARNING +schedules .*: mail\n +-> Any runner token /);
  assert.match(diagnosisText(diagnosis), /\nWarnings: schedules\.\n$/);
});
