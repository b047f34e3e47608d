import { spawnSync } from 'node:child_process';
import { closeSync, constants, fstatSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The caller that takes a pipe must close both descriptors. */
export interface Pipe {
  readonly readEnd: number;
  readonly writeEnd: number;
}

const PREFIX = 'carillon-pipes-';
const OWN_PIPE = new RegExp(`/${PREFIX}[^/]+/output-[0-9]+ \\(deleted\\)$`);
/** The /proc names of pipes that other processes created and this one is reading. */
const foreignPipes = new Set<string>();
/** Pipes are created in batches because creating them spawns a process. */
const BATCH = 8;

/**
 * Real pipes for child output. Node's `spawn` uses one socket per stream, which loses the order between stdout and
 * stderr and cannot be opened by name, as in `echo done > /dev/stdout`.
 */
export class Pipes {
  #spare: Pipe[] = [];

  /** Returns null if no pipe can be created: no `mkfifo`, no temporary directory, or too many open files. */
  take(): Pipe | null {
    if (this.#spare.length === 0) this.#spare = makePipes();
    return this.#spare.pop() ?? null;
  }
}

/** Opens an output pipe that another process created, by its path in /proc. */
export function openOutput(path: string): Socket {
  const readEnd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const name = `pipe:[${fstatSync(readEnd).ino}]`;
  foreignPipes.add(name);
  const socket = new Socket({ fd: readEnd, readable: true, writable: false });
  return socket.on('close', () => foreignPipes.delete(name));
}

export function isOutputPipe(file: string): boolean {
  return OWN_PIPE.test(file) || foreignPipes.has(file);
}

/** Returns a descriptor for `bytes` that can be reopened as `/dev/stdin`; null if no temporary file is writable. */
export function openBytes(bytes: Uint8Array): number | null {
  return inTemporaryDirectory((directory) => {
    const file = join(directory, 'input');
    writeFileSync(file, bytes, { mode: 0o600 });
    return openSync(file, constants.O_RDONLY);
  });
}

function makePipes(): Pipe[] {
  const pipes: Pipe[] = [];
  inTemporaryDirectory((directory) => {
    const files = Array.from({ length: BATCH }, (_, index) => join(directory, `output-${index}`));
    spawnSync('mkfifo', ['-m', '600', ...files], { stdio: 'ignore' });
    for (const file of files) {
      // A FIFO cannot be opened for writing until it has a reader.
      const readEnd = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
      try {
        pipes.push({ readEnd, writeEnd: openSync(file, constants.O_WRONLY) });
      } catch (error) {
        closeSync(readEnd);
        throw error;
      }
    }
  });
  return pipes;
}

/** Calls `use` with a directory that is then removed; open descriptors stay usable. Returns null on any error. */
function inTemporaryDirectory<Result>(use: (directory: string) => Result): Result | null {
  try {
    const directory = mkdtempSync(join(tmpdir(), PREFIX));
    try {
      return use(directory);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  } catch {
    return null;
  }
}
