/** The job fields that control when a step of a workflow run starts. */
import { HOUR_MS } from '../../base/time-units.ts';
import { choice, duration } from '../values/field-types.ts';
import { field } from './field.ts';

export const WORKFLOW_FIELDS = {
  afterMatch: field({
    json: 'after_match',
    kind: choice('newest', 'date'),
    standard: 'newest',
    standardText: '`date` for independent parents that run equally often, at most daily; otherwise `newest`',
    meaning:
      'how the jobs in `after` are matched if they are not part of the same [workflow run](../workflows.md). `newest`: the newest run of each. `date`: runs with the same logical date',
  }),
  afterWindowMs: field({
    json: 'after_window',
    kind: duration(23 * HOUR_MS),
    standard: null,
    standardText: 'none',
    meaning:
      'how long before midnight the date changes for `after`, up to `23h`. With `2h`, a parent scheduled at 23:00 counts for the next day',
  }),
  afterTimeoutMs: field({
    json: 'after_timeout',
    kind: duration(366 * 24 * HOUR_MS, '1s'),
    standard: null,
    standardText: '7 days with `after_match: date`, otherwise none',
    meaning:
      'how long a job without a schedule waits for its other parents once the first has finished. It is then `missed`',
  }),
  approveWithinMs: field({
    json: 'approve_within',
    kind: duration(366 * 24 * HOUR_MS, '1s'),
    standard: null,
    standardText: 'no approval is required',
    meaning:
      'once its parents have finished, the job waits this long for an [approval](../workflows.md#approvals), and is then `missed`. It cannot be started in any other way',
  }),
} as const;
