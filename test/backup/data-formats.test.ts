/** Backups in data format 1, whose rows `FrozenMachine` writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { convertBackup } from '../../src/backup/converted-backup.ts';
import { isOpenAttempt, whyUnrestorable } from '../../src/backup/restorable.ts';
import type { RestoreStep } from '../../src/scheduler/state/model/meta-fields.ts';
import { allRows, backupOf, newStorage, sendRows, unconvertedBackupOf } from '../migrations/format-1-state.ts';
import { FrozenMachine } from '../scheduler/frozen-machine.ts';
import { Machine, makeCall } from '../scheduler/machine.ts';

const REMEDY = /data format 1.*restore it into a new cluster with the command line of this version/;
const RESTORE = { type: 'restore', backup: 'b1' } as const;

/** It has two unfinished attempts. */
function oldCluster(): FrozenMachine {
  const machine = new FrozenMachine(10);
  for (const node of ['n1', 'n2', 'n3']) machine.node(node);
  machine.put({ targets: 3 });
  const started = machine.submit({ type: 'run-job', name: 'job' });
  assert.ok(started.type === 'run');
  machine.finish(`${started.run.id}-1-1`, 'succeeded');
  const runs = Array(2).fill({ terms: { concurrencyKey: 'a' } });
  machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: true });
  return machine;
}

test('a converted backup has restorable rows of format 2, its unfinished attempts, and an identity of its own', async () => {
  const backup = backupOf(oldCluster());

  const converted = await convertBackup(backup, newStorage());

  const [{ head, end }, all] = [converted, await allRows(converted)];
  assert.deepEqual([head.dataFormat, head.featureLevel, end.rows], [2, 11, all.length]);
  assert.notEqual(end.sha256, backup.end.sha256);
  assert.deepEqual(all.filter(whyUnrestorable), []);
  assert.equal(all.filter(isOpenAttempt).length, 2);
});

test('a backup from a server that had halted for the switch to data format 2 is converted, although it reports level 11', async () => {
  const machine = oldCluster();
  const expected = await convertBackup(backupOf(machine), newStorage());
  machine.state.meta = { ...machine.state.meta, featureLevel: 11 };

  const converted = await convertBackup(backupOf(machine), newStorage());

  assert.deepEqual(await allRows(converted), await allRows(expected));
});

test('the conversion of a backup fails at a row that it cannot convert', async () => {
  async function* rows() {
    yield [{ key: 'status/broken', value: '[9,{"type":"status"}]' }];
  }

  const converting = convertBackup({ ...backupOf(oldCluster()), rows }, newStorage());

  await assert.rejects(converting, { code: 'invalid', message: /the row "status\/broken" cannot be converted/ });
});

test('at level 18, the leader refuses unconverted rows without a log entry, whichever level they claim', async () => {
  const { level, rows } = await unconvertedBackupOf(oldCluster());
  const machine = new Machine();

  const honest = machine.submit({ ...RESTORE, step: 'begin', level, version: '' });
  const entries = machine.log.length;
  machine.submit({ ...RESTORE, step: 'begin', level: 11, version: '' });
  const mislabelled = machine.submit({ ...RESTORE, step: 'rows', rows });

  for (const result of [honest, mislabelled]) assert.match(result.type === 'refused' ? result.message : '', REMEDY);
  assert.deepEqual([entries, machine.log.length], [0, 1]);
});

test('steps with unconverted rows that were built at level 17 are refused when they are applied at level 18', async () => {
  const { level, rows } = await unconvertedBackupOf(oldCluster());
  const machine = new Machine();
  machine.state.meta = { ...machine.state.meta, featureLevel: 17 };
  sendRows(machine, { level, rows: [] });
  const steps: RestoreStep[] = [
    { backup: 'b1', step: 'begin', level, version: '' },
    { backup: 'b1', step: 'rows', rows: rows.filter(([key]) => key.startsWith('job/')) },
    { backup: 'b1', step: 'part', key: 'job/x', index: 0, count: 2, data: '' },
  ];
  const { nowMs } = machine;
  machine.apply({ type: 'raise-level', nowMs, level: 18, version: '' });

  for (const step of steps) {
    const { request } = makeCall({ type: 'restore', ...step }, machine.nextRequest());
    assert.match(JSON.stringify(machine.apply({ type: 'restore', ...step, nowMs, request })), REMEDY, step.step);
  }

  assert.equal(machine.state.meta.restoring?.rows, 0);
});
