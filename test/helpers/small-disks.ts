/** Small tmpfs mounts in a mount namespace of their own, which outlives the nodes in it but not the test. Needs root. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { stat, statfs, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { MAIN_COMMAND } from './dev-node.ts';

export class SmallDisks {
  readonly #holder: ChildProcess;
  readonly #directories: string[] = [];

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  static async open(): Promise<SmallDisks> {
    const holder = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
    await once(holder.stdout, 'data');
    return new SmallDisks(holder);
  }

  /** Starts a node that sees the disks. */
  get command(): readonly [string, ...string[]] {
    return ['nsenter', this.#namespace, ...MAIN_COMMAND];
  }

  async mount(directory: string, mib: number): Promise<void> {
    await this.#mount('-t', 'tmpfs', '-o', `size=${mib}m,mode=700`, 'tmpfs', directory);
    this.#directories.push(directory);
  }

  /** Without the servers' reserves. */
  usedMib(): Promise<number[]> {
    return Promise.all(
      this.#directories.map(async (directory) => (await this.#usedMib(directory)) - (await this.reserveMib(directory))),
    );
  }

  /** Lists the size of each folder and file at the top of the disks. */
  async usageText(): Promise<string> {
    const args = [this.#namespace, 'du', '-ah', '--max-depth=1', ...this.#directories];
    return (await promisify(execFile)('nsenter', args)).stdout;
  }

  async reserveMib(directory: string): Promise<number> {
    return ((await stat(this.pathOf(`${directory}/reserve`)).catch(() => null))?.size ?? 0) / 2 ** 20;
  }

  /** Fills the disk to its last block, and returns the path of the filler. */
  async fill(directory: string): Promise<string> {
    const { bfree, bsize } = await statfs(this.pathOf(directory));
    const filler = this.pathOf(`${directory}/filler`);
    await writeFile(filler, Buffer.alloc(bfree * bsize));
    return filler;
  }

  /** Translates a path of the nodes for the test. */
  pathOf(path: string): string {
    return `/proc/${this.#holder.pid}/root${path}`;
  }

  /** Resizes each disk so that this much is free. */
  async leaveFree(mib: number): Promise<void> {
    for (const directory of this.#directories)
      await this.#mount('-o', `remount,size=${(await this.#usedMib(directory)) + mib}m`, directory);
  }

  close(): void {
    this.#holder.kill();
  }

  get #namespace(): string {
    return `--mount=/proc/${this.#holder.pid}/ns/mnt`;
  }

  async #mount(...args: string[]): Promise<void> {
    await promisify(execFile)('nsenter', [this.#namespace, 'mount', ...args]);
  }

  async #usedMib(directory: string): Promise<number> {
    const { blocks, bfree, bsize } = await statfs(this.pathOf(directory));
    return Math.ceil(((blocks - bfree) * bsize) / 2 ** 20);
  }
}
