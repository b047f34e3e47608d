/** The audit log and job versions, through the API and from the rows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AuditFilter, listAudit } from '../../../src/api/audit/list-audit.ts';
import { jobChanges, writeDocument } from '../../../src/api/jobs/job-diff.ts';
import { deletedJobAt, readVersions } from '../../../src/api/state/job-versions.ts';
import { writeInstant } from '../../../src/jobs/schedule/time/instant.ts';
import { Machine, MINUTE_MS, makeJob, NOON_MS } from '../../scheduler/machine.ts';
import { at, setup } from '../http-transport.ts';
import { diskOf } from '../machine-disk.ts';

const NO_FILTER: AuditFilter = {
  sinceMs: null,
  untilMs: null,
  isWanted: () => true,
  by: '',
  limit: 100,
  cursor: null,
  after: null,
};

/** Ten job saves, each with a manual run and, a minute later, a denied request. */
function machineWithHistory(): Machine {
  const machine = new Machine();
  machine.node('n1');
  for (let retries = 0; retries < 10; retries += 1) {
    machine.caller = { by: { door: 'http', name: retries % 2 === 0 ? 'Ann' : 'bob' } };
    machine.put({ retries });
    machine.submit({ type: 'run-job', name: 'job' });
    machine.nowMs += MINUTE_MS;
    machine.submit({ type: 'note', notes: [{ operation: 'delete', about: 'job', isRefused: true }] });
  }
  return machine;
}

test('the audit log merges changes, runs and denied requests newest first, at any page size', async () => {
  const reader = diskOf(machineWithHistory());
  const expected = (await listAudit(reader, NO_FILTER)).items.map(({ id }) => id);

  const ids: string[] = [];
  for (let cursor: AuditFilter['cursor'] = null; ;) {
    const page = await listAudit(reader, { ...NO_FILTER, limit: 7, cursor });
    ids.push(...page.items.map(({ id }) => id));
    cursor = page.next;
    if (cursor === null) break;
  }

  assert.equal(expected.length, 30);
  assert.deepEqual(expected.slice(0, 4), ['refusal-9', 'run-9', 'change-9', 'refusal-8']);
  assert.deepEqual(ids, expected);
});

test('the audit log is filtered by time, by caller, or to entries since an earlier response', async () => {
  const machine = machineWithHistory();
  const reader = diskOf(machine);

  const { items: entriesInRange } = await listAudit(reader, {
    ...NO_FILTER,
    untilMs: NOON_MS + 2 * MINUTE_MS,
    sinceMs: NOON_MS + MINUTE_MS,
  });
  const { items: entriesByAnn, newest } = await listAudit(reader, { ...NO_FILTER, by: 'ann' });
  machine.put({ retries: 11 });
  const { items: later } = await listAudit(diskOf(machine), { ...NO_FILTER, after: newest });

  assert.deepEqual(
    entriesInRange.map(({ id }) => id),
    ['run-2', 'change-2', 'refusal-1', 'run-1', 'change-1', 'refusal-0'],
  );
  assert.equal(new Set(entriesByAnn.map(({ by }) => by?.name)).size, 1);
  assert.deepEqual(
    later.map(({ id }) => id),
    ['change-10'],
  );
});

test('the audit entry for a job change includes the previous job version, as long as that version is retained', async () => {
  const reader = diskOf(machineWithHistory());

  const { items } = await listAudit(reader, { ...NO_FILTER, isWanted: (_, list) => list === 'change' });

  assert.deepEqual(
    items.slice(0, 2).map(({ versions }) => versions?.map(({ job }) => job.retries)),
    [
      [8, 9],
      [7, 8],
    ],
  );
  assert.equal(items.at(-1)?.versions, undefined);
  assert.equal(readVersions(reader, 'job').length, 10);
  assert.deepEqual(readVersions(reader, 'nobody'), []);
});

test("a version diff uses the API's field names and hides possible secrets", () => {
  const before = makeJob({ schedule: '@hourly', executorConfig: { command: 'a', env: 'A=1' } });
  const after = makeJob({
    schedule: '@daily',
    displayName: 'A',
    executorConfig: { command: 'a', env: 'DB_PASSWORD=hunter2', url: 'amqp://me:hunter2@host' },
  });

  const changes = new Map(jobChanges(before, after).map(({ field, ...values }) => [field, values]));

  const hidden = { before: null, after: null, secret: true };
  assert.deepEqual(Object.fromEntries(changes), {
    displayname: { before: null, after: 'A' },
    schedule: { before: '@hourly', after: '@daily' },
    'executor_config.env': hidden,
    'executor_config.url': hidden,
  });
  assert.deepEqual(writeDocument(after)['displayname'], 'A');
});

