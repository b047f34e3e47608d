/** The rules of a job that a repair breaks by default. Each causes a warning, and `as_scheduled` avoids them all. */

const SURPRISES = {
  early: ['a cancelled run of # was due later, but its retry starts now', 'keep its due time'],
  overlap: ['retries of # can overlap with its other runs, although its concurrency forbids that', 'run one at a time'],
  excluded: [
    'the selected times of # include days closed by a calendar, or times outside starts_at and expires_at',
    'omit them',
  ],
} as const satisfies Record<string, readonly [effect: string, remedy: string]>;

export type Surprise = keyof typeof SURPRISES;

const REMEDY = ': use --as-scheduled (as_scheduled in the API) to ';
const NAMES_MAX = 3;

/** The warning has no count, so that a command prints it once however many requests it takes. */
export function surpriseWarnings(surprise: Surprise, jobs: readonly string[]): readonly string[] {
  if (jobs.length === 0) return [];
  const [effect, remedy] = SURPRISES[surprise];
  const names = `${jobs.slice(0, NAMES_MAX).join(', ')}${jobs.length > NAMES_MAX ? ' and others' : ''}`;
  return [`${effect.replace('#', () => names)}${REMEDY}${remedy}`];
}

/** Returns the effects that a `Carillon-Warning` header describes, without their remedies. */
export function surprisesIn(header: string): readonly string[] {
  return header.split('; ').flatMap((part) => (part.includes(REMEDY) ? part.slice(0, part.indexOf(REMEDY)) : []));
}
