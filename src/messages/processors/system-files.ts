import { once } from 'node:events';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ProcessorTools, Result } from './processor.ts';

const DKRON_FOLDER = '/var/log/dkron';

/**
 * The write in progress. Writes are serialised because a hung network share blocks a thread, and the process has only
 * four for all file I/O, including the Raft log.
 */
let currentWrite: Promise<void> | null = null;

export async function writeFiles(
  { log_dir: folder }: { readonly log_dir: string },
  result: Result,
  _tools: ProcessorTools,
  signal: AbortSignal,
): Promise<void> {
  while (currentWrite !== null && !signal.aborted)
    await Promise.race([Promise.allSettled([currentWrite]), once(signal, 'abort')]);
  signal.throwIfAborted();
  currentWrite = writeAtomically(folder.trim() || DKRON_FOLDER, result).finally(() => {
    currentWrite = null;
  });
  await currentWrite;
}

/** Writes and renames, so that readers never see a partial file. */
async function writeAtomically(directory: string, { execution, output }: Result): Promise<void> {
  await mkdir(directory, { recursive: true });
  const path = join(directory, `${execution.id}.log`);
  await writeFile(`${path}.part`, output);
  await rename(`${path}.part`, path);
}
