/** What starts a job besides a hand: the nominal times of its schedule, other jobs, events. All that ask, ask here. */
import type { Job } from './job-fields.ts';
import type { RunState } from './run.ts';

/** How a run of another job must have ended. One that was missed or stopped has done nothing that others follow. */
export const ENDS = ['succeeded', 'failed', 'ended'] as const;
export type End = (typeof ENDS)[number];

/** The fields that name other jobs, and whether there is a schedule beside them. Absent: at the default. */
export type Starting = Partial<
  Pick<Job, 'parentJob' | 'after' | 'afterAny' | 'schedule' | 'webhookSecret' | 'natsSubjects'>
>;

export interface StartsBy {
  /** Whether its schedule names times. A parent takes the place of the schedule, as in Dkron; jobs in `after` do not. */
  readonly isScheduled: boolean;
  /** Names of the jobs that start this one when they end, or that its nominal times wait for. */
  readonly parents: readonly string[];
  /** How each of them must have ended. */
  readonly ends: readonly End[];
  /** The first of them that ends so is enough. */
  readonly isOneEnough: boolean;
  /** Calls that know it start the job; '': none do. */
  readonly webhookSecret: string;
  /** Of NATS: each message on them starts the job. */
  readonly subjects: readonly string[];
  /** The start of a machine starts the job on its node. */
  readonly isOnBoot: boolean;
}
type ByTimesAndJobs = Omit<StartsBy, 'webhookSecret' | 'subjects' | 'isOnBoot'>;

export const NO_PARENTS = { parentJob: '', after: null, afterAny: false } satisfies Starting;
const BY_SCHEDULE = { isScheduled: true, parents: [], ends: [], isOneEnough: true } satisfies ByTimesAndJobs;
const BY_HAND = /^\s*(?:@manually\s*)?$/i;

const ON_BOOT = /^\s*@reboot\s*$/i;

export function startsBy(job: Starting): StartsBy {
  const { webhookSecret = '', natsSubjects, schedule = '', parentJob = '' } = job;
  return {
    webhookSecret,
    subjects: natsSubjects ?? [],
    isOnBoot: parentJob === '' && ON_BOOT.test(schedule),
    // Last: Node 20 takes microseconds to add a field behind a spread, and the leader asks this several times for each run.
    ...byTimesAndJobs(job),
  };
}

export function isStartedByHandAlone(job: Starting): boolean {
  return startsBy(job).parents.length === 0 && !startsByEvents(job) && BY_HAND.test(job.schedule ?? '');
}

/** Such a job needs no schedule. */
export function startsByEvents(job: Starting): boolean {
  const { webhookSecret, subjects } = startsBy(job);
  return webhookSecret !== '' || subjects.length > 0;
}

function byTimesAndJobs({ parentJob = '', after = null, afterAny = false, schedule = '' }: Starting): ByTimesAndJobs {
  if (after !== null) {
    // As they are stored: `extract`, `load failed`.
    const parents = after.map((text) => text.split(' '));
    return {
      isScheduled: !BY_HAND.test(schedule),
      parents: parents.map(([name = '']) => name),
      ends: parents.map(([, end = 'succeeded']) => end as End),
      isOneEnough: afterAny || parents.length === 1,
    };
  }
  if (parentJob === '') return BY_SCHEDULE;
  return { isScheduled: false, parents: [parentJob], ends: ['succeeded'], isOneEnough: true };
}

export function fits(end: End, state: RunState): boolean {
  const hasFailed = state === 'failed' || state === 'partially-failed';
  return end === 'ended' ? hasFailed || state === 'succeeded' : end === 'failed' ? hasFailed : state === end;
}

/**
 * The parents that a nominal time still needs, which counts their ends from `sinceMs` on. `arrived`: the newest end of each that fitted
 * when it came; the job may need another one by now.
 */
export function missingParents(
  job: Starting,
  arrived: readonly { readonly job: string; readonly state: RunState; readonly atMs: number }[],
  sinceMs: number,
): readonly string[] {
  const { parents, ends, isOneEnough } = startsBy(job);
  const missing = parents.filter(
    (parent, place) =>
      !arrived.some(
        ({ job: name, state, atMs }) => name === parent && atMs >= sinceMs && fits(ends[place] as End, state),
      ),
  );
  return isOneEnough && missing.length < parents.length ? [] : missing;
}

const END_WORDS: Readonly<Record<End, string>> = { succeeded: 'success', failed: 'failure', ended: 'end' };

/** Behind "after": the ends of other jobs that start this one. */
export function parentWords(job: Starting): string {
  const { isScheduled, parents, ends, isOneEnough } = startsBy(job);
  const words = parents.map((name, place) => `${END_WORDS[ends[place] as End]} of ${name}`);
  // A nominal time waits for one end of its day, and not for each.
  return `${isOneEnough && !isScheduled ? 'each' : 'the'} ${words.join(isOneEnough ? ' or ' : ' and the ')}`;
}

/** The field that names its parents. */
export function parentField({ after = null }: Starting): 'after' | 'parent_job' {
  return after === null ? 'parent_job' : 'after';
}
