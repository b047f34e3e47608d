/**
 * A journal is an append-only key-value store. This one uses numbered files (segments) and an in-memory index. Each
 * write appends one synced record to the newest segment. It also deletes the oldest segment, after copying its live
 * rows, if these are very few or more than half of all bytes are dead. Disk use is therefore at most twice the
 * live data, plus two segments and one batch.
 */
import { mkdir, readFile, unlink } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import type { RowLocation, SegmentIndex } from './segment-index.ts';
import {
  decodeSegmentHeader,
  encodeRecord,
  SEGMENT_HEADER_BYTES,
  SEGMENT_VERSION,
  type SegmentOperation,
} from './segment-record.ts';
import { SegmentReplay } from './segment-replay.ts';
import { needsSeal } from './segment-tear.ts';
import type { Journal, JournalDamage, Write } from './storage.ts';
import { GroupCommit } from './system-group-commit.ts';
import { SystemSegment, segmentNumbers, segmentPath } from './system-segment.ts';
import { syncDirectory } from './system-sync.ts';

export interface SystemJournalOptions {
  /** The size at which a new segment is started. Default 16 MiB. */
  readonly segmentBytes?: number;
  readonly onAppend?: (bytes: number) => void;
}

/** Opens or creates the journal in `directory`, which must not be open already. */
export async function openSystemJournal(directory: string, options: SystemJournalOptions = {}): Promise<Journal> {
  const path = resolve(directory);
  if (OPEN.has(path)) throw new CodedError('directory-unusable', `${path} is open already`);
  OPEN.add(path);
  try {
    if ((await mkdir(path, { recursive: true, mode: 0o700 })) !== undefined) await syncDirectory(dirname(path));
    const replay = new SegmentReplay((number) => segmentPath(path, number));
    const sizes = await readSegments(path, replay);
    const segments = await openSegments(path, replay, sizes);
    return new SystemJournal(path, options, replay, segments);
  } catch (error) {
    OPEN.delete(path);
    if (error instanceof CodedError) throw error;
    throw new CodedError('storage-failed', `cannot open ${path}: ${messageOf(error)}`, { cause: error });
  }
}

/** Replays all segments and returns their sizes, not counting an incomplete last write. */
async function readSegments(directory: string, replay: SegmentReplay): Promise<Map<number, number>> {
  const sizes = new Map<number, number>();
  for (const number of await segmentNumbers(directory)) {
    const path = segmentPath(directory, number);
    const bytes = await readFile(path);
    const header = decodeSegmentHeader(bytes);
    // A corrupt header is harmless, since records have their own checksums. A valid but mismatched one is an error.
    if (header !== undefined && header.version !== SEGMENT_VERSION) {
      throw new CodedError('newer-directory', `${path} was written by a newer build; use that one`);
    }
    if (header !== undefined && header.number !== number) {
      throw new CodedError('storage-failed', `${path} is segment ${header.number} under a wrong name; rename it`);
    }
    replay.take(number, bytes);
    sizes.set(number, bytes.length);
  }
  replay.finish();
  if (replay.torn !== null) sizes.set(replay.torn.segment, replay.torn.start);
  return sizes;
}

/** Deletes obsolete segments and ensures that the last one is writable. Damaged data is left in place. */
async function openSegments(
  directory: string,
  replay: SegmentReplay,
  sizes: ReadonlyMap<number, number>,
): Promise<SystemSegment[]> {
  const sizeOf = (number: number): number => sizes.get(number) ?? 0;
  const numbers = [...sizes.keys()].filter((number) => number >= replay.first);
  // Drop an empty last segment that its predecessor does not mention (after a crash): its loss could not be detected.
  const isUnannounced = numbers.length > 1 && sizeOf(numbers.at(-1) ?? 0) <= SEGMENT_HEADER_BYTES && !replay.isFollowed;
  if (isUnannounced) await unlink(segmentPath(directory, numbers.pop() ?? 0));
  const last = numbers.at(-1) ?? 0;
  // A segment without a complete header was being created during a crash, and has no records.
  const isIncomplete = last > 0 && sizeOf(last) < SEGMENT_HEADER_BYTES && !replay.isEndLost;
  if (isIncomplete) numbers.pop();
  const segments: SystemSegment[] = [];
  for (const number of numbers) segments.push(await SystemSegment.open(directory, number, sizeOf(number)));
  const { unsealed } = replay;
  if (unsealed !== null) await segments.find(({ number }) => number === unsealed.segment)?.seal(unsealed.end);
  // Only now is the record that drops them certain to be on disk.
  for (const number of sizes.keys()) if (number < replay.first) await unlink(segmentPath(directory, number));
  if (isIncomplete) segments.push(await SystemSegment.create(directory, last));
  else if (last === 0 || replay.isEndLost) {
    segments.push(await SystemSegment.create(directory, Math.max(replay.first, last + 1)));
  }
  await syncDirectory(directory);
  return segments;
}

class SystemJournal extends GroupCommit implements Journal {
  damage: readonly JournalDamage[];
  readonly #segmentBytes: number;
  readonly #onAppend: SystemJournalOptions['onAppend'];
  readonly #index: SegmentIndex;
  /** In ascending order; writes go to the last. */
  readonly #segments: SystemSegment[];
  #sequence: number;
  #headerCrc: number;
  /** A moving average. */
  #recordBytes = 0;
  #lastWritten: SystemSegment | undefined;
  /** Dropped segments are freed one at a time, and commits do not wait for that. */
  #freed = Promise.resolve();

