/**
 * Replays a journal's segments on opening, to rebuild the index, find damage and determine where to resume writing.
 *
 * Writes are synced one at a time before they are acknowledged, so only the very last record can be torn.
 * `segment-tear.ts` recognises that. Anything else is damage: a complete record with a wrong checksum, a corrupt record
 * before a valid one, a gap in the sequence, or a missing segment.
 */

import { SegmentIndex } from './segment-index.ts';
import {
  RECORD_MAGIC,
  readRecord,
  readRecordHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentRecord,
} from './segment-record.ts';
import { isTorn, needsSeal } from './segment-tear.ts';
import type { JournalDamage } from './storage.ts';

interface SegmentRange {
  readonly segment: number;
  readonly start: number;
  readonly end: number;
}

export class SegmentReplay {
  readonly index = new SegmentIndex();
  readonly #label: (segment: number) => string;
  #losses: Loss[] = [];
  #torn: SegmentRange | null = null;
  #unsealed: SegmentRange | null = null;
  /** The last valid record's sequence number; null before the first. */
  #sequence: number | null = null;
  /** The last valid record's header CRC; null at the start and after damage. */
  #headerCrc: number | null = null;
  #lowest: number | null = null;
  #last = 0;
  #first = 1;
  #endedIn = 0;

  constructor(label: (segment: number) => string) {
    this.#label = label;
  }

  /** The lowest live segment; earlier ones may be deleted. */
  get first(): number {
    return this.#first;
  }

  /** The zeros or the incomplete write after the last record. Valid after `finish`. */
  get torn(): SegmentRange | null {
    return this.#torn;
  }

  /** The last record, if a crash left it valid but without the end mark that it needs. Valid after `finish`. */
  get unsealed(): SegmentRange | null {
    return this.isEndLost ? null : this.#unsealed;
  }

  /** The sequence number for the next record. It leaves a gap if records were lost at the end of the journal. */
  get nextSequence(): number {
    return (this.#sequence ?? 0) + (this.isEndLost ? 2 : 1);
  }

  /** The last valid record's header CRC, which the next record must store as `previous`. */
  get headerCrc(): number {
    return this.#headerCrc ?? 0;
  }

  /** True if no valid record follows the last damage, so the last segment must not be appended to. */
  get isEndLost(): boolean {
    return this.#losses.some(({ to }) => to === null);
  }

  /** True if the second-to-last segment has an `end` operation, which says that another segment follows. */
  get isFollowed(): boolean {
    return this.#endedIn === this.#last - 1;
  }

  get damage(): readonly JournalDamage[] {
    return this.#losses.map(({ from, to, where }) => ({ from, to, where }));
  }

  /** Call once per segment, in ascending order. */
  take(number: number, bytes: Buffer): void {
    if (this.#lowest === null) this.#lowest = number;
    else if (number > this.#last + 1) this.#lose(this.#last + 1, `${this.#label(this.#last + 1)} is missing`);
    this.#last = number;
    let lastRecord: SegmentRange | undefined;
    for (const part of readSegment(bytes, (this.#sequence ?? 0) + 1)) {
      if (this.#torn !== null) {
        const { segment, start, end } = this.#torn;
        this.#lose(segment, `${this.#label(segment)} is cut short in bytes ${start} to ${end}, and more follows`);
        this.#torn = null;
      }
      if (part.type === 'record') {
        this.#takeRecord(number, part.start, part.record);
        lastRecord = { segment: number, start: part.start, end: part.record.end };
      } else if (part.isTorn) this.#torn = { segment: number, start: part.start, end: part.end };
      else this.#lose(number, `${this.#label(number)} is broken in bytes ${part.start} to ${part.end}`);
    }
    if (lastRecord === undefined) return;
    const { start, end } = lastRecord;
    this.#unsealed = needsSeal(bytes.subarray(start, end), start) ? lastRecord : null;
  }

  /** Call after the last segment. */
  finish(): void {
    if (this.#lowest !== null && this.#lowest > this.#first) {
      const where = `${this.#label(this.#first)} is missing`;
      this.#losses.unshift({ segment: this.#first, from: 1, to: this.#sequence, where });
    }
    if (this.#endedIn !== 0 && this.#endedIn === this.#last) {
      this.#lose(this.#last + 1, `${this.#label(this.#last + 1)} is missing`);
    }
  }

  #takeRecord(segment: number, start: number, record: SegmentRecord): void {
    const { sequence, previous, headerCrc, operations } = record;
    if (this.#sequence !== null && sequence <= this.#sequence) {
      this.#lose(segment, `${this.#label(segment)} holds an old record at byte ${start}`);
      return;
    }
    const isNext = this.#sequence === null || sequence === this.#sequence + 1;
    const isAfter = this.#headerCrc === null || previous === this.#headerCrc;
    if (!(isNext && isAfter) && !this.isEndLost) {
      this.#lose(
        segment,
        `${this.#label(segment)} has a record at byte ${start} that does not follow the previous one`,
      );
    }
    this.#losses = this.#losses.map((loss) =>
      loss.to === null ? { ...loss, to: Math.max(loss.from, sequence - 1) } : loss,
    );
    this.#sequence = sequence;
    this.#headerCrc = headerCrc;
    this.index.apply(segment, start, operations);
    for (const operation of operations) {
      if (operation.type === 'first') {
        this.#first = Math.max(this.#first, operation.segment);
        this.#losses = this.#losses.filter((loss) => loss.segment >= this.#first);
      } else if (operation.type === 'end') {
        this.#endedIn = segment;
      } else if (operation.type === 'seen') {
        this.#losses = [];
      }
    }
  }

  /** Records a loss, whose extent stays unknown until a valid record follows. */
  #lose(segment: number, where: string): void {
    this.#headerCrc = null;
    this.#losses.push({ segment, from: (this.#sequence ?? 0) + 1, to: null, where });
  }
}

interface Loss extends JournalDamage {
  readonly segment: number;
}

type SegmentPart =
  | { readonly type: 'record'; readonly start: number; readonly record: SegmentRecord }
  | {
      readonly type: 'broken';
      readonly start: number;
      readonly end: number;
      /** Whether this looks like a torn write. It is one only if no record follows in any segment. */
      readonly isTorn: boolean;
    };

/** Yields a segment's parts in order. After invalid bytes, it skips records numbered below `sequence`. */
export function* readSegment(bytes: Buffer, sequence: number): Generator<SegmentPart> {
  let next = sequence;
  for (let start = SEGMENT_HEADER_BYTES; start < bytes.length;) {
    const record = readRecord(bytes, start);
    if (record !== undefined) {
      yield { type: 'record', start, record };
      next = record.sequence + 1;
      start = record.end;
      continue;
    }
    // A value can look like a record, so skip the body if its length is known.
    const header = readRecordHeader(bytes, start);
    const end = findRecord(bytes, header !== undefined && header.sequence >= next ? header.bodyEnd : start + 1, next);
    yield { type: 'broken', start, end: end ?? bytes.length, isTorn: end === undefined && isTorn(bytes, start) };
    if (end === undefined) return;
    start = end;
  }
}

/** Finds the next valid record. It must have a later sequence number, since a value can look like a record. */
function findRecord(bytes: Buffer, from: number, sequence: number): number | undefined {
  for (let at = bytes.indexOf(MAGIC, from); at >= 0; at = bytes.indexOf(MAGIC, at + 1)) {
    const record = readRecord(bytes, at);
    if (record !== undefined && record.sequence >= sequence) return at;
  }
  return undefined;
}

const MAGIC = Buffer.alloc(4);
MAGIC.writeUInt32BE(RECORD_MAGIC, 0);
