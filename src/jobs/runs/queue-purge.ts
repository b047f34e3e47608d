import { pluralize } from '../../base/text/pluralize.ts';

/** The kinds of runs in a job's backlog: all active runs without a running attempt. `queue purge` cancels them. */
export const PURGED_KINDS = ['waiting', 'delayed', 'retrying'] as const;
export type PurgedKind = (typeof PURGED_KINDS)[number];

export type Backlog = Readonly<Record<PurgedKind, number>>;

/** `only` selects one kind; null selects all. */
export function sizeOfBacklog(backlog: Backlog, only: PurgedKind | null = null): number {
  return only === null ? PURGED_KINDS.reduce((sum, kind) => sum + backlog[kind], 0) : backlog[only];
}

/** Returns a text such as `3 waiting runs and 1 delayed run`, or '' if there are none. */
export function describeBacklog(backlog: Backlog, only: PurgedKind | null = null): string {
  const kinds = PURGED_KINDS.filter((kind) => backlog[kind] > 0 && (only === null || kind === only));
  return kinds.map((kind) => pluralize(backlog[kind], `${kind} run`)).join(' and ');
}
