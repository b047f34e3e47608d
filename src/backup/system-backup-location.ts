/** Opens a backup location, which may be local or in S3. */
import { createReadStream } from 'node:fs';
import { CodedError, READ_ERRORS } from '../base/errors.ts';
import type { TreeStore } from './backup-store.ts';
import { openFolderStore } from './system-folder-store.ts';
import { isS3, openS3Store, readS3File } from './system-s3-store.ts';

const CHUNK_BYTES = 256 * 1024;

/** `location` is a directory or `s3://bucket/prefix`. */
export function openStore(location: string): TreeStore {
  return isS3(location) ? openS3Store(location, process.env) : openFolderStore(location);
}

/** `path` is a file, `s3://bucket/key`, or `-` for standard input. */
export async function* readBytes(path: string): AsyncGenerator<Uint8Array> {
  if (isS3(path)) return yield* readS3File(path, process.env);
  try {
    const source = path === '-' ? process.stdin : createReadStream(path, { highWaterMark: CHUNK_BYTES });
    for await (const chunk of source) yield chunk as Buffer;
  } catch (cause) {
    const { code, syscall } = cause as NodeJS.ErrnoException;
    if (syscall === undefined) throw cause;
    throw new CodedError('invalid', READ_ERRORS.get(code) ?? `it cannot be read: ${code}`, { cause });
  }
}
