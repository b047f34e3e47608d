/** Splits durations and sizes into an amount and a unit. */
import { parseDuration } from '../../../src/jobs/schedule/time/duration.ts';
import { parseSize } from '../../../src/jobs/values/size.ts';
import { DURATION, type Format, SIZE } from '../../format/field-formats.ts';

export interface Scale {
  /** From the smallest to the largest. */
  readonly units: readonly string[];
  readonly usualUnit: string;
  readonly format: Format;
  readonly parse: (text: string) => number | undefined;
}

export const DURATIONS: Scale = {
  units: ['seconds', 'minutes', 'hours', 'days'],
  usualUnit: 'minutes',
  format: DURATION,
  parse: parseDuration,
};

export const SIZES: Scale = { units: ['KB', 'MB', 'GB'], usualUnit: 'MB', format: SIZE, parse: parseSize };

export interface Quantity {
  /** A number, or any other text, such as `1h 30m`, to which the unit does not apply. */
  readonly amount: string;
  readonly unit: string;
}

export function readQuantity({ units, usualUnit, parse }: Scale, text: string): Quantity {
  // Some executors take a bare number of seconds.
  const total = parse(text) ?? parse(`${text}s`) ?? Number.NaN;
  const amountIn = (unit: string): number => total / (parse(`1${unit}`) ?? 1);
  const unit = total === 0 ? usualUnit : units.findLast((one) => Number.isInteger(amountIn(one)));
  if (unit !== undefined) return { amount: String(amountIn(unit)), unit };
  const [smallest = usualUnit] = units;
  return Number.isNaN(total)
    ? { amount: text, unit: usualUnit }
    : { amount: String(amountIn(smallest)), unit: smallest };
}

export function writeQuantity({ format }: Scale, { amount, unit }: Quantity): unknown {
  return format.read(hasOwnUnit(amount) || amount.trim() === '' ? amount : amount.trim() + unit);
}

export function hasOwnUnit(amount: string): boolean {
  return /[^\d\s.,]/.test(amount);
}

/** `1h30m0s` is "90 minutes". */
export function durationInWords(text: string): string {
  const { amount, unit } = readQuantity(DURATIONS, text);
  return hasOwnUnit(amount) ? amount : `${amount} ${amount === '1' ? unit.slice(0, -1) : unit}`;
}
