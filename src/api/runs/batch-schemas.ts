/** The response shapes of batches. */
import {
  anything,
  bool,
  integer,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { RUN_STATE_NAMES } from '../../jobs/run.ts';

const COUNTS = {
  id: text('the batch ID'),
  job: text('the name of the job'),
  runs: integer('how many runs it has'),
  succeeded: integer('how many of them succeeded'),
  failed: integer('how many failed on at least one node'),
  cancelled: integer('how many were cancelled'),
  missed: integer('how many were missed'),
};

const REFUSED = integer('how many runs of the request were refused, and are not in the batch; only with `then`');

export const ENDED_BATCH = object({ ...COUNTS, refused: REFUSED }, 'EndedBatch');

const FOLLOW_UP = object(
  {
    job: text('the job that starts when all runs of the batch have ended'),
    type: optional(text('the type of its run')),
    only_if: optional(word(['succeeded'], 'it starts only if every run was accepted and has succeeded')),
    state: word(['waiting', 'started', 'refused'], 'whether its run has been created'),
    skipped: optional(bool('`true`: it was refused because of `only_if`')),
    run: orNull(text('the ID of its run')),
    problem: optional(anything('why it was refused')),
  },
  'FollowUp',
);

export const BATCH = object(
  {
    ...COUNTS,
    refused: optional(REFUSED),
    created_at: time('creation time'),
    ended_at: orNull(time('when the last run finished; null while any is active')),
    follow_up: optional(FOLLOW_UP),
  },
  'Batch',
);
export type Batch = ValueOf<typeof BATCH>;

export const BATCH_RESULT = object(
  {
    run: text('the run ID'),
    state: word([...RUN_STATE_NAMES, 'expired'], '`expired`: retention removed the run, or its job was deleted'),
    result: anything('the result of its last successful attempt, or null'),
    result_omitted: optional(bool('`true`: `result` is null because it was too large, or not JSON')),
    error: optional(text('why it failed or was missed')),
    key: optional(text('its deduplication key')),
    retried_as: optional(text('the run that retries it')),
  },
  'BatchResult',
);
export type BatchResult = ValueOf<typeof BATCH_RESULT>;
