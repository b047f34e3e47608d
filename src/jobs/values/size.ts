/** Parses and formats sizes like Dkron's `mem_limit`: `512MB`, `1.5 GB`. Units are powers of 1,024. */

/** Returns a positive whole number of bytes, or undefined if the text is invalid. */
export function parseSize(text: string): number | undefined {
  const match = /^([0-9]{1,15}(?:\.[0-9]{1,15})?) ?([kmgt]?)b?$/i.exec(text.trim());
  if (match === null) return undefined;
  const [, amount, unit] = match as unknown as [string, string, string];
  const bytes = Math.floor(Number(amount) * 1_024 ** ' kmgt'.indexOf(unit === '' ? ' ' : unit.toLowerCase()));
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Uses the largest unit that keeps the number whole. */
export function formatSize(bytes: number): string {
  let amount = bytes;
  let unit = 0;
  while (amount % 1_024 === 0 && unit < UNITS.length - 1) {
    amount /= 1_024;
    unit += 1;
  }
  return `${amount}${UNITS[unit]}`;
}

const UNITS = ['B', 'KB', 'MB', 'GB', 'TB'] as const;
