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
