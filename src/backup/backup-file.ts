/** Opens and verifies a backup file for restoring, and summarises its contents. */
import { CodedError, messageOf } from '../base/errors.ts';
import { hasPauseEnded } from '../jobs/pause.ts';
import { decodeRow } from '../scheduler/state/model/row-bytes.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { kindOfKey } from '../scheduler/state/model/row-kinds.ts';
import type { JobRow, MetaRow } from '../scheduler/state/model/rows.ts';
import type { BackupEnd, BackupHead, BackupItem, BackupOutput, BackupRow } from './backup-format.ts';
import { readBackup } from './read-backup.ts';
import { RestoreCheck } from './restorable.ts';
import { readBytes } from './system-backup-location.ts';

export type { BackupHead, BackupOutput, BackupRow } from './backup-format.ts';

export interface Backup {
  readonly head: BackupHead;
  readonly end: BackupEnd;
  /** Throws `invalid` if a full restore would reject a row. */
  assertRestorable(): void;
  /** Each call reads again from the first row. */
  rows(): AsyncIterable<readonly BackupRow[]>;
  /** The full outputs of those attempts whose row holds only the end of the output. */
  outputs(): AsyncIterable<readonly BackupOutput[]>;
}

/** Verifies the whole file before returning. Throws a `CodedError` that describes any problem. */
export async function openBackup(path: string): Promise<Backup> {
  let head: BackupHead | undefined;
  let end: BackupEnd | undefined;
  if (path === '-') throw new CodedError('invalid', 'a backup is read twice, so give the name of a file, not -');
  const check = new RestoreCheck();
  for await (const items of readBackupFile(path)) {
    check.add(items);
    for (const item of items) {
      if (item.type === 'head') head = item.head;
      if (item.type === 'end') end = item.end;
    }
  }
  // `readBackupFile` has already thrown if either is missing.
  if (head === undefined || end === undefined) throw new Error(`${path} has no header or no end record`);
  const { sha256 } = end;
  return {
    head,
    end,
    assertRestorable: () => check.assertRestorable(path),
    rows: () => pick(path, sha256, (item) => (item.type === 'row' ? item.row : undefined)),
    outputs: () => pick(path, sha256, (item) => (item.type === 'output' ? item.output : undefined)),
  };
}

async function* pick<Part>(
  path: string,
  sha256: string,
  partOf: (item: BackupItem) => Part | undefined,
): AsyncGenerator<readonly Part[]> {
  for await (const items of readBackupFile(path)) {
    const parts = items.map(partOf).filter((part) => part !== undefined);
    if (parts.length > 0) yield parts;
    const last = items.at(-1);
    if (last?.type === 'end' && last.end.sha256 !== sha256)
      throw new CodedError('invalid', `${path}: the file was replaced while it was being read`);
  }
}

/** Reads the file in one pass, so the items are verified only at the end. `-` is standard input. */
export async function* readBackupFile(path: string): AsyncGenerator<readonly BackupItem[]> {
  try {
    yield* readBackup(readBytes(path));
  } catch (error) {
    const name = path === '-' ? 'standard input' : path;
    if (error instanceof CodedError) throw new CodedError(error.code, `${name}: ${messageOf(error)}`, { cause: error });
    throw error;
  }
}

export interface JobInBackup {
  readonly name: string;
  readonly schedule: string;
  readonly zone: string;
  readonly isDisabled: boolean;
}

const COUNTED = { jobs: 'job', runs: 'run', tokens: 'token', secrets: 'secret' } as const;
const MISSING_SHOWN = 5;

export class BackupContents {
  readonly counts = { jobs: 0, runs: 0, limits: 0, pauses: 0, tokens: 0, secrets: 0, outputs: 0, missingOutputs: 0 };
  rows = 0;
  /** The cluster's queues with schedules, which a jobs-only backup omits. */
  scheduledQueues = 0;
  /** The first few attempts whose output is missing. */
  readonly missing: string[] = [];
  /** Collected only on request, since there may be a million. */
  readonly jobs: JobInBackup[] | undefined;
  head: BackupHead | undefined;

  constructor({ listsJobs = false } = {}) {
    this.jobs = listsJobs ? [] : undefined;
  }

  add(items: readonly BackupItem[]): void {
    for (const item of items) {
      if (item.type === 'head') this.head = item.head;
      else if (item.type === 'row') this.#addRow(item.row);
      else if (item.type === 'output') this.#addOutput(item.output);
    }
  }

  #addRow({ key, value }: BackupRow): void {
    this.rows += 1;
    const kind = kindOfKey(key);
    for (const [name, counted] of Object.entries(COUNTED))
      if (kind === counted) this.counts[name as keyof typeof COUNTED] += 1;
    if (key === keys.meta) {
      const { limits = [], pauses = [], scheduledQueues = 0, loggedMs } = decodeRow<MetaRow>(Buffer.from(value));
      this.scheduledQueues = scheduledQueues;
      this.counts.limits = limits.length;
      // The state keeps expired pauses for a while.
      this.counts.pauses = pauses.filter((pause) => !hasPauseEnded(pause, loggedMs)).length;
    }
    if (this.jobs === undefined || kind !== 'job') return;
    const { job, zone } = decodeRow<JobRow>(Buffer.from(value));
    this.jobs.push({ name: job.name, schedule: job.schedule, zone, isDisabled: job.disabled });
  }

  #addOutput({ execution, bytes }: { readonly execution: string; readonly bytes: Uint8Array | null }): void {
    this.counts[bytes === null ? 'missingOutputs' : 'outputs'] += 1;
    if (bytes === null && this.missing.length < MISSING_SHOWN) this.missing.push(execution);
  }
}
