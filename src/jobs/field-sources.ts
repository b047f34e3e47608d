/**
 * Which job fields apply to which source of runs. The reference and the warnings in `field-warnings.ts` come from this
 * table. It describes the scheduler without controlling it: `test/api/jobs/field-sources.test.ts` compares the two.
 */
import { type Job, queuesAllRuns } from './job.ts';
import { UNUSED_RETRY_WARNING } from './runs/retry.ts';
import { isJoin, triggersOf } from './triggers.ts';

/** `runs` is how a warning refers to the source. */
export const RUN_SOURCES = {
  schedule: { title: 'Schedule', runs: "the job's own schedule" },
  'queue-schedule': { title: 'Queue schedule', runs: 'queue schedules' },
  enqueue: { title: 'Manual, enqueued', runs: 'manual or enqueued runs' },
  parent: { title: 'Parent', runs: 'runs triggered by parents' },
  backfill: { title: 'Backfill', runs: 'backfills' },
  nats: { title: 'NATS', runs: 'NATS messages' },
  stream: { title: 'JetStream', runs: 'JetStream messages' },
  webhook: { title: 'Webhook', runs: 'webhooks' },
  boot: { title: '`@reboot`', runs: '@reboot runs' },
} as const;

export type RunSource = keyof typeof RUN_SOURCES;
export const SOURCE_NAMES = Object.keys(RUN_SOURCES) as readonly RunSource[];

export interface Scope {
  readonly appliesTo: readonly RunSource[];
  /** The sources that a job with this field cannot have. */
  readonly refuses?: readonly RunSource[];
  /** For the reference. */
  readonly note?: string;
}

export interface FieldScope extends Scope {
  /** Replaces the scope for some jobs. `label` follows the field's name in the reference. */
  readonly variant?: Scope & { readonly label: string; matches(job: Job): boolean };
  /** The field creates its source. */
  readonly isTrigger?: true;
  /** It is useful even if the job's own triggers ignore it. */
  readonly isSilent?: true;
  /** Ends a warning about a source, instead of the list of sources to which the field applies. */
  readonly advice?: string;
  /** Returns a warning if the job lacks another setting that the field needs. */
  readonly prerequisite?: (job: Job, name: string) => string | false;
}

const EVENTS = ['nats', 'stream', 'webhook'] as const;
const PERIOD_NOTE = "selects the times of a backfill's period, but not listed `times`";
const OWN_NOTE = 'a queue schedule can have its own';

const ALL: FieldScope = { appliesTo: SOURCE_NAMES };
const FIRING: FieldScope = { appliesTo: ['schedule', 'queue-schedule'], note: OWN_NOTE };
const TIMES: FieldScope = {
  appliesTo: ['schedule', 'queue-schedule', 'backfill'],
  note: `${PERIOD_NOTE}; ${OWN_NOTE}`,
};
const SCHEDULE_AND_PARENT: FieldScope = { appliesTo: ['schedule', 'parent'] };
const ENQUEUE_OPTIONS: FieldScope = { appliesTo: ['queue-schedule', 'enqueue'] };
const FAILURES: FieldScope = {
  appliesTo: allBut('schedule', 'backfill'),
  note: 'the failure of a manual run or backfill is kept only if it has its own input, such as a payload',
};
const RESULTS: FieldScope = {
  appliesTo: allBut('schedule', 'parent'),
  note: 'also applies to the workflow runs that the job starts, from any source',
  isSilent: true,
};

