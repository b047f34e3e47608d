import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob } from '../../../../src/jobs/job.ts';
import { jobView } from '../../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../../src/scheduler/state/model/rows.ts';
import type { RowAt } from '../../../../src/scheduler/state/model/state-row.ts';
import { NEW_STATUS } from '../../../../src/scheduler/state/model/status-row.ts';

const JOB = { uid: '0-1', job: fullJob({ name: 'a', schedule: '@hourly', executor: 'shell' }) } as JobRow;
const RANGE = { firstMs: 1_000, lastMs: 2_000, count: 2, reason: 'no-target' };

/** The `missed` field of a job whose scheduled times had these outcomes, newest first. */
function missedField(...outcomes: readonly string[]): unknown {
  const rows = new Map<string, unknown>([
    [keys.status(JOB.uid), { ...NEW_STATUS, fireHead: outcomes.length === 0 ? null : 0 }],
    ...outcomes.map((outcome, index): [string, unknown] => {
      const older = index + 1 < outcomes.length ? index + 1 : null;
      return [keys.fire(JOB.uid, index), { type: 'fire', outcome, older, ...RANGE }];
    }),
  ]);
  const get = <Key extends string>(key: Key) => rows.get(key) as RowAt<Key> | undefined;
  return jobView({ get, pauses: [] }, JOB).missed;
}

test('a job shows that its latest scheduled times were missed, even while the next run is pending', () => {
  assert.deepEqual([missedField('missed', 'ran'), missedField('open', 'missed')], [RANGE, RANGE]);
  assert.deepEqual(
    [missedField(), missedField('ran', 'missed'), missedField('open', 'skipped', 'missed')],
    [null, null, null],
  );
});
