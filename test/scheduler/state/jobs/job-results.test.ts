/** Importing a job's results (`note-results`) and clearing its history (`forget-runs`). */
import assert from 'node:assert/strict';
import { statusRow } from '../../../../src/scheduler/state/core/apply-context.ts';
import type { ImportedResults } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState, rowsOf } from '../../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../machine.ts';

const IMPORTED_RESULTS: ImportedResults = {
  name: 'job',
  successCount: 12,
  errorCount: 3,
  lastSuccessMs: NOON_MS - 5_000,
  lastErrorMs: NOON_MS - 9_000,
  status: 'success',
};

/** A job with `runs` finished runs, of which every third failed. */
function withRuns(runs: number, keepRuns = 1_000) {
  const machine = new Machine();
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '0 * * * * *', keepRuns });
  for (let run = 0; run < runs; run += 1) {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [node]);
    machine.finish(`${uid}-s${machine.nowMs}-0-1`, run % 3 === 0 ? 'failed' : 'succeeded');
  }
  return { machine, uid, node };
}

test("importing a job's counters and last results is idempotent", () => {
  const machine = new Machine();
  const uid = machine.put();

  for (const results of [[IMPORTED_RESULTS], [IMPORTED_RESULTS, { ...IMPORTED_RESULTS, name: 'other' }]]) {
    const imported = machine.submit({ type: 'note-results', results });
    const { successCount, errorCount, lastSuccessMs, lastErrorMs, status } = statusRow(machine.state, uid);

    assert.deepEqual({ name: 'job', successCount, errorCount, lastSuccessMs, lastErrorMs, status }, IMPORTED_RESULTS);
    assert.deepEqual(
      imported.type === 'jobs' && imported.jobs.map((job) => job.type),
      results.map(({ name }) => (name === 'job' ? 'job' : 'refused')),
    );
  }
  checkState(machine);
});

test('imported results do not overwrite newer ones', () => {
  const { machine, uid } = withRuns(1);

  machine.submit({ type: 'note-results', results: [{ ...IMPORTED_RESULTS, errorCount: 0 }] });

  const { successCount, errorCount, lastErrorMs, status } = statusRow(machine.state, uid);
  assert.deepEqual(
    [successCount, errorCount, lastErrorMs === IMPORTED_RESULTS.lastErrorMs, status],
    [12, 1, false, 'failed'],
  );
});

test("clearing a job's history deletes finished runs and counters, but keeps active runs and schedule outcomes", {
  slow: true,
}, () => {
  const { machine, uid, node } = withRuns(400);
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [node]);
  const activeRunKey = `s${machine.nowMs}`;
  const fires = rowsOf(machine, uid).filter((key) => key.startsWith('fire/'));

  machine.submit({ type: 'forget-runs', name: 'job' });
  assert.ok(machine.state.has(keys.purge(uid)), 'a large history is purged incrementally');
  while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });

  const { successCount, errorCount, lastSuccessMs, status, openRuns } = statusRow(machine.state, uid);
  assert.deepEqual([successCount, errorCount, lastSuccessMs, status, openRuns], [0, 0, null, '', 1]);
  const rows = rowsOf(machine, uid);
  assert.deepEqual(
    rows.filter((key) => /^(?:run|history|failed)\//.test(key)),
    [keys.run(uid, activeRunKey)],
  );
  assert.deepEqual(
    rows.filter((key) => key.startsWith('fire/')),
    fires,
  );
  checkState(machine);
  machine.finish(`${uid}-${activeRunKey}-0-1`, 'succeeded');
  assert.equal(statusRow(machine.state, uid).successCount, 1);
  checkState(machine);
});

test('clearing the history again during a purge leaves no runs or older failures behind', { slow: true }, () => {
  const { machine, uid } = withRuns(300, 250);
  machine.submit({ type: 'forget-runs', name: 'job' });
  assert.ok(machine.state.has(keys.failed(uid, 0)), 'the older failures are not purged yet');

  machine.submit({ type: 'forget-runs', name: 'job' });
  while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });

  assert.deepEqual(
    rowsOf(machine, uid).filter((key) => /^(?:run|history|failed)\//.test(key)),
    [],
  );
  checkState(machine);
});

test('a job that is deleted while its runs are being deleted leaves no rows', { slow: true }, () => {
  const { machine, uid } = withRuns(400);
  machine.submit({ type: 'forget-runs', name: 'job' });
  machine.submit({ type: 'forget-runs', name: 'job' });

  machine.submit({ type: 'delete-job', name: 'job' });
  while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });

  assert.deepEqual(rowsOf(machine, uid), []);
  checkState(machine);
});

test('a small history is deleted immediately', () => {
  const { machine, uid } = withRuns(3);

  machine.submit({ type: 'forget-runs', name: 'job' });

  assert.deepEqual(
    rowsOf(machine, uid).filter((key) => /^(?:run|history|failed)\//.test(key)),
    [],
  );
});
