/** An application may look at its queue before the first enqueue creates it. These are the responses for that case. */

import type { KeptFailures } from '../failures/schemas.ts';
import { param } from '../operation-definition.ts';
import { oneOf } from '../query-parsers.ts';
import type { WholeQueue } from './schemas.ts';

export const MISSING_QUEUE_PARAMS = {
  missing: param(oneOf('empty'), '`empty`: if there is no such job, respond as for an empty queue instead of with 404'),
};

export function emptyQueue(name: string): WholeQueue {
  return {
    ...{ name, displayname: '', executor: 'worker' },
    ...{ waiting: 0, delayed: 0, retrying: 0, running: 0, failed: 0, demand: 0, max_backlog: null },
    ...{ waiting_since: null, in_per_minute: null, out_per_minute: null, drain_ms: 0 },
    ...{ workers: 0, slots: 0, paused: null, disabled: false, schedules: 0, worker_list: [], history: [] },
  };
}

export function noFailures(job: string): KeptFailures {
  return { job, count: 0, groups: [], items: [], next: null, dropped: 0, expired: 0, dropped_results: 0 };
}
