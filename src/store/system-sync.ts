import { open } from 'node:fs/promises';
import { CodedError, messageOf } from '../base/errors.ts';

/** Syncs a directory, which makes file creations and deletions in it durable. Throws `storage-failed`. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, 'r');
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  } catch (cause) {
    throw new CodedError('storage-failed', `the directory ${path} could not be synced: ${messageOf(cause)}`, { cause });
  }
}
