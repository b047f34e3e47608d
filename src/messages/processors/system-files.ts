import { once } from 'node:events';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ProcessorTools, Result } from './processor.ts';

const DKRON_FOLDER = '/var/log/dkron';

/**
 * The write in progress. Writes are serialised because a hung network share blocks a thread, and the process has only
 * four for all file I/O, including the Raft log.
 */
let present: Promise<void> | null = null;

export async function writeFiles(
  { log_dir: folder }: { readonly log_dir: string },
  result: Result,
  _tools: ProcessorTools,
  signal: AbortSignal,
): Promise<void> {
  while (present !== null && !signal.aborted)
    await Promise.race([Promise.allSettled([present]), once(signal, 'abort')]);
  signal.throwIfAborted();
  present = writeWhole(folder.trim() || DKRON_FOLDER, result).finally(() => {
    present = null;
  });
  await present;
}

/** Writes and renames, so that readers never see a partial file. */
async function writeWhole(directory: string, { execution, output }: Result): Promise<void> {
  await mkdir(directory, { recursive: true });
  const path = join(directory, `${execution.id}.log`);
  await writeFile(`${path}.part`, output);
  await rename(`${path}.part`, path);
}
