/** Descriptions of the `blocked_by` codes. */
import type { Blocker } from '../../src/jobs/runs/blockers.ts';
import { WAIT_DESCRIPTIONS } from '../../src/jobs/runs/describe-outcome.ts';

/** Phrases that follow "waiting". Between two attempts, the server gives only the code. */
export const BLOCKER_TEXTS: Readonly<Record<Blocker, string>> = {
  ...WAIT_DESCRIPTIONS,
  time: 'until it is due',
  concurrency_key: 'for its turn among the runs with its concurrency key',
  backoff: 'for its retry delay to end',
  parents: 'for its parent jobs to finish',
  rate: 'for a rate limit',
  node: 'for a matching node',
  executor: 'for a worker or node that can run it',
  slot: 'for a free slot',
  purged: 'to be cancelled, because its queue is being purged',
};
