/** Known faults of the product. Each excuses one symptom in one circumstance. Delete an entry when no build has its fault. */
import type { Circumstance, Finding, Rule } from './ledger.ts';

const EXPECTED_FAILURES: readonly ExpectedFailure[] = [
  {
    circumstance: 'previous-release',
    rule: 'valid',
    // The routes for runs allow 2 MiB, so this limit identifies the start-up server.
    symptom: /the request body exceeds 1048576 bytes/,
    behaviour: 'while it starts, a 0.16 server refuses a request above 1 MiB as too large',
  },
  {
    circumstance: 'previous-release',
    rule: 'effect',
    symptom: /^the defaults of \S+: \[null,null\] /,
    behaviour: "a save through a 0.16 leader that has just been replaced resets the job's defaults",
  },
];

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
