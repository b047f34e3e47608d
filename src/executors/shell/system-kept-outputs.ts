import { existsSync } from 'node:fs';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { uidOfAttempt } from '../../jobs/ids.ts';
import type { OutputPart, OutputRange } from '../executor.ts';
import { changesWithin } from '../streams.ts';
import { type OutputEnd, readEnd, readPiece } from './system-output-files.ts';

/** Retention limits per node. The oldest outputs are deleted first. */
const BYTES_MAX = 1_000_000_000;
const COUNT_MAX = 10_000;
const AGE_MS_MAX = 7 * 24 * 3_600_000;
const PRUNE_MS = 3_600_000;

interface Kept {
  /** Its job. Undefined for a folder that this program did not create. */
  readonly uid: string | undefined;
  readonly bytes: number;
  readonly endedMs: number;
}

/** Retains the output files of runs that finished on this node, subject to size, count and age limits. */
export class KeptOutputs {
  readonly #directory: string;
  /** Oldest first. */
  readonly #kept = new Map<string, Kept>();
  readonly #timer: NodeJS.Timeout;
  /** Caches the metadata of the last output read, since a reader fetches many ranges. */
  #last: { readonly execution: string; readonly end: OutputEnd | undefined } | null = null;

  constructor(directory: string) {
    this.#directory = directory;
    let beforeMs = Date.now();
    // Only a time that the clock has kept for an hour deletes by age, because it may be wrong after a boot or a jump.
    this.#timer = setInterval(() => {
      this.#prune(Math.min(Date.now(), beforeMs + PRUNE_MS));
      beforeMs = Date.now();
    }, PRUNE_MS).unref();
  }

  directoryOf(execution: string): string {
    return join(this.#directory, execution);
  }

  /** Registers a finished run. Does nothing if it has no files. */
  ended(execution: string, bytes: number): void {
    if (!existsSync(this.directoryOf(execution))) return;
    this.#kept.set(execution, { uid: uidOfAttempt(execution), bytes, endedMs: Date.now() });
    this.#prune();
  }

  /** Returns null if there is no output at or after the offset. */
  async read({ execution, from, bytesMax }: OutputRange): Promise<OutputPart | null> {
    if (!this.#kept.has(execution)) return null;
    const directory = this.directoryOf(execution);
    if (this.#last?.execution !== execution) this.#last = { execution, end: await readEnd(directory) };
    const { keptFrom = 0, changes = [], writtenBytes = 0 } = this.#last.end ?? {};
    const piece = await readPiece(directory, Math.max(from, keptFrom), bytesMax);
    if (piece === null) return null;
    const end = piece.from + piece.bytes.length;
    const streams = changesWithin(changes, piece.from, end);
    return { ...piece, writtenBytes: Math.max(writtenBytes, end), ...(streams.length === 0 ? {} : { streams }) };
  }

  get jobs(): readonly string[] {
    const uids = new Set<string>();
    for (const { uid } of this.#kept.values()) if (uid !== undefined) uids.add(uid);
    return [...uids];
  }

  deleteJobs(uids: readonly string[]): void {
    for (const [execution, { uid }] of this.#kept) if (uid !== undefined && uids.includes(uid)) this.#delete(execution);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Adopts the files from before the node restarted, except those of runs that are still writing. */
  async takeOver(running: ReadonlySet<string>): Promise<void> {
    const found: [string, Kept][] = [];
    const left = await readdir(this.#directory).catch(() => []);
    for (const execution of left.filter((name) => !running.has(name))) {
      const directory = this.directoryOf(execution);
      const files = await readdir(directory).catch(() => []);
      const facts = await Promise.all(files.map((file) => stat(join(directory, file)).catch(() => null)));
      const bytes = facts.reduce((sum, fact) => sum + (fact?.size ?? 0), 0);
      const endedMs = Math.max(0, ...facts.map((fact) => fact?.mtimeMs ?? 0));
      found.push([execution, { uid: uidOfAttempt(execution), bytes, endedMs }]);
    }
    const newer = [...this.#kept];
    this.#kept.clear();
    const older = found.toSorted(([, left], [, right]) => left.endedMs - right.endedMs);
    for (const [execution, kept] of [...older, ...newer]) this.#kept.set(execution, kept);
    this.#prune();
  }

  #prune(nowMs = 0): void {
    let bytes = 0;
    for (const kept of this.#kept.values()) bytes += kept.bytes;
    for (const [execution, kept] of this.#kept) {
      const isOld = nowMs - kept.endedMs > AGE_MS_MAX;
      if (!isOld && bytes <= BYTES_MAX && this.#kept.size <= COUNT_MAX) return;
      bytes -= kept.bytes;
      this.#delete(execution);
    }
  }

  #delete(execution: string): void {
    this.#kept.delete(execution);
    void rm(this.directoryOf(execution), { recursive: true, force: true }).catch(() => {});
  }
}
