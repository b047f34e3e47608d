/** One wall clock for several processes, through libfaketime. Their monotonic clocks stay real. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';

export const DAY_MS = 86_400_000;

export class FakeClock {
  /** Runs a command on this clock. */
  readonly prefix: readonly [string, ...string[]];
  readonly #file: string;
  #offsetMs = 0;

  constructor(file: string, startMs: number) {
    const library = readdirSync('/usr/lib')
      .map((folder) => `/usr/lib/${folder}/faketime/libfaketimeMT.so.1`)
      .find(existsSync);
    assert.ok(library !== undefined, "install Debian's libfaketime");
    this.prefix = [
      'env',
      `LD_PRELOAD=${library}`,
      `FAKETIME_TIMESTAMP_FILE=${file}`,
      'FAKETIME_NO_CACHE=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
      'FAKETIME_FORCE_MONOTONIC_FIX=0',
    ];
    this.#file = file;
    this.#set(startMs);
  }

  now(): number {
    return Date.now() + this.#offsetMs;
  }

  stepTo(atMs: number): void {
    const stepMs = atMs - this.now();
    assert.ok(stepMs > 0 && stepMs <= DAY_MS, `a step of ${stepMs} ms`);
    this.#set(atMs);
  }

  /** Removes the shared memory that a killed process leaves behind. A later one with the same ID would fail on it. */
  release(pid: number | undefined): void {
    for (const name of ['faketime_shm', 'sem.faketime_sem']) rmSync(`/dev/shm/${name}_${pid}`, { force: true });
  }

  #set(atMs: number): void {
    this.#offsetMs = atMs - Date.now();
    // A process must never read half a file.
    writeFileSync(`${this.#file}.new`, `+${this.#offsetMs / 1_000}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }
}
