import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { openLevelStorage } from '../../../store/level-storage.ts';
import type { Storage } from '../../../store/storage.ts';
import { exitOnSignals } from '../../exit-codes.ts';

/** Lets `work` open empty storages, which are removed when it ends or the process exits. */
export async function withTemporaryStorages<Result>(
  work: (openStorage: (name: string) => Promise<Storage>) => Promise<Result>,
): Promise<Result> {
  exitOnSignals();
  const directory = createDirectory();
  const storages: Storage[] = [];
  const openStorage = async (name: string): Promise<Storage> => {
    const storage = await openLevelStorage(join(directory, name));
    storages.push(storage);
    return storage;
  };
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  process.once('exit', remove);
  try {
    return await work(openStorage);
  } finally {
    await Promise.allSettled(storages.map((storage) => storage.close()));
    process.off('exit', remove);
    remove();
  }
}

export function createDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), 'carillon-verify-'));
  } catch (cause) {
    throw new CodedError('invalid', `cannot create a temporary directory (${messageOf(cause)}): set TMPDIR`, { cause });
  }
}
