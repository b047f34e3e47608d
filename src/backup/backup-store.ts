/** Where scheduled backups go: a directory or S3. `place` is its path or URL, for messages. */
import { parseInstant, writeInstant } from '../jobs/schedule/time/instant.ts';

export interface BackupStore {
  readonly place: string;
  list(prefix: string): Promise<readonly StoredFile[]>;
  /** Stores a file, which becomes visible only once it is complete. Returns its size. */
  put(name: string, bytes: AsyncIterable<Uint8Array>, signal: AbortSignal, options?: PutOptions): Promise<number>;
  read(name: string, chunkBytes?: number): AsyncIterable<Uint8Array>;
  remove(name: string): Promise<void>;
}

/** A store with folders, which `put` creates as needed. */
export interface TreeStore extends BackupStore {
  at(folder: string): TreeStore;
  /** The names of the direct subfolders. */
  folders(): Promise<readonly string[]>;
  /** Removes this folder if it is empty. */
  removeFolder(): Promise<void>;
}

export interface PutOptions {
  /** Throws `NameTakenError` instead of replacing a file. */
  readonly isExclusive?: boolean;
}

export class NameTakenError extends Error {
  constructor(name: string) {
    super(`another writer has stored ${name}`);
  }
}

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

/** A backup's file name contains its cluster and time: `carillon-prod-20261221T030000Z.jsonl.gz`. */
export function backupName(cluster: string, atMs: number): string {
  const time = writeInstant(Math.floor(atMs / 1_000) * 1_000).replace(/[-:]|\.\d+/g, '');
  return `carillon-${cluster}-${time}.jsonl.gz`;
}

const NAME = /^carillon-([a-z0-9_-]+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.jsonl\.gz$/;

export function readBackupName(name: string): { readonly cluster: string; readonly atMs: number } | undefined {
  const [, cluster, year, month, day, hour, minute, second] = NAME.exec(name) ?? [];
  const atMs = parseInstant(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return cluster === undefined || atMs === undefined ? undefined : { cluster, atMs };
}
