/** Generates the jobs and runs of the queue scenario. Limits are small, so that a few dozen runs reach them. */
import { type Random, randomInteger } from '../../../src/base/random.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { ON_SAME_KEY } from '../../../src/jobs/runs/enqueue-options.ts';
import { DEFAULT_RETRY } from '../../../src/jobs/runs/retry.ts';
import type { Intent, ManyRuns } from '../../../src/scheduler/state/model/intent.ts';
import { chance, pick } from '../draw.ts';
import { PLAIN_JOB } from './job-draws.ts';

export const RUN_TYPES = ['resize', 'mail:send', 'mail/send'];
export const QUEUES = ['mail', 'images'] as const;
export const LIMIT = 'provider';
export const CALENDAR = 'maintenance';
export const FAR_ZONE = { zone: 'far' } as const;
/** Longer than the ten minutes after which idempotency records expire and waiting runs are rechecked. */
export const LONG_MS = 11 * 60_000;
/** Longer than any scenario. */
const RETENTION_MS = 14 * 86_400_000;

export function drawQueue(random: Random, name: string): Job {
  const delayMs = pick(random, [0, 1_000, 5_000, LONG_MS]);
  return {
    ...PLAIN_JOB,
    ...{ name, executor: 'worker', targets: 1, startWithinMs: null },
    retries: pick(random, [0, 1, 2]),
    retry: { ...DEFAULT_RETRY, delayMs, maxDelayMs: delayMs, factor: 1, node: 'any' },
    concurrency: chance(random, 0.15) ? 'queue-all' : 'allow',
    onLost: pick(random, ['retry', 'fail'] as const),
    limits: chance(random, 0.4) ? { [LIMIT]: 1 } : null,
    blackout: chance(random, 0.4) ? [CALENDAR] : null,
    ...(chance(random, 0.3) ? { keepRuns: randomInteger(random, 1, 3) } : {}),
    ...(chance(random, 0.3) ? { keepRunsForMs: randomInteger(random, 1_000, 30_000) } : {}),
  };
}

/** Some scenarios set these fields only after their upgrade, while runs wait. */
export function withQueueFields(random: Random, job: Job): Job {
  return {
    ...job,
    maxBacklog: pick(random, [null, 3, 10, 30]),
    priorityOrder: pick(random, ['aging', 'strict'] as const),
    leaseMs: pick(random, [null, 15_000, 30_000]),
    keyConcurrency: pick(random, [1, 1, 2]),
    keyRate: chance(random, 0.2) ? { count: 1, perMs: 2_000 } : null,
    keepFailuresForMs: chance(random, 0.6) ? RETENTION_MS : null,
    onPause: pick(random, ['run', 'hold'] as const),
    releaseLimits: pick(random, ['after-run', 'after-attempt'] as const),
  };
}

/** Some of the run types, where '' stands for none. Undefined for a worker that takes all. */
export function drawWorkerTypes(random: Random): readonly string[] | undefined {
  const types = ['', ...RUN_TYPES].filter(() => chance(random, 0.6));
  return types.length > 0 && chance(random, 0.6) ? types : undefined;
}

export function drawLimit(random: Random): Intent {
  const rate = chance(random, 0.4) ? { count: randomInteger(random, 2, 6), perMs: pick(random, [1_000, 5_000]) } : null;
  return { type: 'set-limit', name: LIMIT, units: randomInteger(random, 1, 3), rate };
}

export function drawEnqueue(random: Random, mayExpire: boolean): Intent {
  const name = pick(random, QUEUES);
  if (chance(random, 0.7)) return { type: 'run-job', name, ...drawRun(random, mayExpire) };
  const draw = chance(random, 0.3) ? drawOrderedRun : drawRun;
  const runs = Array.from({ length: randomInteger(random, 1, 8) }, () => draw(random, mayExpire));
  const kind = chance(random, 0.5) ? ({ isUnbatched: true } as const) : {};
  const hasFollowUp = !('isUnbatched' in kind) && chance(random, 0.7);
  const followUpField = hasFollowUp ? { followUp: { name: pick(random, QUEUES), invalidRuns: 0 } } : {};
  return { type: 'run-jobs', name, runs, isLast: true, ...kind, ...followUpField };
}

/** Generates runs with one key that become due together, or out of creation order. */
function drawOrderedRun(random: Random): ManyRuns['runs'][number] {
  return { terms: { concurrencyKey: 'customer-1', delayMs: pick(random, [500, 600]) } };
}

function drawRun(random: Random, mayExpire: boolean): ManyRuns['runs'][number] {
  const enqueueOptions = {
    ...(chance(random, 0.2) ? { delayMs: pick(random, [500, 8_000, LONG_MS]) } : {}),
    ...(chance(random, 0.2)
      ? { key: `order-${randomInteger(random, 1, 2)}`, onSameKey: pick(random, ON_SAME_KEY) }
      : {}),
    ...(chance(random, 0.3) ? { concurrencyKey: `customer-${randomInteger(random, 1, 2)}` } : {}),
    ...(chance(random, 0.5) ? { type: pick(random, RUN_TYPES) } : {}),
    ...(chance(random, 0.3) ? { priority: randomInteger(random, 1, 9) } : {}),
    ...(mayExpire && chance(random, 0.2) ? { expiresInMs: pick(random, [300, 3_000, 20_000]) } : {}),
  };
  return { terms: enqueueOptions, ...(chance(random, 0.15) ? { change: { tags: FAR_ZONE } } : {}) };
}
