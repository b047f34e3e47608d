/** Lists job problems that need an operator, such as failed runs. Implemented in `attention-reader.ts`. */

import type { JobFilter } from '../jobs/list-jobs.ts';
import type { JobScope } from '../state/job-filters.ts';
import type { Page } from '../state/page.ts';
import type { Indexed } from '../state/stored-state.ts';
import type { countJobs, JobProblem } from './select.ts';

export interface AttentionReads {
  list(filter: AttentionFilter): Promise<Page<DescribedProblem> & ReturnType<typeof countJobs> & Indexed>;
  /** Always up to date, and without folding steps into their workflow runs. */
  ofJobs(names: readonly string[]): Promise<{ readonly problems: readonly JobProblem[] } & Indexed>;
}

export interface AttentionFilter extends JobScope, Pick<JobFilter, 'metadata'> {
  readonly job: string | undefined;
  readonly limit: number;
}

export type DescribedProblem = JobProblem & Description;

export interface Description {
  readonly summary: string;
  readonly cause: string;
  readonly group?: string | undefined;
  /** At most half of the retrying runs have this error. */
  readonly isMinority?: boolean;
  /** For a workflow run: its first failed step and that step's run, and the number of failed steps. */
  readonly step?: string;
  readonly run?: string | undefined;
  readonly count?: number;
}
