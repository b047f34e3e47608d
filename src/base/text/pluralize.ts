/** Formats a count with its noun: `1 job`, `2 jobs`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