test('restoring a version saves all its fields, and the error for an unknown version lists the existing ones', async () => {
  const { call, backend } = setup();
  const { json: job } = await call('POST', '/v1/jobs', {
    name: 'job',
    schedule: '@daily',
    executor: 'shell',
    executor_config: { command: 'date' },
    retries: 2,
  });
  const version = at(job, 'modified_index');

  const restored = await call('POST', `/v1/jobs/job/versions/${version}/restore`);
  const unknown = await call('GET', '/v1/jobs/job/versions/7');
  const unknownJob = await call('GET', '/v1/jobs/nobody/versions');

  assert.equal(restored.status, 201);
  const intent = backend.submissions.at(-1)?.intent;
  assert.equal(intent?.type === 'put-job' && intent.job.retries, 2);
  assert.equal(unknown.status, 404);
  assert.match(String(at(unknown.json, 'detail')), /job 'job' has no version '7'; there are: \d+$/);
  assert.equal(unknownJob.status, 404);
});

test('GET /v1/audit accepts `cursor` for the next page and `after` for newer entries', async () => {
  const { call, backend } = setup();
  const filters: AuditFilter[] = [];
  const originalList = backend.audit.list;
  backend.audit.list = (filter) => {
    filters.push(filter);
    return originalList(filter);
  };

  await call('GET', '/v1/audit?cursor=7.5.2&limit=3');
  await call('GET', '/v1/audit?after=9.6.4');

  assert.deepEqual(
    filters.map(({ cursor, after, limit }) => [cursor, after, limit]),
    [
      [{ change: 7, run: 5, refusal: 2 }, null, 3],
      [null, { change: 9, run: 6, refusal: 4 }, 100],
    ],
  );
});

test("audit entries show old and new values with the API's names and formats", async () => {
  const { call, backend } = setup();
  const [noon, later] = ['2026-11-25T12:00:00Z', '2026-11-25T12:01:00Z'].map((text) => Date.parse(text));
  const [noonText, laterText] = [noon, later].map((atMs = 0) => writeInstant(atMs));
  const cases = [
    ['isDrained', false, true, 'drained', false, true],
    ['untilMs', null, later, 'until', null, laterText],
    ['successCount', 7, 0, 'success_count', 7, 0],
    ['errorCount', 3, 0, 'error_count', 3, 0],
    ['expiresMs', noon, later, 'expires_at', noonText, laterText],
    ['defaultZone', 'UTC', 'Asia/Tokyo', 'default_zone', 'UTC', 'Asia/Tokyo'],
    ['defaultTargets', 'all', 2, 'default_targets', 'all', 2],
    ['keepFiresMs', 60 * MINUTE_MS, 120 * MINUTE_MS, 'keep_fires', '1h0m0s', '2h0m0s'],
    ['keepAuditMs', undefined, 180 * MINUTE_MS, 'keep_audit', null, '3h0m0s'],
    ['pendingRunsMax', 100, 200, 'pending_runs', 100, 200],
    ['units', 4, undefined, 'units', 4, null],
  ] as const;
  const [before = {}, after = {}] = [1, 2].map((column) =>
    Object.fromEntries(cases.map((row) => [row[0], row[column]])),
  );
  backend.auditItems = [
    { id: 'change-1', list: 'change', index: 5, atMs: NOON_MS, operation: 'settings', about: '', before, after },
  ];

  const { json } = await call('GET', '/v1/audit');

  assert.deepEqual(
    at(json, 'items.0.changes'),
    cases.map(([, , , field, before, after]) => ({ field, before, after })),
  );
});

test('if a job name is reused and deleted again, each team sees only the period in which it owned the name', () => {
  const machine = machineWithHistory();
  const times = ['web', 'db'].flatMap((team) => {
    machine.put({ metadata: { team } });
    const createdMs = machine.nowMs;
    machine.submit({ type: 'delete-job', name: 'job' });
    machine.nowMs += MINUTE_MS;
    return [createdMs, createdMs + 1_000];
  });

  const versions = readVersions(diskOf(machine), 'job');

  const teams = times.map((atMs) => deletedJobAt('job', versions, atMs).metadata?.['team']);
  assert.deepEqual(teams, ['web', undefined, 'db', undefined]);
});
