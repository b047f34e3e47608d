import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BackupItem } from '../../../src/backup/backup-format.ts';
import { verifyBackup } from '../../../src/backup/verify/verify-backup.ts';
import { HASH_KEY } from '../../../src/scheduler/state/core/overlay.ts';
import { encodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { newStorage } from '../../migrations/format-1-state.ts';
import { FrozenMachine } from '../../scheduler/frozen-machine.ts';
import { allRows, busyState } from '../../scheduler/invariants/busy-state.ts';
import { rowsOf } from '../../scheduler/invariants.ts';
import { backupItems } from './backup-items.ts';

function verify(items: AsyncIterable<readonly BackupItem[]>, { jobsMax = Infinity, countersMax = Infinity } = {}) {
  return verifyBackup(items, { openStorage: async () => newStorage(), jobsMax, countersMax });
}

test('the result is the same if the counters do not fit in memory', async () => {
  const machine = busyState();
  const rows = allRows(machine);
  rows.delete(keys.errors(machine.uid('flaky') as string));

  const [inMemory, onDisk] = [await verify(backupItems(rows)), await verify(backupItems(rows), { countersMax: 3 })];

  // The deleted row counted the failures of one group, and those of its one message.
  assert.equal(inMemory.violationCount, 2);
  assert.deepEqual(onDisk, inMemory);
});

test('rows and bytes are reported by kind, and for the largest jobs', async () => {
  const machine = busyState();
  const rows = allRows(machine);
  const sizeOf = (some: readonly string[]) => ({
    rows: some.length,
    bytes: some.reduce((sum, key) => sum + key.length + encodeRow(rows.get(key) ?? assert.fail()).length, 0),
  });
  const ofJob = rowsOf(machine, machine.uid('large') as string);
  const payloads = { kind: 'payload', ...sizeOf(ofJob.filter((key) => key.startsWith('payload/'))) };

  const [all, largest] = [await verify(backupItems(rows)), await verify(backupItems(rows), { jobsMax: 3 })];

  const job = all.jobs.find(({ name }) => name === 'large') ?? assert.fail();
  assert.deepEqual({ rows: all.rows, bytes: all.bytes }, sizeOf([...rows.keys()]));
  assert.deepEqual({ rows: job.rows, bytes: job.bytes }, sizeOf(ofJob));
  for (const { kinds } of [all, job])
    assert.deepEqual(
      kinds.find(({ kind }) => kind === 'payload'),
      payloads,
    );
  assert.deepEqual([largest.jobs, largest.omittedJobs], [all.jobs.slice(0, 3), all.jobs.length - 3]);
});

test('all violations are counted, and the first 100 are listed', async () => {
  const rows = Array.from({ length: 150 }, (_, number) => [keys.node(`n${number}`), Buffer.from('[2,')] as const);

  const { violationCount, violations } = await verify(backupItems(rows));

  assert.deepEqual([violationCount, violations.length, violations[0]?.key], [151, 100, keys.meta]);
});

test('a backup in data format 1 is converted, and a run that it has lost is detected', async () => {
  const machine = new FrozenMachine(10);
  machine.node('n1');
  machine.put();
  const started = machine.submit({ type: 'run-job', name: 'job' });
  assert.ok(started.type === 'run');
  machine.finish(`${started.run.id}-0-1`, 'succeeded');
  const lost = keys.runById(started.run.id);
  const rows = [...machine.stored()].filter(([key]) => key !== HASH_KEY);

  const whole = await verify(backupItems(rows, { featureLevel: 10 }));
  const damaged = await verify(
    backupItems(
      rows.filter(([key]) => key !== lost),
      { featureLevel: 10 },
    ),
  );

  assert.deepEqual([whole.violations, damaged.violations[0]?.problem], [[], `refers to the missing row ${lost}`]);
});
