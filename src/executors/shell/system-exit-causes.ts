/** Explains what an exit status leaves open: an OOM kill, or why a command could not be started. */
import { readFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import type { ChildCommand } from '../hosts/launcher.ts';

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
export function notStartedText(exitCode: number, { user, directory, environment }: ChildCommand): string {
  const what = exitCode === 127 ? 'a command was not found' : 'a command is not executable';
  const where = `as ${user || ownName()} in ${directory || process.cwd()}`;
  return `exit status ${exitCode} usually means that ${what}: the job ran ${where}, with PATH=${environment['PATH'] ?? ''}`;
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
