/** The bulk writes on runs, with their texts, in which `#` is the number of runs. */

import type { ChangedRuns } from '../../src/api/selection/actions/schemas.ts';
import type { WarningFields } from '../../src/jobs/warning.ts';
import { phasesOf } from './phase-counts.ts';

export const VERBS = {
  cancel: {
    button: 'Cancel runs',
    question: 'Cancel #?',
    done: 'Cancelled #.',
    effect: 'Waiting runs never start, and running attempts are terminated.',
    none: 'No matching run is active.',
    phases: ['waiting', 'running', 'retrying', 'delayed'],
  },
  now: {
    button: 'Run now',
    question: 'Run # now?',
    done: 'Made # due now.',
    effect:
      'Delays and backoffs end now, and a retrying run uses its next retry. Pauses, limits and the order per key still apply.',
    none: 'No matching run is delayed or retrying.',
    phases: ['retrying', 'delayed'],
  },
  retry: {
    button: 'Retry',
    question: 'Retry #?',
    done: 'Retried #.',
    effect: 'Each run is retried once, with its payload and keys.',
    none: 'No matching run is left to retry.',
    phases: ['failed', 'partially-failed', 'missed', 'cancelled'],
  },
  discard: {
    button: 'Discard',
    question: 'Discard #?',
    done: 'Discarded #.',
    effect: 'Discarded runs cannot be retried. This cannot be undone.',
    none: 'No matching run is a kept failure.',
    phases: ['failed', 'partially-failed', 'missed', 'cancelled'],
  },
} as const;

export type Verb = keyof typeof VERBS;

/** Returns the writes that can change a run which a selector's `phase` matches. */
export function verbsFor(filter: string, mayHave: (phase: string) => boolean): readonly Verb[] {
  const phases = phasesOf(filter).filter(mayHave);
  // Cancelled runs are changed only on request.
  const takesCancelled = (verb: Verb): boolean => (verb === 'retry' ? /cancelled|owed/i : /owed/i).test(filter);
  return (Object.keys(VERBS) as Verb[]).filter((verb) =>
    VERBS[verb].phases.some((phase) => phases.includes(phase) && (phase !== 'cancelled' || takesCancelled(verb))),
  );
}

export type Mode = 'preview' | 'write';
export type Step = { readonly warnings?: readonly WarningFields[] } & Pick<
  ChangedRuns,
  'matched' | 'changed' | 'scanned' | 'skipped' | 'skipped_because' | 'sample' | 'until'
>;
