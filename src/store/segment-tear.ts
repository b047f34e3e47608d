/**
 * Tells a torn write from damage (decision 0097). A record's pieces are its intersections with the disk's sectors.
 * Records overwrite zeros, so a power cut leaves any subset of the last record's pieces blank. A record in which a
 * flipped bit could look the same is sealed before it is acknowledged: a second write replaces its end mark.
 */
import { END_MARK_BYTES, RECORD_HEADER_BYTES, readRecordHeader, SEALED_MARK, UNSEALED_MARK } from './segment-record.ts';

/** Whether the invalid record at `start` can be the result of an interrupted write. */
export function isTorn(segment: Buffer, start: number): boolean {
  const header = readRecordHeader(segment, start);
  const end = header === undefined ? start + RECORD_HEADER_BYTES : header.bodyEnd + END_MARK_BYTES;
  if (end > segment.length) return true;
  // The record's length is unknown, but whatever else is in the header's sectors was written with it.
  if (header === undefined) return hasPieceBelow(1, segment.subarray(start, sectorEnd(end - 1)), start);
  const record = segment.subarray(start, end);
  return !endsWith(record, SEALED_MARK) && hasPieceBelow(1, record, start) && !hasBits(1, segment, end, segment.length);
}

/** Whether a valid record, stored at `start`, must be sealed before it is acknowledged. */
export function needsSeal(record: Buffer, start: number): boolean {
  if (endsWith(record, UNSEALED_MARK)) return hasPieceBelow(PIECE_BITS_MIN, record, start);
  return !endsWith(record, SEALED_MARK);
}

/** Whether some piece of `bytes`, stored at `start`, has fewer set bits than `bits`. */
function hasPieceBelow(bits: number, bytes: Buffer, start: number): boolean {
  for (let from = 0; from < bytes.length;) {
    const to = Math.min(bytes.length, sectorEnd(start + from) - start);
    if (!hasBits(bits, bytes, from, to)) return true;
    from = to;
  }
  return false;
}

function hasBits(bits: number, bytes: Buffer, from: number, to: number): boolean {
  let found = 0;
  for (let offset = from; offset < to && found < bits; offset += 1) {
    for (let byte = bytes[offset] as number; byte !== 0; byte &= byte - 1) found += 1;
  }
  return found >= bits;
}

function endsWith(record: Buffer, mark: Buffer): boolean {
  return record.readUInt32BE(record.length - END_MARK_BYTES) === mark.readUInt32BE(0);
}

function sectorEnd(offset: number): number {
  return offset - (offset % SECTOR_BYTES) + SECTOR_BYTES;
}

/** The smallest unit that a disk writes atomically. */
const SECTOR_BYTES = 512;
const PIECE_BITS_MIN = 4;
