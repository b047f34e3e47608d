/**
 * Derives cron field values from the job name, so that jobs with the same schedule do not all start at once. These
 * hashes must never change: the times of stored jobs depend on them.
 */
import { crc32Of, mix32 } from '../../../base/hash.ts';

/** For Jenkins' `H` and cron's `0~59` (random in cron). Returns 0 to `count` - 1. The seconds field has index 0. */
export function hashedValue(name: string, fieldIndex: number, count: number): number {
  return mix32(crc32Of(`${fieldIndex} ${name}`)) % count;
}

/** For Dkron's `~`: based on the sum of the name's code points. */
export function dkronHashedValue(name: string, fieldIndex: number): number {
  const sum = [...name].reduce((total, character) => total + (character.codePointAt(0) ?? 0), 0);
  const [count, first] = DKRON_RANGES[fieldIndex] ?? [60, 0];
  return first + (sum % count);
}

const DKRON_RANGES: readonly (readonly [count: number, first: number])[] = [
  [60, 0],
  [60, 0],
  [24, 0],
  [28, 1],
  [12, 1],
  [7, 0],
];
