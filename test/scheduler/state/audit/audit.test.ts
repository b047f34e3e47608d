/** The audit log. A record's `about` is its subject. A caller's `door` is its transport. */
import assert from 'node:assert/strict';
import {
  AUDIT_LISTS,
  AUDIT_MAX,
  type AuditList,
  type AuditRow,
} from '../../../../src/scheduler/state/model/audit-rows.ts';
import { encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeJob, SECOND_MS } from '../../machine.ts';

const ANN = { door: 'http', name: 'ann', address: '10.0.0.7' } as const;
const DAY_MS = 24 * 60 * MINUTE_MS;

function setup(): Machine {
  const machine = new Machine();
  machine.caller = { by: ANN };
  return machine;
}

function auditRows({ state }: Machine, list: AuditList = 'change'): readonly AuditRow[] {
  const { first = 0, next = 0 } = state.meta.audit?.[list] ?? {};
  return Array.from({ length: next - first }, (_, offset) => state.get(keys.audit(list, first + offset))).flatMap(
    (row) => row ?? [],
  );
}

/** The rows without their type, index, time and caller. */
function detailsOf(rows: readonly AuditRow[]): readonly object[] {
  return rows.map(({ type: _type, index: _index, atMs: _at, by: _by, ...rest }) => rest);
}

test('the audit log records each change with its caller, log index and changed fields', () => {
  const machine = setup();
  machine.node('n1');

  machine.put({ schedule: '@hourly' });
  machine.put({ schedule: '@daily', executorConfig: { command: 'date', shell: 'true' } });
  machine.submit({ type: 'toggle-job', name: 'job', disabled: true });
  machine.submit({
    type: 'set-pause',
    of: { type: 'label', label: ['team', 'db'] },
    pause: { untilMs: null, reason: 'moving' },
  });
  machine.submit({ type: 'set-pause', of: { type: 'label', label: ['team', 'db'] }, pause: null });
  machine.submit({ type: 'drain-node', name: 'n1' });
  machine.submit({ type: 'set-limit', name: 'db', units: 3 });
  machine.submit({ type: 'set-limit', name: 'db', units: 4 });
  machine.submit({ type: 'set-limit', name: 'db', units: null });
  machine.submit({ type: 'set-settings', settings: { defaultZone: 'Europe/Berlin' } });
  machine.submit({
    type: 'note-results',
    results: [{ name: 'job', successCount: 2, errorCount: 0, lastSuccessMs: null, lastErrorMs: null, status: '' }],
  });
  machine.submit({ type: 'forget-runs', name: 'job' });
  machine.submit({ type: 'delete-job', name: 'job' });

  const rows = auditRows(machine);
  assert.deepEqual(detailsOf(rows), [
    { operation: 'put', about: 'job' },
    { operation: 'put', about: 'job', fields: ['schedule', 'executorConfig.command', 'executorConfig.shell'] },
    { operation: 'disable', about: 'job', fields: ['disabled'] },
    { operation: 'pause', about: 'team=db', after: { reason: 'moving', untilMs: null } },
    { operation: 'resume', about: 'team=db', before: { reason: 'moving', untilMs: null } },
    { operation: 'node-drain', about: 'n1', before: { isDrained: false }, after: { isDrained: true } },
    { operation: 'limit-set', about: 'db', after: { units: 3 } },
    { operation: 'limit-set', about: 'db', before: { units: 3 }, after: { units: 4 } },
    { operation: 'limit-delete', about: 'db', before: { units: 4 } },
    { operation: 'settings-set', about: '', before: { defaultZone: 'UTC' }, after: { defaultZone: 'Europe/Berlin' } },
    { operation: 'note-results', about: 'job' },
    { operation: 'delete-executions', about: 'job', before: { successCount: 2 }, after: { successCount: 0 } },
    { operation: 'delete', about: 'job' },
  ]);
  assert.deepEqual(rows[0]?.by, ANN);
  assert.equal(rows.at(-1)?.index, machine.state.meta.appliedIndex);
  checkState(machine);
});

