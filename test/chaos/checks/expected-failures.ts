/** Known faults of the product. Each excuses certain rules for the work in one circumstance. Delete an entry with its fix. */
import type { Circumstance, FinalState, Finding, Ledger, Rule } from './ledger.ts';

const EXPECTED_FAILURES: Readonly<Partial<Record<Circumstance, ExpectedFailure>>> = {
  'dropped-by-old-restore': {
    rules: ['accounted'],
    behaviour: "the previous release's restore drops the waiting runs beyond a job's limit on kept failures",
  },
  'previous-level': {
    rules: ['order', 'inputs'],
    behaviour: 'the previous feature level reorders runs at a full backlog, and drops inputs in large payloads',
  },
  'previous-release': {
    rules: ['order', 'inputs', 'access'],
    behaviour:
      'the previous release reorders runs at a full backlog, drops inputs in large payloads, and denies webhooks while starting',
  },
};

interface ExpectedFailure {
  readonly rules: readonly Rule[];
  readonly behaviour: string;
}

/** Returns the known behaviour that explains the finding, if any. */
export function expectedFailureOf({ rule, circumstances }: Finding): string | undefined {
  return circumstances.map((name) => EXPECTED_FAILURES[name]).find((entry) => entry?.rules.includes(rule))?.behaviour;
}

/** Excuses the work that a job has lost in the previous release's restore, only if it has counted that many drops. */
export function markDroppedByRestore({ items, deliveries }: Ledger, { jobs }: FinalState): void {
  const delivered = new Set(deliveries.map(({ tag }) => tag));
  for (const [name, { hasShortRetention, droppedFailures }] of Object.entries(jobs)) {
    const lost = items.filter(({ job, outcome, tag }) => job === name && outcome === 'accepted' && !delivered.has(tag));
    if (!hasShortRetention || lost.length > droppedFailures) continue;
    for (const item of lost) item.circumstances.push('dropped-by-old-restore');
  }
}