export const FIELD_SOURCES: { readonly [Key in keyof Job]: FieldScope } = {
  name: ALL,
  displayName: ALL,
  description: ALL,
  timezone: ALL,
  schedule: { appliesTo: ['schedule', 'backfill', 'boot'], isTrigger: true },
  owner: ALL,
  ownerEmail: ALL,
  disabled: {
    ...ALL,
    variant: {
      label: 'with parents instead of a schedule',
      matches: (job) => !triggersOf(job).isScheduled,
      appliesTo: ['queue-schedule', 'parent', ...EVENTS],
      note: 'with `on_pause: hold`, manual runs and backfills wait',
    },
  },
  tags: ALL,
  metadata: ALL,
  retries: ALL,
  parentJob: { appliesTo: ['parent'], isTrigger: true },
  processors: ALL,
  concurrency: {
    appliesTo: ['schedule', 'parent', ...EVENTS],
    note: '`forbid` also applies to each queue schedule',
    advice: 'to run them one at a time, set concurrency to queue-all',
    variant: { ...ALL, label: 'as `queue-all`, or as `queue` with a webhook or NATS trigger', matches: queuesAllRuns },
  },
  executor: ALL,
  executorConfig: ALL,
  ephemeral: {
    appliesTo: allBut('queue-schedule', 'backfill', 'stream'),
    refuses: ['queue-schedule', 'backfill', 'stream'],
  },
  startsAtMs: { appliesTo: allBut('enqueue', 'nats', 'webhook'), note: PERIOD_NOTE },
  expiresAtMs: { appliesTo: allBut('enqueue', ...EVENTS), note: PERIOD_NOTE },
  targets: { appliesTo: allBut('boot'), isSilent: true },
  onLost: {
    ...ALL,
    prerequisite: (job) =>
      neverRetries(job) &&
      'on_lost: retry has no effect without retries: retrying a lost attempt counts against retries',
  },
  startWithinMs: ALL,
  keepRuns: ALL,
  graceMs: ALL,
  keepRunsForMs: ALL,
  catchUp: FIRING,
  catchUpWithinMs: FIRING,
  retry: {
    ...ALL,
    prerequisite: (job) => neverRetries(job) && UNUSED_RETRY_WARNING.message,
  },
  pauseAfter: ALL,
  timeoutMs: ALL,
  memoryBytes: ALL,
  keepOutputBytes: ALL,
  streams: ALL,
  limits: ALL,
  env: ALL,
  pipefail: ALL,
  errexit: ALL,
  processes: ALL,
  notify: ALL,
  mustStartWithinMs: SCHEDULE_AND_PARENT,
  mustSucceedBy: SCHEDULE_AND_PARENT,
  background: ALL,
  after: SCHEDULE_AND_PARENT,
  afterAny: SCHEDULE_AND_PARENT,
  calendars: TIMES,
  onClosed: {
    ...TIMES,
    prerequisite: ({ calendars, blackout, onClosed }) =>
      calendars === null && blackout === null && `on_closed: ${onClosed} has no effect without calendars`,
  },
  clockChange: TIMES,
  jitterMs: FIRING,
  webhookSecret: { appliesTo: ['webhook'], isTrigger: true },
  natsSubjects: { appliesTo: ['nats', 'stream'], isTrigger: true },
  inputs: ALL,
  gatherMs: { appliesTo: EVENTS },
  maxRuns: { appliesTo: ['schedule'] },
  blackout: ALL,
  delayMs: { appliesTo: ['enqueue'] },
  key: { appliesTo: ['enqueue'] },
  priority: ENQUEUE_OPTIONS,
  maxBacklog: { appliesTo: allBut('boot') },
  priorityOrder: ENQUEUE_OPTIONS,
  onPause: { appliesTo: ['queue-schedule', 'enqueue', 'backfill'] },
  releaseLimits: ALL,
  leaseMs: ALL,
  keyConcurrency: ENQUEUE_OPTIONS,
  keyRate: ENQUEUE_OPTIONS,
  keepFailuresForMs: FAILURES,
  keepFailures: FAILURES,
  keepResultsForMs: RESULTS,
  keepResults: RESULTS,
  afterMatch: { ...SCHEDULE_AND_PARENT, prerequisite: nothingToMatch },
  afterWindowMs: {
    ...SCHEDULE_AND_PARENT,
    prerequisite: (job, name) =>
      isJoin(job) && job.afterMatch === 'newest'
        ? 'after_window applies only to backfills and retries without after_match: date'
        : nothingToMatch(job, name),
  },
  afterTimeoutMs: { appliesTo: ['parent'], advice: 'set start_within', prerequisite: nothingToMatch },
  webhookEvents: { appliesTo: ['webhook'] },
  webhookInputs: { appliesTo: ['webhook'] },
  gatherPayloads: { appliesTo: EVENTS },
  natsStream: { appliesTo: ['stream'], isTrigger: true },
  approveWithinMs: { appliesTo: ['parent'], refuses: allBut('parent') },
  natsEncoding: { appliesTo: ['nats', 'stream'] },
  defaults: ALL,
};

export function scopeOf(job: Job, key: keyof Job): Scope {
  const { variant } = FIELD_SOURCES[key];
  return variant?.matches(job) ? variant : FIELD_SOURCES[key];
}

export type Effect = 'applies' | 'ignored' | 'refused';

export function effectOn({ appliesTo, refuses }: Scope, source: RunSource): Effect {
  if (appliesTo.includes(source)) return 'applies';
  return refuses?.includes(source) ? 'refused' : 'ignored';
}

function allBut(...excluded: readonly RunSource[]): readonly RunSource[] {
  return SOURCE_NAMES.filter((source) => !excluded.includes(source));
}

/** A queue gets a retry policy by default, which applies to runs that are enqueued with their own `retries`. */
function neverRetries({ retries, onPause }: Job): boolean {
  return retries === 0 && onPause !== 'hold';
}

function nothingToMatch(job: Job, name: string): string | false {
  const { isScheduled, parents } = triggersOf(job);
  if (isJoin(job) || (isScheduled && parents.length > 0)) return false;
  return `${name} has no effect ${parents.length > 1 ? 'with after_any' : 'without several jobs in after'}`;
}
