/** Flags for features that depend on the level at which a job or run was saved, so old rows keep their meaning. */
import type { Job } from '../../../jobs/job.ts';
import { mentionsSecrets } from '../../../jobs/secrets/references.ts';
import { isAtLevel } from '../model/feature-level.ts';
import type { JobRow } from '../model/rows.ts';
import type { State } from './state.ts';

export type LevelFlags = Pick<JobRow, 'isProcessed' | 'readsSecrets'>;

/** Returns the flags for a job being saved. */
export function levelFlags(state: State, job: Job): LevelFlags {
  return { ...processorsFlag(state, job), ...secretsFlag(state, job.executorConfig, job.env) };
}

/** `parts` are the job's or run's fields that may refer to secrets. */
export function secretsFlag(state: State, ...parts: readonly unknown[]): Pick<JobRow, 'readsSecrets'> {
  return isAtLevel(state, 8) && mentionsSecrets(parts) ? { readsSecrets: true } : {};
}

/** Returns the `isProcessed` flag for a job being saved. */
export function processorsFlag(state: State, { processors }: Job): Pick<JobRow, 'isProcessed'> {
  return processors !== null && isAtLevel(state, 7) ? { isProcessed: true } : {};
}
