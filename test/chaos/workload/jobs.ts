/** The jobs of a team, with small limits that the seed draws. */
import type { Random } from '../../../src/base/random.ts';
import { pick } from '../../sim/draw.ts';

/** Only `scratch` is purged as a whole, so that a purge cannot hide a loss in the other queues. */
export const QUEUES = ['main', 'scratch', 'shell'] as const;
export const WORKER_JOBS = ['main', 'scratch', 'events', 'stream', 'child', 'summary', 'held'] as const;
export const JOB_ROLES = [...WORKER_JOBS, 'root', 'shell', 'nightly'] as const;
export type JobRole = (typeof JOB_ROLES)[number];

export interface JobFields {
  readonly retries: number;
  readonly max_backlog?: number;
  readonly [field: string]: unknown;
}

export const WEBHOOK_SECRET = 'the-secret-of-the-chaos-webhooks';
export const SHELL_TAGS = { shell: 'yes' };
const RETENTION_FIELDS = ['keep_runs', 'keep_failures', 'keep_results'];

export function drawJobs(random: Random, team: string, command: string): Readonly<Record<JobRole, JobFields>> {
  const common = { metadata: { team }, retries: 2, retry: { delay: '100ms', max_delay: '1s' } };
  const worker = { ...common, lease: '15s' };
  const shell = { ...common, command, tags: SHELL_TAGS };
  const limits = (): JobFields => ({
    retries: pick(random, [0, 1, 2]),
    max_backlog: pick(random, [12, 20, 30]),
    ...pick(random, [{}, { key_rate: '20/second' }, { limits: { [team]: 1 } }]),
  });
  const retention = (): object =>
    pick(random, [{ keep_runs: 2 }, { keep_runs: 5, keep_failures_for: '1h', keep_failures: 3 }, { keep_results: 5 }]);
  return {
    main: { ...worker, ...limits(), ...pick(random, [{}, retention()]) },
    scratch: { ...worker, ...limits(), ...retention() },
    shell: { ...shell, ...limits() },
    events: { ...worker, ...limits(), webhook_secret: WEBHOOK_SECRET, nats_subjects: [`${team}.events`] },
    stream: {
      ...worker,
      max_backlog: pick(random, [3, 30]),
      nats_stream: team,
      nats_subjects: [`${team}.stream.orders`],
    },
    root: {
      ...common,
      executor: 'function',
      executor_config: { module: 'witness.mjs' },
      tags: SHELL_TAGS,
      retries: 0,
      inputs: { region: 'eu' },
    },
    child: { ...worker, after: [`${team}-root`] },
    summary: worker,
    held: { ...worker, retries: 0, max_backlog: 1_000 },
    // A backfill has no payload, so its time takes that place. Its failures are not kept, hence the retries.
    nightly: {
      ...shell,
      retries: 20,
      command: `printf '%s ' "$CARILLON_JOB@$CARILLON_SCHEDULED_AT" | ${command} && exit 224`,
      errexit: false,
      executor_config: { success_exit_codes: '224', no_retry_exit_codes: '225-230' },
    },
  };
}

export function hasShortRetention(fields: JobFields): boolean {
  return RETENTION_FIELDS.some((field) => field in fields);
}
