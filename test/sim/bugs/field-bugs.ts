/** Planted bugs that only the job fields of `job-field-draws.ts` and the events of `event-senders.ts` reveal. */
import type { PlantedBug } from './patch.ts';
import { QUEUE_BUGS } from './queue-bugs.ts';
import { WORKFLOW_BUGS } from './workflow-bugs.ts';

const JOB_FIELD_BUGS: readonly PlantedBug[] = [
  {
    name: 'a job starts before all parents in its after have ended',
    file: 'scheduler/state/runs/fill-join.js',
    find: 'arrived.length === triggersOf(job).parents.length',
    replace: 'arrived.length > 0',
    seedsMax: 20,
  },
  {
    name: 'a scheduled run does not wait for its parents',
    file: 'scheduler/state/dependencies/parent-runs.js',
    find: 'parentRunsSince(source, row, needsSinceMs) === null',
    replace: 'false',
    seedsMax: 20,
  },
  {
    name: 'gathered events do not share a run',
    file: 'scheduler/state/runs/apply-enqueue.js',
    find: "delayMs: gatherMs, key: '',",
    replace: 'delayMs: gatherMs,',
    seedsMax: 20,
  },
  {
    name: 'the default key of a job is ignored',
    file: 'jobs/runs/enqueue-options.js',
    find: "...(key === '' ? {} : { key }),",
    replace: '',
    seedsMax: 20,
  },
  {
    name: 'a repeated webhook delivery starts a second run',
    file: 'api/runs/start-by-event.js',
    find: 'requestId: id?.concat(hash)',
    replace: 'requestId: undefined',
    seedsMax: 20,
  },
  {
    name: 'a server reads the subjects of jobs only once',
    file: 'api/transports/nats-subjects.js',
    find: 'if (index === this.#index)',
    replace: 'if (index === this.#index || this.#index > 0)',
    seedsMax: 20,
  },
];

export const FIELD_BUGS: readonly PlantedBug[] = [...JOB_FIELD_BUGS, ...QUEUE_BUGS, ...WORKFLOW_BUGS].map((bug) => ({
  ...bug,
  hasAllFields: true,
}));
