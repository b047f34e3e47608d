import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { syncDirectory } from '../store/system-sync.ts';

/** The suffix of an incomplete file. */
export const PARTIAL_SUFFIX = '.part';

/**
 * Atomically writes a file that only its owner can read. It has a temporary name until it is complete and synced, and
 * is deleted if `fill` fails or the process exits.
 */
export async function writeFileAtomically<Result>(
  path: string,
  fill: (write: (bytes: Uint8Array) => Promise<void>) => Promise<Result>,
): Promise<Result> {
  const part = join(dirname(path), `.${basename(path)}-${randomBytes(4).toString('hex')}${PARTIAL_SUFFIX}`);
  const file = await open(part, 'wx', 0o600);
  const drop = (): void => rmSync(part, { force: true });
  process.once('exit', drop);
  try {
    const result = await fill(async (bytes) => void (await file.writeFile(bytes)));
    await file.sync();
    await file.close();
    await rename(part, path);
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
