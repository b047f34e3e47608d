/** Uses strace to inject errors or delays into a running process's disk system calls, until detached. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

export interface SyscallFaultOptions {
  readonly strace: string;
  readonly pid: number;
  /** In strace syntax: `error=EIO`, `delay_enter=20000`. */
  readonly injection: string;
  readonly directory: string;
}

export class SyscallFault {
  readonly #child: ChildProcess;
  readonly #file: string;
  readonly #ended: Promise<void>;
  #stderr = '';

  constructor({ strace, pid, injection, directory }: SyscallFaultOptions) {
    this.#file = join(directory, `syscalls-${randomUUID()}.txt`);
    const args = ['-f', '-qq', '-p', String(pid), '-o', this.#file];
    args.push('-e', `trace=${SYNCS}`, '-e', `inject=${SYNCS}:${injection}`);
    this.#child = spawn(strace, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
    });
    this.#ended = new Promise((resolve) => {
      this.#child.once('error', (error) => {
        this.#stderr += error.message;
        resolve();
      });
      this.#child.once('close', () => resolve());
    });
  }

  /** Returns the number of injections, and strace's error output if there were none. */
  async detach(): Promise<{ readonly injected: number; readonly stderr: string }> {
    this.#child.kill('SIGTERM');
    await this.#ended;
    const text = await readFile(this.#file, 'utf8').catch(() => '');
    await rm(this.#file, { force: true });
    const injected = text.match(/INJECTED|DELAYED/g)?.length ?? 0;
    const stderr = injected === 0 && this.#stderr !== '' ? ` (strace: ${this.#stderr.trim().slice(0, 200)})` : '';
    return { injected, stderr };
  }
}

/** The sync calls, plus pwrite64 because the Raft log writes with O_DSYNC. */
const SYNCS = 'fsync,fdatasync,pwrite64';
