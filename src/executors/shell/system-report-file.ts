import { randomUUID } from 'node:crypto';
import { closeSync, constants, fstatSync, lstatSync, openSync, readSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { asUser, jobOwnerOf } from '../../base/process/system-job-users.ts';
import { type Report, readReport } from '../report-text.ts';
import { ensureReportDirectory } from './system-report-directory.ts';

/** Only the end of a longer file is read. */
const BYTES_MAX = 2 * 1024 * 1024;
/** Never follow links: a job must not use this process to read files that its own user cannot. */
const FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const NOTHING: Report = {};

/** The file in which a job reports its progress and result. The job creates it, so not reporting costs little. */
export class ReportFile {
  readonly path: string;
  readonly #gid: number | undefined;
  #stamp = '';

  /** `gid` is the job's primary group, unless it runs as the node's own user. */
  constructor(gid: number | undefined) {
    this.#gid = gid;
    this.path = join(ensureReportDirectory(gid), randomUUID());
  }

  /** Returns null if the file has not changed since the last call. */
  poll(): Report | null {
    ensureReportDirectory(this.#gid);
    const stamp = this.#stampNow();
    if (stamp === this.#stamp) return null;
    this.#stamp = stamp;
    return this.#read();
  }

  /** Reads and deletes the report once the job has ended. */
  take(): Report {
    if (this.#stampNow() === '') return NOTHING;
    const report = this.#read();
    try {
      unlinkSync(this.path);
    } catch {
      // The job has put a directory there.
    }
    return report;
  }

  /** Returns a string that changes with the file; empty if it is missing. Never throws, whatever the job put there. */
  #stampNow(): string {
    try {
      const stat = lstatSync(this.path, { throwIfNoEntry: false });
      return stat === undefined ? '' : `${stat.size} ${stat.mtimeMs}`;
    } catch {
      return '';
    }
  }

  #read(): Report {
    try {
      const owner = jobOwnerOf(this.path);
      // Not the file's group: a file that was moved here from a setgid directory may have the node's.
      const file = asUser(owner && { ...owner, gid: this.#gid ?? owner.gid }, () => openSync(this.path, FLAGS));
      try {
        const { size, nlink } = fstatSync(file);
        if (nlink !== 1) return NOTHING;
        const bytes = Buffer.alloc(Math.min(size, BYTES_MAX));
        const length = readSync(file, bytes, 0, bytes.length, Math.max(0, size - BYTES_MAX));
        const report = readReport(bytes.toString('utf8', 0, length));
        if (size <= BYTES_MAX) return report;
        const { ignored: _cutOff, ...rest } = report;
        return rest;
      } finally {
        closeSync(file);
      }
    } catch {
      // A link, a directory or an unreadable file.
      return NOTHING;
    }
  }
}
