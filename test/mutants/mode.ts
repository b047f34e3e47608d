import type { BuiltCopy } from './built-copy.ts';

export type Mode = 'random' | 'simulator' | 'planted' | 'chaos';

/** The mutants that a mode gives to the runner. */
export interface Plan {
  readonly mutants: readonly Mutant[];
  /** The number of kills required for success; by default, all. */
  readonly killsMin?: number;
  readonly summary: string;
}

export interface Mutant {
  readonly name: string;
  readonly test: (copy: BuiltCopy) => Promise<Verdict>;
}

export interface Verdict {
  readonly isKilled: boolean;
  readonly detail: string;
}