test('audit records contain no token hashes or secret values', () => {
  const machine = setup();

  machine.submit({ type: 'set-record', kind: 'token', name: 'ci', value: { hash: 'a1b2', role: 'runner' } });
  machine.submit({ type: 'set-record', kind: 'secret', name: 'db', value: { sealed: 'c3d4' } });
  machine.submit({ type: 'set-record', kind: 'secret', name: 'db', value: { sealed: 'e5f6' } });

  const text = JSON.stringify(auditRows(machine));
  assert.match(text, /"operation":"token-create","about":"ci","after":\{"role":"runner"/);
  assert.doesNotMatch(text, /a1b2|c3d4|e5f6/);
});

test('a bulk save is audited per changed job, and a request for an unknown job is not audited', () => {
  const machine = setup();
  machine.put({ name: 'old' });
  const puts = ['old', 'new-1', 'new-2'].map((name) => ({ job: makeJob({ name }), runOnCreate: false }));

  machine.submit({ type: 'put-jobs', jobs: puts });
  machine.submit({ type: 'delete-job', name: 'nobody' });

  assert.deepEqual(
    auditRows(machine).map(({ about }) => about),
    ['old', 'new-1', 'new-2'],
  );
});

test('a manual run adds one small row to the run audit list, and a repeated request adds none', () => {
  const machine = setup();
  machine.node('n1');
  machine.put();
  machine.flush();

  const result = machine.submit({ type: 'run-job', name: 'job' }, 'same');
  const written = machine.state.unflushedKeys();
  machine.submit({ type: 'run-job', name: 'job' }, 'same');

  const rows = auditRows(machine, 'run');
  assert.deepEqual(detailsOf(rows), [{ operation: 'run', about: 'job', run: result.type === 'run' && result.run.id }]);
  assert.equal(written.filter((key) => key.startsWith('audit/')).length, 1);
  const bytes = encodeRow(rows[0] as AuditRow).length;
  assert.ok(bytes < 200, `${bytes} bytes`);
});

test('up to 60 denied requests a minute are audited individually, and the rest share one row', () => {
  const machine = setup();
  const refusal = { operation: 'delete', about: 'job', isRefused: true, by: { door: 'http', name: 'bob' } } as const;

  for (let batch = 0; batch < 3; batch += 1) {
    machine.submit({
      type: 'note',
      notes: [...Array(30).fill(refusal), { operation: '', about: '', isRefused: true, count: 100 }],
    });
    machine.nowMs += SECOND_MS;
  }
  const rows = auditRows(machine, 'refusal');
  machine.nowMs += MINUTE_MS;
  machine.submit({ type: 'note', notes: [refusal] });

  assert.equal(rows.length, 61);
  assert.deepEqual(
    rows.flatMap(({ count }) => count ?? []),
    [330],
  );
  assert.equal(rows[0]?.by?.name, 'bob');
  assert.equal(auditRows(machine, 'refusal').length, 62);
  checkState(machine);
});

test('expired audit records are removed oldest first, three per list and log entry', () => {
  const machine = setup();
  for (let retries = 0; retries < 10; retries += 1) machine.put({ retries });
  machine.nowMs += 91 * DAY_MS;
  machine.submit({ type: 'set-limit', name: 'db', units: 3 });

  assert.equal(auditRows(machine).length, 8);
  for (let entry = 0; entry < 3; entry += 1) machine.apply({ type: 'fire', nowMs: machine.nowMs, items: [] });

  assert.deepEqual(
    auditRows(machine).map(({ operation }) => operation),
    ['limit-set'],
  );
  machine.submit({ type: 'set-settings', settings: { keepAuditMs: DAY_MS } });
  machine.nowMs += 2 * DAY_MS;
  machine.apply({ type: 'fire', nowMs: machine.nowMs, items: [] });
  assert.deepEqual(
    AUDIT_LISTS.flatMap((list) => auditRows(machine, list)),
    [],
  );
  checkState(machine);
});

test('an audit list stays within its size limit, however many records one log entry adds', { slow: true }, () => {
  const machine = setup();
  const notes = Array.from({ length: AUDIT_MAX.change + 10 }, (_, offset) => ({
    operation: 'leave',
    about: `${offset}`,
  }));

  machine.submit({ type: 'note', notes });

  const rows = auditRows(machine);
  assert.deepEqual([rows.length, rows[0]?.about], [AUDIT_MAX.change, '10']);
});
