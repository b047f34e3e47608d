/** Generates the jobs that clients save. */
import { type Random, randomInteger } from '../../../src/base/random.ts';
import { fullJob, type Job } from '../../../src/jobs/job.ts';
import { DEFAULT_RETRY } from '../../../src/jobs/runs/retry.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { chance, pick } from '../draw.ts';
import type { Basics, JobDrawContext, Policies, Times } from './job-draw-types.ts';
import { withOtherFields } from './job-field-draws.ts';

const NAMES = ['alpha', 'beta', 'gamma', 'delta', 'epsilon', 'zeta', 'eta', 'theta'] as const;
/** The jobs that may use the worker executor. */
export const WORKER_JOBS: readonly string[] = NAMES.slice(6);
const CHILDREN = ['kid-one', 'kid-two'] as const;
export const JOB_NAMES: readonly string[] = [...NAMES, ...CHILDREN];
/** Labels by which jobs are paused together; records have the same names. */
export const TEAMS = ['red', 'blue'] as const;
/** Small enough to cause contention. */
export const LIMITS = { database: 2, lock: 1 } as const;

export const PLAIN_JOB = fullJob({ name: '', schedule: '@manually', executor: 'shell', startWithinMs: 10_000 });

const ZONES = ['Europe/Berlin', 'America/New_York', 'Australia/Lord_Howe'] as const;
const CRON_EXPRESSIONS = [
  '* * * * * *',
  '*/2 * * * * *',
  '*/5 * * * * *',
  '0-29/3 * * * * *',
  '30 * * * * *',
  '* 2 * * *',
  '*/10 59 1 * * *',
  'TZ=Asia/Tokyo */4 * * * * *',
  '*/3 * * * * * every 2 days\n*/7 * * * * mon-sun every 2 weeks from 2020-01-04',
] as const;
const TAGS: readonly Job['tags'][] = [
  null,
  { my_role: 'web:1' },
  { my_role: 'web:1' },
  { my_role: 'web:2' },
  { zone: 'far' },
  { my_role: 'db' },
];

export function drawName(random: Random): string {
  return pick(random, chance(random, 0.2) ? CHILDREN : NAMES);
}

export function drawTags(random: Random): Job['tags'] {
  return pick(random, TAGS);
}

export function drawZone(random: Random): string {
  return pick(random, ZONES);
}

export function drawJob(context: JobDrawContext, name = drawName(context.random)): Job {
  const job = { ...PLAIN_JOB, ...drawBasics(context, name), ...drawPolicies(context.random), ...drawTimes(context) };
  return context.hasAllFields ? withOtherFields({ ...context, job: withJitter(job), names: JOB_NAMES }) : job;
}

function withJitter(job: Job): Job {
  const hasJitter = job.retry?.node === 'any';
  return hasJitter ? { ...job, retry: { ...job.retry, jitter: 0.5 } } : job;
}

function drawBasics({ random, nowMs }: JobDrawContext, name: string): Basics {
  const isChild = (CHILDREN as readonly string[]).includes(name);
  return {
    name,
    executor: WORKER_JOBS.includes(name) && chance(random, 0.5) ? 'worker' : 'shell',
    schedule: isChild ? '' : drawSchedule(random, nowMs),
    parentJob: isChild ? pick(random, NAMES) : '',
    timezone: chance(random, 0.2) ? drawZone(random) : '',
    metadata: { put: String(randomInteger(random, 0, 1_000_000)), team: pick(random, TEAMS) },
    disabled: chance(random, 0.1),
    tags: drawTags(random),
    targets: chance(random, 0.2) ? randomInteger(random, 1, 3) : null,
    retries: chance(random, 0.3) ? randomInteger(random, 1, 3) : 0,
    concurrency: chance(random, 0.4) ? 'forbid' : 'allow',
    ephemeral: chance(random, 0.1),
    onLost: chance(random, 0.5) ? 'retry' : 'fail',
    // Some outlast the session of a silent node.
    startWithinMs: chance(random, 0.6) ? randomInteger(random, 200, pick(random, [20_000, 90_000])) : null,
    keepRuns: chance(random, 0.3) ? randomInteger(random, 1, 5) : 100,
    processors: chance(random, 0.1) ? { files: {} } : null,
    ...drawActivePeriod(random, nowMs),
  };
}

