/**
 * Decides how long a run continues after its first process has exited. Two kinds of process may still hold its output
 * open:
 *
 *  cmd > >(tee log)     `tee` drains a pipe that has no writer left. It is about to exit, so the run waits for it.
 *  service & echo ok    `service` is independent. The run ends without it once the output goes quiet.
 */

import { readdirSync, readlinkSync } from 'node:fs';
import { asOwnerOf } from '../../base/process/system-job-users.ts';
import { holdsOutput, type ProcessInfo } from '../hosts/system-processes.ts';

/** The run ends after this long without output or process activity. */
const QUIET_MS = 500;
/** The quiet period for pipeline readers, which may be waiting for the network. */
const READERS_QUIET_MS = 10_000;
/** Maximum wait after the exit, for services that never stop printing. */
const LATE_MS_MAX = 5_000;

export class LateOutput {
  readonly #sinceMs = performance.now();
  #quietSinceMs = this.#sinceMs;
  #writtenBytes = 0;

  /** Call repeatedly with the remaining processes and the total bytes written. */
  isOver(left: readonly ProcessInfo[], writtenBytes: number): boolean {
    const nowMs = performance.now();
    const holders = left.filter(({ pid }) => holdsOutput(pid));
    const isQuiet = writtenBytes === this.#writtenBytes && !holders.some(({ isBusy }) => isBusy);
    if (!isQuiet) this.#quietSinceMs = nowMs;
    this.#writtenBytes = writtenBytes;
    const hasReaders = drainingReaders(left).some((reader) => holders.includes(reader));
    if (!hasReaders && nowMs - this.#sinceMs >= LATE_MS_MAX) return true;
    return nowMs - this.#quietSinceMs >= (hasReaders ? READERS_QUIET_MS : QUIET_MS);
  }
}

/** Returns the processes whose stdin is a pipe with no writers other than such processes. */
export function drainingReaders(left: readonly ProcessInfo[]): readonly ProcessInfo[] {
  const pipes = new Map(left.map((one) => [one, pipesOf(one.pid)]));
  let readers = left.filter((one) => pipes.get(one)?.input !== undefined);
  for (;;) {
    const filled = new Set(left.filter((one) => !readers.includes(one)).flatMap((one) => pipes.get(one)?.others ?? []));
    const rest = readers.filter((one) => !filled.has(pipes.get(one)?.input ?? ''));
    if (rest.length === readers.length) return rest;
    readers = rest;
  }
}

interface OpenPipes {
  readonly input: string | undefined;
  readonly others: readonly string[];
}

function pipesOf(pid: number): OpenPipes {
  const directory = `/proc/${pid}/fd`;
  try {
    const open = asOwnerOf(directory, () =>
      readdirSync(directory).map((file) => [file, readlinkSync(`${directory}/${file}`)] as const),
    );
    const pipes = open.filter(([, target]) => target.startsWith('pipe:'));
    const [input] = pipes.filter(([file]) => file === '0').map(([, target]) => target);
    return { input, others: pipes.filter(([file]) => file !== '0').map(([, target]) => target) };
  } catch {
    // The process has exited or belongs to another user.
    return { input: undefined, others: [] };
  }
}
