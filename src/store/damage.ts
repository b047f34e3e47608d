/** What a node knows about damage to its data directory. */

/** Confirmed damage to this server's stored state. */
export interface StateDamage {
  /** For example "its data does not match its checksum at log entry 70". Never include the content of a row. */
  readonly cause: string;
  readonly foundBy: 'read' | 'scrub' | 'backup' | 'snapshot' | 'start';
}

/** `node` holds the outbox and the start records. */
export const DAMAGED_PARTS = ['state', 'log', 'output', 'node'] as const;

export type DamagedPart = (typeof DAMAGED_PARTS)[number];

export interface DamageReport {
  readonly part: DamagedPart;
  readonly cause: string;
  readonly foundMs: number;
  /** The part has been rebuilt or replaced. */
  readonly isHealed: boolean;
}

/** Long enough for someone to notice, and to check the disk. */
const HEALED_SHOWN_MS = 24 * 3_600_000;

export function isCurrent({ isHealed, foundMs }: DamageReport, nowMs: number): boolean {
  return !isHealed || nowMs - foundMs < HEALED_SHOWN_MS;
}

export function isDamageReport(value: unknown): value is DamageReport {
  const { part, cause, foundMs, isHealed } = Object(value);
  return (
    DAMAGED_PARTS.includes(part) &&
    typeof cause === 'string' &&
    Number.isFinite(foundMs) &&
    typeof isHealed === 'boolean'
  );
}

/** The remedy for a server whose state exists nowhere else. */
export const RESTORE_REMEDY =
  'move the data directory aside, start with an empty one, and restore the newest backup with carillon restore FILE. ' +
  'Without a recent backup, save the jobs with carillon backup FILE --jobs-only --data-dir OLD_DIRECTORY';

const WORDS: Readonly<Record<DamagedPart, readonly [subject: string, healed: string]>> = {
  state: ['the state', 'is intact again'],
  log: ['the Raft log', 'is intact again'],
  output: ['the output store', 'has been set aside: this server no longer has the output of earlier runs'],
  node: ['the outbox', 'has been set aside: attempts with undelivered results count as lost'],
};

export function damageText({ part, cause, isHealed }: DamageReport): string {
  const [subject, healed] = WORDS[part];
  return isHealed ? `${subject} was damaged (${cause}), and ${healed}` : `${subject} is damaged (${cause})`;
}
