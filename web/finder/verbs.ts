/** The bulk writes on runs, with their texts, in which `#` is the number of runs. */
import type { ChangedRuns } from '../../src/api/selection/actions/schemas.ts';

export const VERBS = {
  cancel: {
    button: 'Cancel runs',
    question: 'Cancel #?',
    done: 'Cancelled #.',
    effect: 'Waiting runs never start, and running attempts are terminated.',
    none: 'No matching run is active.',
    phases: ['active', 'waiting', 'running', 'retrying', 'delayed'],
  },
  now: {
    button: 'Run now',
    question: 'Run # now?',
    done: 'Made # due now.',
    effect:
      'Delays and backoffs end now, and a retrying run uses its next retry. Pauses, limits and the order per key still apply.',
    none: 'No matching run is delayed or retrying.',
    phases: ['active', 'retrying', 'delayed'],
  },
  retry: {
    button: 'Retry',
    question: 'Retry #?',
    done: 'Retried #.',
    effect: 'Each run is retried once, with its payload and keys.',
    none: 'No matching run is left to retry.',
    phases: ['finished', 'failed', 'partially-failed', 'missed', 'cancelled', 'owed'],
  },
  discard: {
    button: 'Discard',
    question: 'Discard #?',
    done: 'Discarded #.',
    effect: 'Discarded runs cannot be retried. This cannot be undone.',
    none: 'No matching run is a kept failure.',
    phases: ['finished', 'failed', 'partially-failed', 'missed', 'owed'],
  },
} as const;

export type Verb = keyof typeof VERBS;

export function verbsFor(phases: string | undefined): readonly Verb[] {
  return (Object.keys(VERBS) as Verb[]).filter((verb) =>
    VERBS[verb].phases.some((phase) => phases?.split(',').includes(phase) ?? true),
  );
}

export type Mode = 'preview' | 'write';
export type Step = { readonly warnings?: readonly string[] } & Pick<
  ChangedRuns,
  'matched' | 'changed' | 'scanned' | 'skipped' | 'skipped_because' | 'sample' | 'until'
>;
