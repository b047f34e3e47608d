/** How `field-sources.test.ts` observes the effect of each job field. */
import type { Job } from '../../../src/jobs/job-fields.ts';
import { at } from '../http-transport.ts';
import type { Scenario, SourceTrial, Subject } from './source-trial.ts';

export type Scenarios = readonly (readonly [keyof Job, Scenario])[];

const tasksOf = ({ tasks }: SourceTrial, { name }: Subject) => tasks.filter(({ job }) => job === name);
const attempts = (trial: SourceTrial, subject: Subject) => tasksOf(trial, subject).length;
const startOrder = (trial: SourceTrial, subject: Subject) =>
  trial.runs(subject).map(({ id }) => tasksOf(trial, subject).findIndex(({ run }) => run === id));
const payloads = (trial: SourceTrial, subject: Subject) =>
  tasksOf(trial, subject).map(({ config }) => config['payload']);
const outcomes = ({ cluster }: SourceTrial, { name }: Subject) =>
  cluster.replica.fires(name).map(({ outcome }) => outcome);
const failures = async (trial: SourceTrial, { name }: Subject) =>
  (at(await trial.ok('GET', `/v1/queues/${name}/failures`), 'items') as unknown[]).length;
const join =
  (fields: object = {}) =>
  ({ parent }: Subject) => ({ after: `${parent}, overnight`, ...fields });

const SAME_KEY = { earlier: [{ concurrency_key: 'c' }], options: { concurrency_key: 'c' } };
const FAILURES = { fails: true, secondDay: {}, observe: failures } as const;
const DEADLINE: Scenario = {
  value: '1s',
  base: { notify: { to: ['ops@example.org'], on: ['not-started', 'not-succeeded'] } },
  isBlocked: true,
  settleMs: 10_000,
  observe: ({ notifications }, { name }) => notifications.filter((text) => text.includes(`"${name}"`)).length,
};

export const SCENARIOS: Scenarios = [
  ['disabled', { value: true }],
  ['concurrency', { value: 'forbid', earlier: [{}] }],
  ['concurrency', { value: 'replace', earlier: [{}] }],
  ['ephemeral', { value: true }],
  ['startsAtMs', { value: '2027-01-01T00:00:00Z' }],
  ['expiresAtMs', { value: '2026-03-01T00:00:00Z' }],
  ['targets', { value: 'all', base: { tags: {} }, observe: attempts }],
  ['catchUp', { value: 'none', downtimeMs: 300_000 }],
  ['catchUpWithinMs', { value: '2m', base: { catch_up: 'all' }, downtimeMs: 300_000 }],
  ['mustStartWithinMs', DEADLINE],
  ['mustSucceedBy', DEADLINE],
  ['after', { value: ({ parent }: Subject) => `${parent}, overnight` }],
  ['afterAny', { value: true, base: join() }],
  ['afterMatch', { value: 'date', base: join(), runsOvernight: true }],
  ['afterWindowMs', { value: '2h', base: join({ after_match: 'date' }), runsOvernight: true }],
  ['afterTimeoutMs', { value: '1s', base: join(), observe: outcomes }],
  [
    'approveWithinMs',
    {
      value: '1h',
      base: ({ source, parent }: Subject) => (['schedule', 'boot'].includes(source) ? {} : { parent_job: parent }),
    },
  ],
  ['calendars', { value: 'sun' }],
  ['onClosed', { value: 'previous', base: { calendars: 'mon' }, cron: '0 3 * * mon' }],
  ['clockChange', { value: { missing: 'skip' }, cron: '30 2 * * *' }],
  ['jitterMs', { value: '12h' }],
  ['maxRuns', { value: 1, secondDay: {} }],
  ['gatherMs', { value: '1h' }],
  ['natsEncoding', { value: 'base64', observe: payloads }],
  ['gatherPayloads', { value: 'all', base: { gather: '1s' }, observe: payloads }],
  ['webhookEvents', { value: 'release' }],
  ['webhookInputs', { value: 'city', base: { inputs: { city: 'Rome|Paris' } }, webhookQuery: '?city=Paris' }],
  ['delayMs', { value: '1h' }],
  ['key', { value: 'k', earlier: [{ key: 'k' }] }],
  ['priority', { value: 3, observe: (trial, subject) => trial.runs(subject).map(({ priority }) => priority) }],
  [
    'priorityOrder',
    {
      value: 'strict',
      base: { grace: '10ms', start_within: '100h' },
      isBlocked: true,
      secondDay: { priority: 3 },
      observe: startOrder,
      unblocks: true,
    },
  ],
  ['maxBacklog', { value: 1, isBlocked: true, earlier: [{}, {}] }],
  ['onPause', { value: 'hold', isPaused: true }],
  ['keyConcurrency', { value: 2, ...SAME_KEY }],
  ['keyRate', { value: '1/day', base: { key_concurrency: 2 }, ...SAME_KEY }],
  ['keepFailuresForMs', { value: '1h', ...FAILURES }],
  ['keepFailures', { value: 1, ...FAILURES }],
  ['keepResultsForMs', { value: '72h', base: { keep_runs: 1 }, secondDay: {} }],
  ['keepResults', { value: 1, base: { keep_runs: 1, keep_results_for: '72h' }, secondDay: {} }],
  // These apply to all sources, although the code that implements them knows a run's source.
  ['retries', { value: 1, base: { retry: { delay: '100ms' } }, fails: true, observe: attempts }],
  ['startWithinMs', { value: '1s', isBlocked: true, settleMs: 10_000 }],
  ['blackout', { value: 'sun' }],
  [
    'pauseAfter',
    {
      value: 1,
      fails: true,
      observe: async (trial, { name }) => Boolean(at(await trial.ok('GET', `/v1/jobs/${name}`), 'paused')),
    },
  ],
];

export const VARIANT_SCENARIOS: Scenarios = [
  ['disabled', { value: true, base: ({ parent }: Subject) => ({ parent_job: parent }) }],
  ['concurrency', { value: 'queue-all', earlier: [{}] }],
  ['concurrency', { value: 'queue', base: ({ name }: Subject) => ({ nats_subjects: name }), earlier: [{}] }],
];
