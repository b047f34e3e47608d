import { mkdir, readdir, rm, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { BackupStore, StoredFile } from './backup-store.ts';
import { PARTIAL_SUFFIX, writeFileAtomically } from './system-atomic-file.ts';

/** A partial file this old was left by a killed process, and is deleted. */
const ABANDONED_AFTER_MS = 24 * 3_600_000;

/** Stores backups in a directory, which servers may share. It is created with the first backup. */
export function openFolderStore(path: string): BackupStore {
  const folder = resolve(path);
  const list = async (prefix: string): Promise<StoredFile[]> => {
    const files: StoredFile[] = [];
    // Stat the files one at a time: if the directory hangs, each call blocks one of the process's four I/O threads.
    for (const name of await namesIn(folder)) {
      if (!name.startsWith(prefix)) continue;
      // Another server may be deleting old backups.
      const found = await stat(join(folder, name)).catch(() => undefined);
      if (found !== undefined) files.push({ name, bytes: found.size });
    }
    return files;
  };
  return {
    place: folder,
    list,
    async put(name, bytes, signal) {
      await mkdir(folder, { recursive: true, mode: 0o700 });
      await removeAbandoned(folder);
      return writeFileAtomically(join(folder, name), async (write) => {
        let written = 0;
        for await (const chunk of bytes) {
          signal.throwIfAborted();
          await write(chunk);
          written += chunk.length;
        }
        return written;
      });
    },
    remove: (name) => rm(join(folder, name), { force: true }),
  };
}

async function namesIn(folder: string): Promise<string[]> {
  try {
    return await readdir(folder);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

async function removeAbandoned(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    if (!name.startsWith('.carillon-') || !name.endsWith(PARTIAL_SUFFIX)) continue;
    const file = join(folder, name);
    const found = await stat(file).catch(() => undefined);
    if (found !== undefined && Date.now() - found.mtimeMs > ABANDONED_AFTER_MS) await rm(file, { force: true });
  }
}
