/** Gives each of two processes its own cores. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** Restricts a process and its future children to half 0 or 1 of the available cores. A single core stays shared. */
export function pinToHalf(pid: number, half: number): void {
  const ranges = /^Cpus_allowed_list:\s*(.*)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '';
  const cores = ranges.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });
  const size = Math.floor(cores.length / 2);
  const list = cores.slice(half * size, (half + 1) * size).join();
  if (size > 0) execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', list, String(pid)]);
}
