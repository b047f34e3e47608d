import { closeSync, readdirSync, readFileSync } from 'node:fs';

const STDERR_FD = 2;
/** `O_CLOEXEC`. */
const CLOSE_ON_EXEC = 0o2000000;

/**
 * Closes inherited file descriptors other than stdio. LevelDB opens its files without close-on-exec, so jobs and the
 * services they start would otherwise keep the node's state open. Node's own descriptors are close-on-exec.
 */
export function closeInheritedFiles(): void {
  if (process.platform !== 'linux') return;
  for (const file of readdirSync('/proc/self/fd').map(Number)) {
    if (file <= STDERR_FD) continue;
    try {
      const [, flags = ''] = /^flags:\s+([0-7]+)$/m.exec(readFileSync(`/proc/self/fdinfo/${file}`, 'utf8')) ?? [];
      if (flags !== '' && (Number.parseInt(flags, 8) & CLOSE_ON_EXEC) === 0) closeSync(file);
    } catch {
      // This was the descriptor used to list the directory.
    }
  }
}