/** The fields that adjust a schedule. */
export const TIMES: { readonly [Field in keyof Times]: (context: JobDrawContext) => Times[Field] } = {
  calendars: drawCalendars,
  onClosed: ({ random }) => pick(random, ['skip', 'next', 'previous'] as const),
  blackout: drawCalendars,
  jitterMs: ({ random }) => randomInteger(random, 1, pick(random, [1_000, 10_000])),
  clockChange: ({ random }) => ({
    missing: pick(random, ['skip', 'next'] as const),
    repeated: pick(random, ['twice', 'once'] as const),
  }),
};

function drawTimes(context: JobDrawContext): Partial<Times> {
  const { random } = context;
  if (chance(random, 0.6)) return {};
  const chosen = Object.entries(TIMES).filter(() => chance(random, 0.3));
  return Object.fromEntries(chosen.map(([field, draw]) => [field, draw(context)]));
}

/** Uses existing calendars only, because a job with an unknown one is rejected. */
function drawCalendars({ random, state }: JobDrawContext): Job['calendars'] {
  const existingCalendars = TEAMS.filter((name) => state.has(keys.record('calendar', name)));
  return existingCalendars.length === 0 ? null : [pick(random, existingCalendars)];
}

/** Most closures start or end during the simulation: around the current minute, or around the DST change. */
export function drawClosure(random: Random, nowMs: number): string {
  const minute = Math.min(Math.floor(nowMs / 60_000) % 1_440, 1_437);
  const day = new Date(nowMs).toISOString().slice(0, 10);
  const [from, to] = [minute, minute + randomInteger(random, 1, 2)].map(timeText);
  return pick(random, [`${day} ${from}-${to} Z`, `${day} ${from}-${to} Z`, 'sun 03:00-04:00', 'sat-sun', 'mon-fri']);
}

function timeText(minute: number): string {
  return [Math.floor(minute / 60), minute % 60].map((part) => String(part).padStart(2, '0')).join(':');
}

function drawSchedule(random: Random, nowMs: number): string {
  const draw = random();
  if (draw < 0.5) return `@every ${randomInteger(random, 1, 7)}s${draw < 0.45 ? '' : ' from 2020-01-04T09:00:01Z'}`;
  if (draw < 0.85) return pick(random, CRON_EXPRESSIONS);
  if (draw < 0.9) return `@at ${new Date(nowMs + randomInteger(random, -50_000, 20_000)).toISOString()}`;
  return '@manually';
}

function drawActivePeriod(random: Random, nowMs: number): Pick<Job, 'startsAtMs' | 'expiresAtMs'> {
  const startsAtMs = chance(random, 0.1) ? nowMs + randomInteger(random, -5_000, 20_000) : null;
  const expiresAtMs = chance(random, 0.1) ? (startsAtMs ?? nowMs) + randomInteger(random, 1_000, 60_000) : null;
  return { startsAtMs, expiresAtMs };
}

/** Overlap, failure and limit policies. Half of the jobs keep the defaults. */
function drawPolicies(random: Random): (Policies & Partial<Pick<Job, 'concurrency'>>) | undefined {
  if (chance(random, 0.5)) return undefined;
  return {
    ...(chance(random, 0.5) ? { concurrency: pick(random, ['queue', 'replace', 'queue-all'] as const) } : {}),
    catchUp: pick(random, ['newest', 'none', 'all'] as const),
    retry: chance(random, 0.5) ? null : { ...DEFAULT_RETRY, factor: 1, node: pick(random, ['other', 'any'] as const) },
    pauseAfter: chance(random, 0.2) ? randomInteger(random, 1, 5) : null,
    maxRuns: chance(random, 0.2) ? randomInteger(random, 1, 8) : null,
    limits: chance(random, 0.4) ? { [pick(random, Object.keys(LIMITS))]: 1 } : null,
  };
}
