/** An application may look at its queue before the first enqueue creates it. This is the response for that case. */

import type { WholeQueue } from './schemas.ts';

export function emptyQueue(name: string): WholeQueue {
  return {
    ...{ name, displayname: '', executor: 'worker' },
    ...{ waiting: 0, delayed: 0, retrying: 0, running: 0, failed: 0, demand: 0, max_backlog: null },
    ...{ waiting_since: null, in_per_minute: null, out_per_minute: null, drain_ms: 0 },
    ...{ workers: 0, slots: 0, paused: null, disabled: false, schedules: 0, worker_list: [], history: [] },
  };
}
