/** Known faults of the product. Each excuses certain rules for the work in one circumstance. Delete an entry with its fix. */
import type { Circumstance, Finding, Rule } from './ledger.ts';

const EXPECTED_FAILURES: Readonly<Partial<Record<Circumstance, ExpectedFailure>>> = {};

interface ExpectedFailure {
  readonly rules: readonly Rule[];
  readonly behaviour: string;
}

/** Returns the known behaviour that explains the finding, if any. */
export function expectedFailureOf({ rule, circumstances }: Finding, known = EXPECTED_FAILURES): string | undefined {
  return circumstances.map((name) => known[name]).find((entry) => entry?.rules.includes(rule))?.behaviour;
}
