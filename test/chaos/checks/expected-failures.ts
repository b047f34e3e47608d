/** Known faults of the product. Each excuses one symptom in one circumstance. Delete an entry when no build has its fault. */
import type { Circumstance, Finding, Rule } from './ledger.ts';

const EXPECTED_FAILURES: readonly ExpectedFailure[] = [];

interface ExpectedFailure {
  readonly circumstance: Circumstance;
  readonly rule: Rule;
  /** Matches the text of the finding. */
  readonly symptom: RegExp;
  readonly behaviour: string;
}

/** Returns the known behaviour that explains the finding, if any. */
export function expectedFailureOf(finding: Finding, known = EXPECTED_FAILURES): string | undefined {
  return known.find(
    ({ circumstance, rule, symptom }) =>
      finding.circumstances.includes(circumstance) && finding.rule === rule && symptom.test(finding.text),
  )?.behaviour;
}
