/** Converts the rows of a `FrozenMachine`, which are in data format 1, as a migration and as a restore do. */
import assert from 'node:assert/strict';
import type { BackupEnd, BackupHead, BackupRow } from '../../src/backup/backup-format.ts';
import { type BackupRows, convertBackup } from '../../src/backup/converted-backup.ts';
import { convertFormat1 } from '../../src/migrations/convert-format-1.ts';
import { HASH_KEY, readRowHash } from '../../src/scheduler/state/core/overlay.ts';
import type { RestoredRow } from '../../src/scheduler/state/model/meta-fields.ts';
import { putRows } from '../../src/store/async-storage.ts';
import type { Storage } from '../../src/store/storage.ts';
import { runningClock } from '../helpers/running-clock.ts';
import type { FrozenMachine } from '../scheduler/frozen-machine.ts';
import type { Machine } from '../scheduler/machine.ts';
import { MemoryDatabase } from '../store/memory-storage.ts';

export interface SentBackup {
  readonly level: number;
  readonly rows: readonly RestoredRow[];
}

export function newStorage(): Storage {
  return new MemoryDatabase({ label: 'state', clock: runningClock() }).open();
}

export async function storageOf(machine: FrozenMachine): Promise<Storage> {
  const storage = newStorage();
  await putRows(
    storage,
    [...machine.stored()].map(([key, value]) => ({ key, value })),
  );
  return storage;
}

/** The row hash that a migration gives. */
export async function migratedHash(machine: FrozenMachine): Promise<number> {
  const destination = newStorage();
  await convertFormat1(await storageOf(machine), destination);
  return readRowHash(destination);
}

export function backupOf(machine: FrozenMachine): BackupRows {
  const rows = [...machine.stored()].flatMap(([key, value]) =>
    key === HASH_KEY ? [] : { key, value: Buffer.from(value).toString() },
  );
  return {
    head: { featureLevel: machine.state.meta.featureLevel, isJobsOnly: false } as BackupHead,
    end: { rows: rows.length, sha256: 'checksum' } as BackupEnd,
    async *rows() {
      yield rows;
    },
  };
}

/** What the CLI of 0.17 sends. */
export function unconvertedBackupOf(machine: FrozenMachine): Promise<SentBackup> {
  return asSent(backupOf(machine));
}

/** What this release's CLI sends. */
export async function convertedBackupOf(machine: FrozenMachine): Promise<SentBackup> {
  return asSent(await convertBackup(backupOf(machine), newStorage()));
}

export async function allRows({ rows }: BackupRows): Promise<readonly BackupRow[]> {
  const all: BackupRow[] = [];
  for await (const batch of rows()) all.push(...batch);
  return all;
}

async function asSent(backup: BackupRows): Promise<SentBackup> {
  const rows = await allRows(backup);
  return { level: backup.head.featureLevel, rows: rows.map(({ key, value }) => [key, JSON.parse(value)]) };
}

/** Sends all rows to a new cluster, in overlapping steps, but does not end the restore. */
export function sendRows(machine: Machine, { level, rows }: SentBackup): void {
  const restore = { type: 'restore', backup: 'b1' } as const;
  assert.equal(machine.submit({ ...restore, step: 'begin', level, version: '' }).type, 'restore');
  for (let from = 0; from < rows.length; from += 40)
    assert.equal(machine.submit({ ...restore, step: 'rows', rows: rows.slice(from, from + 50) }).type, 'restore');
}
