/** The types shared by `job-draws.ts` and `job-field-draws.ts`. */
import type { Random } from '../../../src/base/random.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';

export interface JobDrawContext {
  readonly random: Random;
  readonly nowMs: number;
  /** The state of the server that gets the request. */
  readonly state: State;
  /** Whether to generate the fields of `job-field-draws.ts` too. */
  readonly hasAllFields: boolean;
  /** Whether jobs get the current defaults from feature level 18 on, as they do through the API. */
  readonly hasMigration?: boolean;
}

export type Basics = Pick<
  Job,
  | 'name'
  | 'executor'
  | 'schedule'
  | 'parentJob'
  | 'timezone'
  | 'metadata'
  | 'disabled'
  | 'tags'
  | 'targets'
  | 'retries'
  | 'concurrency'
  | 'ephemeral'
  | 'onLost'
  | 'startWithinMs'
  | 'keepRuns'
  | 'processors'
  | 'startsAtMs'
  | 'expiresAtMs'
>;

export type Policies = Pick<Job, 'catchUp' | 'retry' | 'pauseAfter' | 'maxRuns' | 'limits'>;

export type Times = Pick<Job, 'calendars' | 'onClosed' | 'blackout' | 'jitterMs' | 'clockChange'>;

/** The fields that every seed draws. Adding one changes all seeds, so new fields belong in `job-field-draws.ts`. */
export type BasicField = keyof Basics | keyof Policies | keyof Times;
