import type { AttemptSpec } from '../../../src/client/work/port.ts';

/** A task with the fields that a server always sends. */
export const TASK: AttemptSpec = {
  execution: 'e',
  run: 'r',
  job: 'a',
  attempt: 1,
  fence: 1,
  scheduled_at: null,
  input: null,
  parents: [],
  enqueued_ms: 1,
  timeout_ms: null,
  max_result_bytes: 65_536,
  again: false,
  lease_ms: null,
};
