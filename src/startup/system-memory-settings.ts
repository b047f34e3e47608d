/**
 * Bounds a node's memory with settings that V8 and the C library read only when a process starts. The process replaces
 * itself with one that has them, so that they apply however it was started. Its PID stays the same.
 */
import { readlinkSync } from 'node:fs';

/** By default, V8 lets each thread accumulate up to 64 MB of short-lived garbage or more. */
const SEMI_SPACE_FLAG = '--max-semi-space-size=4';
/** By default, glibc keeps a heap per thread, and stops returning large freed blocks to the system. */
const TUNABLES = 'glibc.malloc.arena_max=1:glibc.malloc.mmap_threshold=262144:glibc.malloc.trim_threshold=1048576';

/** Does nothing if the operator has set a semi-space size, and keeps the operator's `malloc` settings. */
export function execWithMemorySettings(): void {
  const { env, execArgv, execPath, argv, argv0 } = process;
  // Jobs must not inherit it.
  if (env['GLIBC_TUNABLES'] === TUNABLES) delete env['GLIBC_TUNABLES'];
  const hasSemiSpace = /semi[-_]space[-_]size/.test([...execArgv, env['NODE_OPTIONS']].join());
  if (process.platform !== 'linux' || hasSemiSpace || mayHaveInheritedFiles()) return;
  const hasMallocSettings = Object.keys(env).some((name) => name === 'GLIBC_TUNABLES' || name.startsWith('MALLOC_'));
  const words = [argv0, SEMI_SPACE_FLAG, ...execArgv, ...argv.slice(1)];
  try {
    process.execve?.(execPath, words, hasMallocSettings ? env : { ...env, GLIBC_TUNABLES: TUNABLES });
  } catch {
    // Node's permission model forbids it.
  }
}

/**
 * `execve` would close descriptors that the parent passed, such as a lock, an IPC channel or `/dev/fd/3`. Node marks
 * only the consecutive low numbers for closing. Its own are event queues, `/dev/null`, and both ends of some pipes.
 */
function mayHaveInheritedFiles(): boolean {
  const targets: string[] = [];
  try {
    for (;;) targets.push(readlinkSync(`/proc/self/fd/${3 + targets.length}`));
  } catch {
    // The first unused number, or there is no /proc.
  }
  const isOwn = (target: string): boolean =>
    target.startsWith('pipe:')
      ? targets.indexOf(target) !== targets.lastIndexOf(target)
      : target.startsWith('anon_inode:') || target === '/dev/null';
  return targets.length === 0 || !targets.every(isOwn);
}
