/** Bit sets of small numbers: bit n is set if n (0 to 30) is a member. */

export function hasBit(bits: number, position: number): boolean {
  return ((bits >>> position) & 1) === 1;
}

/** Returns the smallest member at or above `from`, or -1. */
export function nextBit(bits: number, from: number): number {
  if (from > 30) return -1;
  const above = (bits >>> from) << from;
  return above === 0 ? -1 : 31 - Math.clz32(above & -above);
}

/** Returns the largest member at or below `to`, or -1. */
export function previousBit(bits: number, to: number): number {
  return 31 - Math.clz32(bitsBelow(bits, to + 1));
}

export function bitsBelow(bits: number, limit: number): number {
  if (limit <= 0) return 0;
  return limit > 30 ? bits : bits & ((1 << limit) - 1);
}

export function countBits(bits: number): number {
  let pairs = bits - ((bits >>> 1) & 0x55555555);
  pairs = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return (((pairs + (pairs >>> 4)) & 0x0f0f0f0f) * 0x01010101) >>> 24;
}

/** A set of the numbers 0 to 59, split over two integers. */
export interface BitSet60 {
  /** Members 0 to 29. */
  readonly low: number;
  /** Members 30 to 59: bit n represents 30 + n. */
  readonly high: number;
}

export function hasBit60(set: BitSet60, value: number): boolean {
  return value < 30 ? hasBit(set.low, value) : hasBit(set.high, value - 30);
}

export function nextBit60(set: BitSet60, from: number): number {
  const low = from < 30 ? nextBit(set.low, from) : -1;
  if (low >= 0) return low;
  const high = nextBit(set.high, Math.max(0, from - 30));
  return high < 0 ? -1 : high + 30;
}

export function previousBit60(set: BitSet60, to: number): number {
  const high = to < 30 ? -1 : previousBit(set.high, to - 30);
  return high >= 0 ? high + 30 : previousBit(set.low, Math.min(to, 29));
}

/** Counts the members below `limit`. */
export function countBits60(set: BitSet60, limit: number): number {
  return countBits(bitsBelow(set.low, limit)) + countBits(bitsBelow(set.high, limit - 30));
}
