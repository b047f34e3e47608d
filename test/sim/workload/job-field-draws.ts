/**
 * Random generators for the job fields that `job-draws.ts` does not cover. A new field does not compile until it has a
 * generator here, or a reason why the simulator cannot observe it. Only seeds whose plan has `hasAllFields` use these
 * generators.
 */
import { type Random, randomInteger } from '../../../src/base/random.ts';
import { CURRENT_DEFAULTS } from '../../../src/jobs/fields/defaults-field.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { PRIORITY_MAX } from '../../../src/jobs/runs/enqueue-options.ts';
import { isManualOnly, triggersOf } from '../../../src/jobs/triggers.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { chance, pick } from '../draw.ts';
import type { BasicField, JobDrawContext } from './job-draw-types.ts';

export const WEBHOOK_SECRET = 'a-webhook-secret';
/** Runs often share these keys, whether the caller or the job sets them. */
export const RUN_KEYS = ['customer-1', 'customer-2'] as const;

export interface FieldDrawContext extends JobDrawContext {
  /** The job with the fields drawn so far, in table order. */
  readonly job: Job;
  /** Names that other jobs may have. */
  readonly names: readonly string[];
}

interface FieldDraw<Value> {
  /** The fraction of jobs that get a value. */
  readonly share: number;
  readonly draw: (context: FieldDrawContext) => Value;
}

interface NotDrawn {
  readonly reason: string;
}

const DISPLAY_ONLY: NotDrawn = { reason: 'only shown to users' };
const PROCESS_ONLY: NotDrawn = { reason: 'only a real executor acts on it, and simulated attempts start no process' };
const EXIT_CODE_LISTS: readonly Record<string, string>[] = [
  { success_exit_codes: '1' },
  { no_retry_exit_codes: '1-3' },
];
const SUBJECT_LISTS = [['orders.created'], ['orders.*'], ['orders.*', 'orders.>'], ['orders.paid', 'mail.>']] as const;

