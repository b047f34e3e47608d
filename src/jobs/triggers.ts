/** The single source of truth for what triggers a job automatically: its schedule, parent jobs or events. */
import type { ParentOutcome } from './fields/after.ts';
import type { Job } from './job-fields.ts';
import { hasFailed, type RunState } from './run.ts';

/** The job fields that define triggers. Absent fields have their defaults. */
export type TriggerFields = Partial<
  Pick<Job, 'parentJob' | 'after' | 'afterAny' | 'schedule' | 'webhookSecret' | 'natsSubjects' | 'natsStream'>
>;

export interface JobTriggers {
  /** Whether the schedule applies. `parent_job` replaces the schedule, as in Dkron; `after` does not. */
  readonly isScheduled: boolean;
  /** The jobs that trigger this one when they finish, or that its scheduled runs wait for. */
  readonly parents: readonly string[];
  readonly ends: readonly ParentOutcome[];
  readonly isOneEnough: boolean;
  /** Empty if the job has no webhook. */
  readonly webhookSecret: string;
  /** The subjects to subscribe to. Empty for a job with a stream, whose subjects only filter it. */
  readonly subjects: readonly string[];
  readonly isOnBoot: boolean;
}
type ScheduleAndParents = Omit<JobTriggers, 'webhookSecret' | 'subjects' | 'isOnBoot'>;

export const NO_PARENTS = { parentJob: '', after: null, afterAny: false } satisfies TriggerFields;
const BY_SCHEDULE = { isScheduled: true, parents: [], ends: [], isOneEnough: true } satisfies ScheduleAndParents;
const MANUAL_SCHEDULE = /^\s*(?:@manually\s*)?$/i;

const ON_BOOT = /^\s*@reboot\s*$/i;

export function triggersOf(job: TriggerFields): JobTriggers {
  const { webhookSecret = '', natsSubjects, natsStream = '', schedule = '', parentJob = '' } = job;
  return {
    webhookSecret,
    subjects: natsStream === '' ? (natsSubjects ?? []) : [],
    isOnBoot: parentJob === '' && ON_BOOT.test(schedule),
    ...scheduleAndParents(job),
  };
}

export function isManualOnly(job: TriggerFields): boolean {
  return triggersOf(job).parents.length === 0 && !hasEventTriggers(job) && MANUAL_SCHEDULE.test(job.schedule ?? '');
}

export function hasScheduledTimes(job: TriggerFields): boolean {
  const { isScheduled, isOnBoot } = triggersOf(job);
  return isScheduled && !isOnBoot && !MANUAL_SCHEDULE.test(job.schedule ?? '');
}

/** Whether several parents together trigger the job. */
export function isJoin(job: TriggerFields): boolean {
  const { isScheduled, isOneEnough } = triggersOf(job);
  return !isScheduled && !isOneEnough;
}

/** Whether webhooks or NATS messages trigger the job, in which case it needs no schedule. */
export function hasEventTriggers(job: TriggerFields): boolean {
  return (job.webhookSecret ?? '') !== '' || consumedSubjects(job).length > 0;
}

/** The subjects whose messages the job can receive, directly or from its stream. */
export function consumedSubjects({ natsSubjects, natsStream = '' }: TriggerFields): readonly string[] {
  return natsSubjects ?? (natsStream === '' ? [] : ['>']);
}

function scheduleAndParents({
  parentJob = '',
  after = null,
  afterAny = false,
  schedule = '',
}: TriggerFields): ScheduleAndParents {
  if (after !== null) {
    // The stored form is `extract` or `load failed`.
    const parents = after.map((text) => text.split(' '));
    return {
      isScheduled: !MANUAL_SCHEDULE.test(schedule),
      parents: parents.map(([name = '']) => name),
      ends: parents.map(([, end = 'succeeded']) => end as ParentOutcome),
      isOneEnough: afterAny || parents.length === 1,
    };
  }
  if (parentJob === '') return BY_SCHEDULE;
  return { isScheduled: false, parents: [parentJob], ends: ['succeeded'], isOneEnough: true };
}

export function satisfiesOutcome(end: ParentOutcome, state: RunState): boolean {
  if (end === 'always') return true;
  if (end === 'ended') return hasFailed(state) || state === 'succeeded';
  return end === 'failed' ? hasFailed(state) : state === end;
}

/**
 * Returns the parents that a scheduled run is still waiting for, counting parent runs since `sinceMs`. `arrived` has
 * each parent's latest matching result. It is checked again because the job may now require a different outcome.
 */
export function missingParents(
  job: TriggerFields,
  arrived: readonly {
    readonly job: string;
    readonly state: RunState;
    readonly atMs: number;
    readonly forMs?: number;
  }[],
  sinceMs: number,
): readonly string[] {
  const { parents, ends, isOneEnough } = triggersOf(job);
  const missing = parents.filter(
    (parent, index) =>
      !arrived.some(
        ({ job: name, state, atMs, forMs = atMs }) =>
          name === parent && forMs >= sinceMs && satisfiesOutcome(ends[index] as ParentOutcome, state),
      ),
  );
  return isOneEnough && missing.length < parents.length ? [] : missing;
}

const OUTCOME_NOUNS: Readonly<Record<ParentOutcome, string>> = {
  succeeded: 'success',
  failed: 'failure',
  ended: 'end',
  missed: 'miss',
  always: 'outcome',
};

/** Describes the parent outcomes that trigger the job, as a phrase to follow "after". */
export function describeParents(job: TriggerFields): string {
  const { isScheduled, parents, ends, isOneEnough } = triggersOf(job);
  const words = parents.map((name, index) => `${OUTCOME_NOUNS[ends[index] as ParentOutcome]} of ${name}`);
  // A scheduled run waits for one parent run that day, instead of following each one.
  return `${isOneEnough && !isScheduled ? 'each' : 'the'} ${words.join(isOneEnough ? ' or ' : ' and the ')}`;
}

export function parentField({ after = null }: TriggerFields): 'after' | 'parent_job' {
  return after === null ? 'parent_job' : 'after';
}
