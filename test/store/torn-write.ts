/** What a power cut leaves of a write to a segment. */
import { strict as assert } from 'node:assert';
import { type Random, randomInteger } from '../../src/base/random.ts';
import { encodeRecord, SEALED_MARK, SEGMENT_HEADER_BYTES } from '../../src/store/segment-record.ts';
import { SegmentReplay } from '../../src/store/segment-replay.ts';
import { needsSeal } from '../../src/store/segment-tear.ts';
import type { Write } from '../../src/store/storage.ts';

export const SECTOR = 512;

/** Returns the offsets of the sectors that differ. A file reads as zeros beyond its end. */
export function changedSectors(before: Buffer, after: Buffer): number[] {
  const old = Buffer.concat([before], after.length);
  const sectors = Array.from({ length: Math.ceil(after.length / SECTOR) }, (_, index) => index * SECTOR);
  return sectors.filter((at) => !old.subarray(at, at + SECTOR).equals(after.subarray(at, at + SECTOR)));
}

/** Returns the file with the length of `after`, if only the `kept` sectors reached the disk. */
export function withSectors(before: Buffer, after: Buffer, kept: readonly number[]): Buffer {
  const bytes = Buffer.concat([before], after.length);
  for (const at of kept) after.copy(bytes, at, at, at + SECTOR);
  return bytes;
}

export function subsetsOf(sectors: readonly number[]): number[][] {
  return Array.from({ length: 2 ** sectors.length }, (_, mask) => sectors.filter((_, index) => (mask >> index) & 1));
}

/**
 * Writes `batch` as the last record of a segment, at a random alignment, cuts the power, and replays the segment.
 * Returns whether the batch survived. Throws if the replay reports damage or loses the record before it.
 */
export function survivesPowerCut(batch: readonly Write[], random: Random): boolean {
  const padding = Buffer.alloc(randomInteger(random, 0, SECTOR - 1), 'x');
  const earlier = encodeRecord(1, 0, [{ type: 'put', key: 'earlier', value: padding }]);
  const { bytes: record } = encodeRecord(2, earlier.headerCrc, batch);
  let before: Buffer = Buffer.concat([Buffer.alloc(SEGMENT_HEADER_BYTES), earlier.bytes]);
  const [start, end] = [before.length, before.length + record.length];
  let after = Buffer.concat([before, record], end + randomInteger(random, 0, 2) * SECTOR);
  if (needsSeal(record, start) && random() < 0.5) {
    [before, after] = [after, Buffer.from(after)];
    SEALED_MARK.copy(after, end - SEALED_MARK.length);
  }
  const sectors = changedSectors(before, after);
  const keptShare = random() < 0.4 ? 1 : random();
  const kept = sectors.filter(() => random() < keptShare);
  const length = random() < 0.1 ? randomInteger(random, before.length, after.length) : after.length;

  const replay = new SegmentReplay(String);
  replay.take(1, withSectors(before, after, kept).subarray(0, length));
  replay.finish();

  assert.deepEqual(replay.damage, [], 'a torn write is reported as damage');
  assert(replay.nextSequence >= 2, 'a torn write has cost an acknowledged record');
  return replay.nextSequence === 3;
}
