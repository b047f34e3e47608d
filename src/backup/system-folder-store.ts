import { randomBytes } from 'node:crypto';
import { createReadStream, rmSync } from 'node:fs';
import { link, mkdir, open, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { syncDirectory } from '../store/system-sync.ts';
import { NameTakenError, type PutOptions, type StoredFile, type TreeStore } from './backup-store.ts';

/** A partial file this old was left by a killed process, and is deleted. */
const ABANDONED_AFTER_MS = 24 * 3_600_000;

/** Stores backups in a directory, which servers may share. It is created with the first backup. */
export function openFolderStore(path: string, root = resolve(path)): TreeStore {
  const folder = resolve(path);
  const list = async (prefix: string): Promise<StoredFile[]> => {
    const files: StoredFile[] = [];
    // Stat the files one at a time: if the directory hangs, each call blocks one of the process's four I/O threads.
    for (const name of (await readdir(folder).catch(ignoring('ENOENT'))) ?? []) {
      if (!name.startsWith(prefix)) continue;
      // Another server may be deleting old backups.
      const found = await stat(join(folder, name)).catch(ignoring('ENOENT', 'ESTALE', 'ELOOP'));
      if (found !== undefined) files.push({ name, bytes: found.size });
    }
    return files;
  };
  return {
    place: folder,
    list,
    at: (name) => openFolderStore(join(folder, name), root),
    async folders() {
      const entries = await readdir(folder, { withFileTypes: true }).catch(ignoring('ENOENT'));
      return (entries ?? []).filter((entry) => !entry.isFile()).map(({ name }) => name);
    },
    removeFolder: () =>
      removeAbandoned(folder)
        .then(() => rmdir(folder))
        .catch(ignoring('ENOENT', 'ENOTEMPTY')),
    async put(name, bytes, signal, options) {
      const created = await mkdir(folder, { recursive: true, mode: 0o700 });
      // A power loss must not take a new folder of the archive with it.
      for (let level = folder; level !== root && level.length >= (created?.length ?? Infinity); level = dirname(level))
        await syncDirectory(dirname(level));
      await removeAbandoned(folder);
      const fill = async (write: (chunk: Uint8Array) => Promise<void>): Promise<number> => {
        let written = 0;
        for await (const chunk of bytes) {
          signal.throwIfAborted();
          await write(chunk);
          written += chunk.length;
        }
        return written;
      };
      return writeFileAtomically(join(folder, name), fill, options);
    },
    read: (name, chunkBytes) => createReadStream(join(folder, name), { highWaterMark: chunkBytes }),
    remove: (name) => rm(join(folder, name), { force: true }),
  };
}

function ignoring(...codes: readonly string[]): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (!codes.includes(error.code ?? '')) throw error;
  };
}

async function removeAbandoned(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    if (!name.startsWith('.carillon-') || !name.endsWith(PARTIAL_SUFFIX)) continue;
    const file = join(folder, name);
    const found = await stat(file).catch(() => undefined);
    if (found !== undefined && Date.now() - found.mtimeMs > ABANDONED_AFTER_MS) await rm(file, { force: true });
  }
}

const PARTIAL_SUFFIX = '.part';

/**
 * Atomically writes a file that only its owner can read. It has a temporary name until it is complete and synced, and
 * is deleted if `fill` fails or the process exits.
 */
export async function writeFileAtomically<Result>(
  path: string,
  fill: (write: (bytes: Uint8Array) => Promise<void>) => Promise<Result>,
  { isExclusive = false }: PutOptions = {},
): Promise<Result> {
  const part = join(dirname(path), `.${basename(path)}-${randomBytes(4).toString('hex')}${PARTIAL_SUFFIX}`);
  const file = await open(part, 'wx', 0o600);
  const drop = (): void => rmSync(part, { force: true });
  process.once('exit', drop);
  try {
    const result = await fill(async (bytes) => void (await file.writeFile(bytes)));
    await file.sync();
    await file.close();
    await (isExclusive ? renameExclusively : rename)(part, path);
    await syncDirectory(dirname(path));
    return result;
  } catch (error) {
    await file.close().catch(() => {});
    await rm(part, { force: true });
    throw error;
  } finally {
    process.off('exit', drop);
  }
}

async function renameExclusively(source: string, target: string): Promise<void> {
  try {
    await link(source, target);
  } catch (error) {
    const isTaken =
      (error as NodeJS.ErrnoException).code === 'EEXIST' || (await stat(target).then(Boolean, () => false));
    if (isTaken) throw new NameTakenError(basename(target));
    // Some file systems have no hard links.
    return rename(source, target);
  }
  await rm(source);
}
