/** Formats success rates and changes of duration, for the command line and the web UI. */

/** Smaller changes of the mean duration are taken for noise. */
const FACTOR_MIN = 1.2;

export function isSlower(ratio: number | null): boolean {
  return ratio !== null && ratio >= FACTOR_MIN;
}

export function isFaster(ratio: number | null): boolean {
  return ratio !== null && ratio <= 1 / FACTOR_MIN;
}

/** Only the exact values are shown as `0%` and `100%`. */
export function percentText(rate: number | null): string {
  if (rate === null) return '–';
  const tenths = Number.isInteger(rate) ? rate * 1_000 : Math.min(999, Math.max(1, Math.round(rate * 1_000)));
  return `${tenths / 10}%`;
}

export function changeText(ratio: number | null): string {
  const factor = (value: number): string => `${value.toLocaleString('en', { maximumFractionDigits: 1 })}×`;
  if (ratio === null) return '–';
  if (ratio === 0) return 'faster';
  if (isSlower(ratio)) return `${factor(ratio)} slower`;
  return isFaster(ratio) ? `${factor(1 / ratio)} faster` : 'about the same';
}