  constructor(directory: string, options: SystemJournalOptions, replay: SegmentReplay, segments: SystemSegment[]) {
    super(directory);
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    this.#onAppend = options.onAppend;
    this.damage = replay.damage;
    this.#index = replay.index;
    this.#segments = segments;
    this.#sequence = replay.nextSequence;
    this.#headerCrc = replay.headerCrc;
  }

  keys(prefix: string): readonly string[] {
    return this.#index.keys(prefix);
  }

  get(key: string): Uint8Array | undefined {
    const refusal = this.refusal();
    if (refusal !== undefined) throw refusal;
    const location = this.#index.get(key);
    if (location === undefined) return undefined;
    try {
      return this.#segment(location).readNow(location);
    } catch (error) {
      throw this.fail('read', error);
    }
  }

  read(key: string, done: (error: Error | null, value: Uint8Array | undefined) => void): void {
    const refusal = this.refusal();
    const location = this.#index.get(key);
    if (refusal !== undefined || location === undefined) {
      setImmediate(done, refusal ?? null, undefined);
      return;
    }
    this.#segment(location)
      .read(location)
      .then(
        (value) => done(null, value),
        (error: unknown) => done(this.fail('read', error), undefined),
      );
  }

  /** Writes one record, so that a crash keeps all of the group or none of it. */
  protected override async commit(writes: readonly Write[]): Promise<void> {
    const target = this.#segments[this.#segments.length - 1] as SystemSegment;
    const operations: SegmentOperation[] = [...writes];
    if (this.damage.length > 0) operations.push({ type: 'seen' });
    const dropped = this.canShrink ? await this.#dropOldest(operations) : null;
    // Create the next segment before announcing it, so that an announced segment that is missing must have been lost.
    const next = target.size >= this.#segmentBytes ? await this.#makeSegment(target.number + 1) : null;
    if (next !== null) operations.push({ type: 'end' });
    const { bytes, headerCrc } = encodeRecord(this.#sequence, this.#headerCrc, operations);
    const start = target.size;
    this.#recordBytes += (bytes.length - this.#recordBytes) / AVERAGED_RECORDS;
    const isSmall = Math.max(bytes.length, this.#recordBytes) < SMALL_RECORD_BYTES;
    // The record that ends a segment starts at or after its limit, so no zeros remain. They would be reported as damage.
    const fillTo = isSmall ? Math.min(start + bytes.length + FILL_BYTES, this.#segmentBytes) : 0;
    await target.append(bytes, fillTo);
    if (needsSeal(bytes, start)) await target.seal(target.size);
    this.#lastWritten = target;
    this.#onAppend?.(target.size - start);
    this.#sequence += 1;
    this.#headerCrc = headerCrc;
    this.#index.apply(target.number, start, operations);
    this.damage = [];
    if (next !== null) this.#segments.push(next);
    if (dropped !== null) {
      this.#segments.shift();
      await dropped.unlink();
      this.#freed = this.#freed.then(() => dropped.close()).catch((error: unknown) => void this.fail('write', error));
    }
  }

  protected override async release(): Promise<void> {
    try {
      await this.#freed;
      // A sealed record cannot pass for a torn one. If this fails, the log is as it would be after a kill.
      await this.#lastWritten?.seal(this.#lastWritten.size).catch(() => {});
      for (const segment of this.#segments) await segment.close();
    } finally {
      OPEN.delete(this.label);
    }
  }

  async #makeSegment(number: number): Promise<SystemSegment> {
    const segment = await SystemSegment.create(this.label, number);
    await syncDirectory(this.label);
    return segment;
  }

  /** Only the oldest segment may be dropped, since a later one may hold deletes for rows in earlier ones. */
  get canShrink(): boolean {
    const [oldest, second] = this.#segments;
    if (oldest === undefined || second === undefined) return false;
    const bytes = this.#segments.reduce((sum, { size }) => sum + size, 0);
    const isNearlyEmpty = this.#index.liveBytesIn(oldest.number) <= NEARLY_EMPTY_SHARE * this.#segmentBytes;
    return isNearlyEmpty || bytes > 2 * this.#index.liveBytes + 2 * this.#segmentBytes;
  }

  /** Adds operations that rewrite the oldest segment's live rows and drop it. */
  async #dropOldest(operations: SegmentOperation[]): Promise<SystemSegment> {
    const oldest = this.#segments[0] as SystemSegment;
    const changed = new Set(operations.map((operation) => ('key' in operation ? operation.key : '')));
    for (const [key, location] of this.#index.rowsIn(oldest.number)) {
      if (!changed.has(key)) operations.push({ type: 'put', key, value: await oldest.read(location) });
    }
    operations.push({ type: 'first', segment: oldest.number + 1 });
    return oldest;
  }

  #segment(location: RowLocation): SystemSegment {
    const segment = this.#segments.find(({ number }) => number === location.segment);
    if (segment === undefined) throw new Error(`segment ${location.segment} of ${this.label} is gone`);
    return segment;
  }
}

/** A few long-lived rows must not keep their segment, and with it all later ones. */
const NEARLY_EMPTY_SHARE = 0.001;
/** Zeros double the bytes written, which outweighs the saved flush unless records are small on average. */
const SMALL_RECORD_BYTES = 32 * 1024;
const AVERAGED_RECORDS = 16;
const FILL_BYTES = 512 * 1024;
const OPEN = new Set<string>();
const SEGMENT_BYTES = 16 * 1024 * 1024;
