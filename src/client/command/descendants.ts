/** Kills the programs that a handler process has started, including those outside its process group, such as browsers. */

/** Its value is unique to a handler process, and identifies the descendants that have lost their parent. */
export const MARKER_VARIABLE = 'CARILLON_HANDLER_PROCESS';

/**
 * Kills `root`, the processes with the environment entry `marker`, and their children and sessions, but not the caller.
 * Once `root` has been reaped, its ID may belong to another process. Does nothing without the `/proc` of Linux.
 * Returns a log message if it killed programs outside the group of `root`, since an earlier run may have left them on purpose.
 *
 * A thread evaluates this function's source, so it must not refer to anything else in the module.
 */
export function killDescendants(marker: string, root: number, isReaped: boolean): string | undefined {
  /** Only processes that fork faster than they are found outlast this. */
  const passesMax = 32;
  const listedMax = 20;
  const { readdirSync, readFileSync } = process.getBuiltinModule('node:fs');
  const system = {
    read(pid: number | 'self', file: string): string {
      try {
        return readFileSync(`/proc/${pid}/${file}`, 'utf8');
      } catch {
        return '';
      }
    },
    stat(pid: number): ProcessStatus {
      const text = this.read(pid, 'stat');
      const [state, parent, group, session, ...rest] = text.slice(text.lastIndexOf(')') + 2).split(' ');
      return {
        label: text.slice(0, text.lastIndexOf(')') + 1),
        isDetached: state !== 'Z' && Number(group) !== root,
        owners: [Number(parent), Number(session)],
        startTicks: Number(rest[15]),
      };
    },
    signal(pid: number, signal: NodeJS.Signals): void {
      try {
        if (pid !== process.pid) process.kill(pid, signal);
      } catch {
        // It has exited, or belongs to another user.
      }
    },
  };
  // The IDs in the `/proc` of another PID namespace would refer to unrelated processes.
  if (!system.read('self', 'stat').startsWith(`${process.pid} `)) return undefined;
  const oldestTicks = system.stat(process.pid).startTicks;
  const found = new Set<number>();
  const detached: string[] = [];
  const ownersOf = new Map<number, readonly number[]>();
  try {
    for (let pass = 0, size = -1; pass < passesMax && found.size > size; pass += 1) {
      size = found.size;
      for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
        if (found.has(pid) || ownersOf.get(pid)?.every((owner) => !found.has(owner))) continue;
        const { label, isDetached, owners, startTicks } = system.stat(pid);
        ownersOf.set(pid, owners);
        if (startTicks < oldestTicks) continue;
        const isOwned = (pid === root && !isReaped) || owners.some((owner) => found.has(owner));
        if (!isOwned && !system.read(pid, 'environ').split('\0').includes(marker)) continue;
        // A stopped process cannot fork, and keeps its ID and its children.
        system.signal(pid, 'SIGSTOP');
        found.add(pid);
        if (isDetached) detached.push(label);
      }
    }
  } catch {
    // `/proc` cannot be listed, such as for lack of file descriptors.
  }
  for (const pid of [...found].reverse()) system.signal(pid, 'SIGKILL');
  if (detached.length === 0) return undefined;
  const more = detached.length > listedMax ? ` and ${detached.length - listedMax} more` : '';
  return (
    `killed the detached programs of process ${root}: ${detached.slice(0, listedMax).join(', ')}${more}. ` +
    `To let a program survive, start it with: env -u ${marker.split('=')[0]} setsid --fork PROGRAM`
  );
}

interface ProcessStatus {
  /** Its ID and name, without the arguments, which may contain secrets. */
  readonly label: string;
  readonly isDetached: boolean;
  /** The IDs of its parent and session. */
  readonly owners: readonly number[];
  readonly startTicks: number;
}
