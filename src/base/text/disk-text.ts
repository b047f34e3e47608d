/** Disk usage in words, for the CLI, the web UI, the log and `carillon doctor`. This file must not import Node code. */
import { pluralize } from './pluralize.ts';

export const DELETED_JOB = '(deleted job)';

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

export function bytesText(bytes: number): string {
  const power = Math.max(
    0,
    UNITS.findLastIndex((_, at) => bytes >= 1_024 ** at),
  );
  const amount = bytes / 1_024 ** power;
  return `${amount.toFixed(power > 0 && amount < 10 ? 1 : 0)} ${UNITS[power]}`;
}

/** Such as `mail 1.2 GiB, report 40 MiB`. */
export function sizesText(items: readonly { readonly name: string | null; readonly bytes: number }[]): string {
  return items.map(({ name, bytes }) => `${name ?? DELETED_JOB} ${bytesText(bytes)}`).join(', ') || 'none';
}

/** Such as `in about 5 hours`. */
export function remainingText(seconds: number): string {
  const hours = seconds / 3_600;
  if (hours < 1) return 'within an hour';
  return `in about ${hours < 48 ? pluralize(Math.round(hours), 'hour') : pluralize(Math.round(hours / 24), 'day')}`;
}
