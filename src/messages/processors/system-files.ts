import { once } from 'node:events';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { jobUsers } from '../../base/process/system-job-users.ts';
import type { ProcessorTools, Result } from './processor.ts';
import { runForJob } from './system-command.ts';

const DKRON_FOLDER = '/var/log/dkron';
/** With `job-user`, a job's output goes only where that user can write. */
const WRITE_SCRIPT = 'umask g-w,o-rwx && mkdir -p "$1" && cat >"$2.part" && exec mv -f "$2.part" "$2"';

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
  currentWrite = writeAtomically(folder.trim() || DKRON_FOLDER, result, signal).finally(() => {
    currentWrite = null;
  });
  await currentWrite;
}

/** Writes and renames, so that readers never see a partial file. Only the owner and the group can read it. */
async function writeAtomically(directory: string, { execution, output }: Result, signal: AbortSignal): Promise<void> {
  const path = join(directory, `${execution.id}.log`);
  if (jobUsers() !== null) {
    const failure = await runForJob(
      ['/bin/sh', '-c', WRITE_SCRIPT, 'sh', resolve(directory), resolve(path)],
      output,
      signal,
    );
    if (failure !== '') throw new Error(failure);
    return;
  }
  await mkdir(directory, { recursive: true, mode: 0o750 });
  await writeFile(`${path}.part`, output, { mode: 0o640 });
  await rename(`${path}.part`, path);
}
