/** What a repair does by default, although its user may not expect it. Each causes a warning with a remedy. */
import type { Warning } from '../warning.ts';

const AS_SCHEDULED = 'use --as-scheduled (as_scheduled in the API) to';

const SURPRISES = {
  early: ['a cancelled run of # was due later, but its retry starts now', `${AS_SCHEDULED} keep its due time`],
  overlap: [
    'retries of # can overlap with its other runs, although its concurrency forbids that',
    `${AS_SCHEDULED} run one at a time`,
  ],
  resubmitted: [
    'the new run of # can overlap with its other runs, although its concurrency forbids that',
    'to run one at a time, use run retry ID --as-scheduled instead',
  ],
  excluded: [
    'the selected times of # include days closed by a calendar, or times outside starts_at and expires_at',
    `${AS_SCHEDULED} omit them`,
  ],
  partial: [
    'the retry of a partially failed run of # also runs on the nodes that succeeded',
    'to avoid that, use run retry --phase failed,missed, and job run --node for each failed node',
  ],
  late: [
    'the expires_in of a run of # has passed, so its retry expires without starting',
    'to start it anyway, retry the expired run, by its ID or with run retry --phase missed',
  ],
  discarded: [
    'a discarded failure of # is retried with its workflow run',
    'to continue without a step, use workflow mark before the retry',
  ],
  marked: [
    'the retry of a marked step of # also repeats its descendants',
    'to retry only the step, use workflow retry ID --only JOB instead',
  ],
  rejoined: [
    'a manual run has already completed a join after #, so that join runs again',
    'to close such a failure without another run, use run discard instead',
  ],
} as const satisfies Record<string, readonly [effect: string, remedy: string]>;

export type Surprise = keyof typeof SURPRISES;

const AVOIDED_AS_SCHEDULED: ReadonlySet<Surprise> = new Set(['early', 'overlap', 'excluded']);
const NAMES_MAX = 3;

/** The warning has no count, so that a command prints it once however many requests it takes. */
export function surpriseWarnings(surprise: Surprise, jobs: readonly string[]): readonly Warning[] {
  if (jobs.length === 0) return [];
  const [effect, remedy] = SURPRISES[surprise];
  const names = `${jobs.slice(0, NAMES_MAX).join(', ')}${jobs.length > NAMES_MAX ? ' and others' : ''}`;
  const text = effect.replace('#', () => names);
  const message = `${text}: ${remedy}`;
  return [
    AVOIDED_AS_SCHEDULED.has(surprise) ? { reason: 'not-as-scheduled', message, effectLength: text.length } : message,
  ];
}
