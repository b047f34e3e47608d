/** Summarises a backup's contents while it is streamed. */
import { hasPauseEnded } from '../jobs/pause.ts';
import { decodeRow } from '../scheduler/state/model/row-bytes.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { JobRow, MetaRow } from '../scheduler/state/model/rows.ts';
import type { BackupHead, BackupItem, BackupRow } from './backup-format.ts';

export interface JobInBackup {
  readonly name: string;
  readonly schedule: string;
  readonly zone: string;
  readonly isDisabled: boolean;
}

/** The key prefixes of the rows to count. */
const COUNTED = { jobs: 'job/', runs: 'run/', tokens: 'token/', secrets: 'secret/' } as const;
const MISSING_SHOWN = 5;

export class BackupContents {
  readonly counts = { jobs: 0, runs: 0, limits: 0, pauses: 0, tokens: 0, secrets: 0, outputs: 0, missingOutputs: 0 };
  rows = 0;
  /** The first few executions whose output is missing. */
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
    for (const [name, prefix] of Object.entries(COUNTED))
      if (key.startsWith(prefix)) this.counts[name as keyof typeof COUNTED] += 1;
    if (key === keys.meta) {
      const { limits = [], pauses = [], loggedMs } = decodeRow<MetaRow>(Buffer.from(value));
      this.counts.limits = limits.length;
      // The state keeps expired pauses for a while.
      this.counts.pauses = pauses.filter((pause) => !hasPauseEnded(pause, loggedMs)).length;
    }
    if (this.jobs === undefined || !key.startsWith(COUNTED.jobs)) return;
    const { job, zone } = decodeRow<JobRow>(Buffer.from(value));
    this.jobs.push({ name: job.name, schedule: job.schedule, zone, isDisabled: job.disabled });
  }

  #addOutput({ execution, bytes }: { readonly execution: string; readonly bytes: Uint8Array | null }): void {
    this.counts[bytes === null ? 'missingOutputs' : 'outputs'] += 1;
    if (bytes === null && this.missing.length < MISSING_SHOWN) this.missing.push(execution);
  }
}
