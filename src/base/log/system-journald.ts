/** Priorities for systemd's journal, which reads a prefix such as `<4>` from each line and removes it from the message. */
import { fstatSync } from 'node:fs';

/** As in syslog. */
const PRIORITIES: Readonly<Record<string, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/** Whether the journal reads this descriptor. Child processes inherit the variable even if their output is redirected. */
export function isJournal(descriptor: number): boolean {
  const stream = process.env['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** Prefixes each non-empty line. */
export function withPriority(level: string, text: string): string {
  return text.replace(/(?<=^|\n)(?=[^\n])/g, `<${PRIORITIES[level]}>`);
}
