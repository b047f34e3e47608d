/** Explains what an exit status alone does not: an out-of-memory (OOM) kill, or why a command could not start. */

import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { userInfo } from 'node:os';
import { resolve } from 'node:path';
import { asUser, jobUsers } from '../../base/process/system-job-users.ts';
import { missingCommand, NOT_FOUND_STATUS } from '../../jobs/runs/missing-command.ts';
import type { ChildCommand } from '../hosts/host-protocol.ts';
import { isExecutable } from '../hosts/system-environment.ts';

/** Returns the OOM kill count of this process's cgroup or else of the machine, or 0 if it is unavailable. */
export function kernelKills(read: (path: string) => string = (path) => readFileSync(path, 'latin1')): number {
  const groups = textOf(read, '/proc/self/cgroup');
  const [, group = ''] = /^0::(.*)$/m.exec(groups) ?? [];
  const [, groupV1 = ''] = /^\d+:(?:.*,)?memory(?:,.*)?:(.*)$/m.exec(groups) ?? [];
  for (const path of [
    `/sys/fs/cgroup${group}/memory.events`,
    `/sys/fs/cgroup/memory${groupV1}/memory.oom_control`,
    // With `docker run --cgroupns host`, a container's cgroup is mounted at the root but reported by its host path.
    '/sys/fs/cgroup/memory.events',
    '/sys/fs/cgroup/memory/memory.oom_control',
    '/proc/vmstat',
  ]) {
    const [, count] = /^oom_kill (\d+)$/m.exec(textOf(read, path)) ?? [];
    if (count !== undefined) return Number(count);
  }
  return 0;
}

/** Explains the shell's exit codes 126 and 127. */
export function notStartedText(
  exitCode: number,
  { user, directory, environment }: ChildCommand,
  output: Uint8Array,
): string {
  const missing = exitCode === NOT_FOUND_STATUS ? missingCommand(Buffer.from(output).toString()) : undefined;
  const what = exitCode === NOT_FOUND_STATUS ? 'a command was not found' : 'a command is not executable';
  const where = `as ${user || (jobUsers()?.jobUser.environment.USER ?? ownName())} in ${directory || process.cwd()}`;
  const cause =
    missing === undefined ? `exit status ${exitCode} usually means that ${what}` : `${missing} was not found`;
  return `${cause}: the job ran ${where}, with PATH=${environment['PATH'] ?? ''}`;
}

function ownName(): string {
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.()}`;
  }
}

function textOf(read: (path: string) => string, path: string): string {
  try {
    return read(path);
  } catch {
    // A different cgroup version, or not Linux.
    return '';
  }
}

/**
 * Explains why an existing script could not be started; the kernel reports "no such file" when only its interpreter is
 * missing. Returns undefined if no word of the command is a script with such a problem.
 */
export function diagnoseScript(words: readonly string[], directory: string): string | undefined {
  // In a shell command line, any word may be the script.
  const names = words.flatMap((word) => word.split(/[\s;&|<>()'"`]+/)).filter((name) => name !== '');
  for (const name of names.slice(0, NAMES_MAX)) {
    // The explanation must not reveal anything about files that only the node can read.
    const problem = asUser(jobUsers()?.jobUser, () => problemOf(resolve(directory, name)));
    if (problem !== undefined) return `${name} ${problem}`;
  }
  return undefined;
}

const NAMES_MAX = 20;
/** The kernel's own limit for a shebang line. */
const LINE_BYTES_MAX = 256;

function problemOf(file: string): string | undefined {
  const line = firstLineOf(file) ?? '';
  const [, interpreter] = /^#!\s*(\S+)/.exec(line) ?? [];
  const isMeantToRun = interpreter !== undefined || isExecutable(file);
  if (isMeantToRun && /^[\t -~]*\r$/.test(line)) return 'has Windows line endings (CRLF): convert it to LF';
  if (interpreter === undefined) return undefined;
  if (!existsSync(interpreter)) return `needs ${interpreter}, which does not exist`;
  return mayExecute(file) ? undefined : 'is not executable: run chmod +x on it';
}

/** With `job-user`, `access` would check the node's user instead of the job's. */
function mayExecute(file: string): boolean {
  if (jobUsers() === null) return isExecutable(file);
  try {
    return (statSync(file).mode & 0o111) !== 0;
  } catch {
    return false;
  }
}

/** Returns undefined for anything but a readable regular file. */
function firstLineOf(file: string): string | undefined {
  try {
    // Opening a FIFO would block until it has a writer.
    if (!statSync(file).isFile()) return undefined;
    const descriptor = openSync(file, 'r');
    try {
      const bytes = Buffer.alloc(LINE_BYTES_MAX);
      return bytes.toString('latin1', 0, readSync(descriptor, bytes)).split('\n', 1)[0];
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return undefined;
  }
}
