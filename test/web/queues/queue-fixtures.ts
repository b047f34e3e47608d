import type { Queue } from '../../../src/api/queues/schemas.ts';

export const NOW_MS = Date.parse('2027-01-05T12:00:00Z');
export const IDLE_QUEUE: Queue = {
  ...{ name: 'mail', displayname: '', executor: 'worker', waiting: 0, delayed: 0, retrying: 0, running: 0, failed: 0 },
  ...{ max_backlog: null, waiting_since: null, in_per_minute: 0, out_per_minute: 0, drain_ms: null },
  ...{ workers: 2, slots: 8, paused: null, disabled: false },
};
export const OLD_BACKLOG: Queue = {
  ...IDLE_QUEUE,
  waiting: 6_000,
  waiting_since: '2027-01-05T11:47:00Z',
  blocked_by: 'slot',
};
export const NEW_BACKLOG: Queue = { ...OLD_BACKLOG, waiting_since: '2027-01-05T11:59:01Z' };