const FIELD_DRAWS: { readonly [Field in Exclude<keyof Job, BasicField>]: FieldDraw<Job[Field]> | NotDrawn } = {
  displayName: DISPLAY_ONLY,
  description: DISPLAY_ONLY,
  owner: DISPLAY_ONLY,
  timeoutMs: PROCESS_ONLY,
  memoryBytes: PROCESS_ONLY,
  processes: PROCESS_ONLY,
  pipefail: PROCESS_ONLY,
  streams: PROCESS_ONLY,
  background: PROCESS_ONLY,
  // The API rejects an event's payload if the job has no command.
  executorConfig: {
    share: 1,
    draw: ({ job, random }) =>
      job.executor === 'shell' ? { command: 'true', ...(chance(random, 0.1) && pick(random, EXIT_CODE_LISTS)) } : null,
  },
  errexit: { share: 0.2, draw: ({ job }) => job.executor === 'shell' },
  env: { share: 0.1, draw: ({ job }) => (job.executor === 'shell' ? { REGION: 'north' } : null) },
  graceMs: { share: 0.2, draw: ({ random }) => randomInteger(random, 0, 10_000) },
  keepOutputBytes: { share: 0.1, draw: ({ random }) => pick(random, [0, 100]) },
  keepRunsForMs: { share: 0.15, draw: ({ random }) => randomInteger(random, 1_000, 30_000) },
  catchUpWithinMs: {
    share: 0.5,
    draw: ({ random, job }) => (job.catchUp === 'all' ? randomInteger(random, 1_000, 300_000) : null),
  },
  after: { share: 0.35, draw: drawParents },
  afterAny: { share: 0.3, draw: ({ job }) => job.after !== null },
  afterMatch: { share: 0.3, draw: ({ job }) => (job.after === null ? 'newest' : 'date') },
  afterWindowMs: {
    share: 0.2,
    draw: ({ random, job }) => (job.after === null ? null : randomInteger(random, 1, 23) * 3_600_000),
  },
  afterTimeoutMs: {
    share: 0.3,
    draw: ({ random, job }) => (job.after === null ? null : randomInteger(random, 1, 30) * 1_000),
  },
  approveWithinMs: { reason: 'valid only without other triggers, so `workflow-draws.ts` draws it' },
  webhookSecret: { share: 0.4, draw: () => WEBHOOK_SECRET },
  webhookEvents: { share: 0.2, draw: ({ random }) => pick(random, [['push'], ['pu*'], ['release']]) },
  webhookInputs: { reason: 'only the API reads it, and simulated deliveries have no query string' },
  gatherPayloads: { share: 0.25, draw: () => 'all' },
  natsSubjects: { share: 0.3, draw: ({ random }) => pick(random, SUBJECT_LISTS) },
  natsStream: { share: 0.15, draw: () => 'ORDERS' },
  natsEncoding: { share: 0.05, draw: () => 'base64' },
  defaults: { share: 0.3, draw: () => 2027 },
  gatherMs: { share: 0.35, draw: ({ random }) => drawWaitMs(random) },
  delayMs: { share: 0.2, draw: ({ random }) => drawWaitMs(random) },
  key: { share: 0.2, draw: ({ random }) => pick(random, RUN_KEYS) },
  priority: { share: 0.2, draw: ({ random }) => randomInteger(random, 1, PRIORITY_MAX) },
  inputs: {
    share: 0.1,
    draw: ({ job }) => ({ CITY: isManualOnly(job) ? { type: 'text' } : { type: 'text', default: 'Rome' } }),
  },
  ownerEmail: { share: 0.1, draw: () => 'owner@example.org' },
  notify: {
    share: 0.15,
    draw: ({ random }) => ({
      to: ['team@example.org'],
      after: randomInteger(random, 1, 3),
      slowerThanMs: drawWaitMs(random),
    }),
  },
  mustStartWithinMs: { share: 0.15, draw: ({ random }) => drawWaitMs(random) },
  mustSucceedBy: {
    share: 0.15,
    draw: ({ random, job }) => (triggersOf(job).isScheduled && chance(random, 0.3) ? '01:00' : drawWaitMs(random)),
  },
  keepFailuresForMs: { share: 0.3, draw: ({ random }) => randomInteger(random, 0, 120_000) },
  keepFailures: { share: 0.2, draw: ({ random }) => randomInteger(random, 1, 5) },
  keepResultsForMs: { share: 0.3, draw: ({ random }) => randomInteger(random, 0, 60_000) },
  keepResults: { share: 0.2, draw: ({ random }) => randomInteger(random, 1, 10) },
  maxBacklog: { share: 0.2, draw: ({ random }) => randomInteger(random, 1, 20) },
  priorityOrder: { share: 0.3, draw: () => 'strict' },
  onPause: { share: 0.3, draw: () => 'hold' },
  leaseMs: {
    share: 0.5,
    draw: ({ random, job }) => (job.executor === 'worker' ? randomInteger(random, 15_000, 30_000) : null),
  },
  releaseLimits: { share: 0.4, draw: () => 'after-attempt' },
  keyConcurrency: { share: 0.3, draw: ({ random }) => randomInteger(random, 2, 3) },
  keyRate: {
    share: 0.2,
    draw: ({ random }) => ({ count: randomInteger(random, 1, 3), perMs: randomInteger(random, 1, 5) * 1_000 }),
  },
};

export function withOtherFields(context: FieldDrawContext): Job {
  const { random, state } = context;
  let { job } = context;
  for (const [field, entry] of Object.entries(FIELD_DRAWS)) {
    if ('draw' in entry && chance(random, entry.share)) job = { ...job, [field]: entry.draw({ ...context, job }) };
  }
  if (context.hasMigration === true && hasFeature(state, 'corrected-defaults'))
    job = { ...job, defaults: CURRENT_DEFAULTS };
  if (job.natsStream === '') job = { ...job, natsStream: streamOfDeleted(context) };
  // Half of the jobs with parents start when those end, instead of waiting for them at their scheduled times.
  return job.after !== null && chance(random, 0.5) ? { ...job, schedule: '', mustSucceedBy: null } : job;
}

/** A job that recreates a deleted one reads the same stream. */
function streamOfDeleted({ state, job: { name } }: FieldDrawContext): string {
  const versions = state.has(keys.name(name)) ? undefined : state.get(keys.versions(name));
  return (versions && state.get(keys.version(name, versions.next - 1))?.job.natsStream) ?? '';
}

/** Existing jobs only, since any other parent is refused. Cycles are drawn too, and must be refused. */
function drawParents({ random, state, job, names }: FieldDrawContext): Job['after'] {
  const others = names.filter((name) => name !== job.name && state.has(keys.name(name)));
  if (job.parentJob !== '' || others.length === 0) return null;
  const parents = new Set(Array.from({ length: randomInteger(random, 1, 3) }, () => pick(random, others)));
  const outcomes = ['', '', ' ended', ' ended', ' failed', ' missed'];
  return [...parents].map((name) => name + pick(random, outcomes));
}

function drawWaitMs(random: Random): number {
  return randomInteger(random, 1, pick(random, [2_000, 20_000]));
}
