/** Lists job problems that need an operator, such as failed runs. Implemented in `attention-reader.ts`. */

import type { JobFilter } from '../jobs/list-jobs.ts';
import type { JobScope } from '../state/job-filters.ts';
import type { Page } from '../state/page.ts';
import type { Indexed } from '../state/stored-state.ts';
import type { countJobs, JobProblem } from './select.ts';

export interface AttentionReads {
  list(filter: AttentionFilter): Promise<AttentionPage>;
  /** Always up to date, and without folding steps into their workflow runs. */
  ofJobs(names: readonly string[]): Promise<{ readonly problems: readonly JobProblem[] } & Indexed>;
  /** The names of the lost agents that jobs need. */
  neededAgents(scope?: JobScope): Promise<readonly string[]>;
}

export interface AttentionFilter extends JobScope, Pick<JobFilter, 'metadata'> {
  readonly job: string | undefined;
  readonly limit: number;
  /** Whether to find the shared causes. */
  readonly isGrouped?: boolean;
}

interface AttentionPage extends Page<DescribedProblem>, ReturnType<typeof countJobs>, Indexed {
  /** Includes the problems beyond the limit. */
  readonly all: readonly JobProblem[];
  readonly causes: readonly SharedCause[];
}

/** `kind` and `cause` are those of its most urgent problem. */
export interface SharedCause extends Pick<DescribedProblem, 'kind' | 'cause' | 'sinceMs'> {
  readonly key: string;
  readonly jobs: number;
  readonly names: readonly string[];
}

export type DescribedProblem = JobProblem & Description;

export interface Description {
  readonly summary: string;
  readonly cause: string;
  readonly group?: string | undefined;
  /** The ID that `group` would have without a run type. */
  readonly errorId?: string | undefined;
  /** The key of the shared cause for which runs wait or were missed. */
  readonly placement?: string | undefined;
  /** At most half of the retrying runs have this error. */
  readonly isMinority?: boolean;
  /** For a workflow run: its first failed step and that step's run, and the number of failed steps. */
  readonly step?: string;
  readonly run?: string | undefined;
  readonly count?: number;
}
