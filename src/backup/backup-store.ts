/** The destination of scheduled backups: a directory (`system-folder-store.ts`) or S3 (`system-s3-store.ts`). */
export interface BackupStore {
  /** The location for messages, without credentials. */
  readonly place: string;
  /** Lists the files whose names start with the prefix. */
  list(beginning: string): Promise<readonly StoredFile[]>;
  /** Stores a file, which becomes visible only once it is complete. Returns its size. */
  put(name: string, bytes: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<number>;
  remove(name: string): Promise<void>;
}

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}
