import { ATTRIBUTE_NAMES } from '../../jobs/runs/run-attributes.ts';

/** The headings under which the help lists commands and options. A name that ends with `*` is a prefix. */
export type Headings = Readonly<Record<string, readonly string[]>>;

/** By the name of the parent command. Short lists need no headings. */
export const COMMAND_HEADINGS: Readonly<Record<string, Headings>> = {
  carillon: {
    'Start a node': ['dev', 'server', 'agent'],
    'Run work': ['job', 'queue', 'workflow', 'backfill', 'run', 'exec'],
    'Configure jobs': ['schedule', 'calendar', 'limit', 'secret', 'notification'],
    'Keep jobs in files': ['plan', 'apply', 'rehearse', 'import'],
    'Operate a cluster': ['health', 'doctor', 'cluster', 'node', 'backup', 'restore', 'drill', 'migrate'],
    'Sign in': ['login', 'logout', 'whoami', 'context'],
    'Control access': ['token', 'join-token', 'session', 'audit'],
  },
  job: {
    Define: ['add', 'update', 'copy', 'export', 'put', 'get', 'list', 'delete', 'versions', 'restore-version'],
    Run: ['run', 'run-many', 'backfill*', 'stop'],
    Inspect: ['why', 'logs', 'stats', 'attempts', 'fires', 'missed', 'upcoming', 'ranges'],
    Suspend: ['pause', 'resume', 'disable', 'enable', 'toggle', 'unquarantine', 'acknowledge'],
  },
  queue: {
    Define: ['create', 'list', 'show', 'history', 'delete'],
    Run: ['enqueue', 'pause', 'resume', 'purge'],
    Failures: ['failures', 'retry', 'discard', 'acknowledge'],
    Schedules: ['schedule', 'schedules', 'unschedule', 'fires', 'why'],
  },
  cluster: {
    'Status and settings': ['status', 'members', 'disk', 'leader', 'set'],
    Servers: ['add', 'promote', 'replace', 'remove', 'transfer', 'recover'],
    Credentials: ['key', 'token', 'ca', 'publisher', 'revoke-credentials'],
  },
};

export const CONNECTION_HEADINGS: Headings = {
  Connection: ['url', 'context', 'token-file', 'ca-pin', 'cluster', 'nats-creds'],
};

const JOB: Headings = {
  Job: ['name', 'displayname', 'description', 'owner*', 'metadata', 'disabled', 'ephemeral', 'run-on-create'],
  'What runs': ['command', 'executor*', 'env', 'inputs', 'pipefail', 'errexit', 'background'],
  'HTTP request': ['http-url', 'method', 'header', 'body', 'expect-*'],
  Schedule: ['schedule', 'timezone', 'clock-change', 'jitter', 'starts-at', 'expires-at', 'max-runs'],
  Calendars: ['calendars', 'on-closed', 'blackout'],
  'Late runs': ['start-within', 'catch-up*'],
  'Nodes and concurrency': ['tag', 'targets', 'concurrency', 'limit', 'release-limits'],
  'Timeouts and resources': ['timeout', 'grace', 'lease', 'memory', 'processes'],
  Failures: ['success-exit-codes', 'retries', 'retry', 'no-retry-exit-codes', 'on-lost', 'pause-after'],
  Queue: ['delay', 'key*', 'priority*', 'max-backlog', 'on-pause'],
  Workflow: ['after*', 'approv*', 'parent-job'],
  'Webhooks and NATS': ['webhook-*', 'nats-subjects', 'nats-stream', 'nats-encoding', 'gather*'],
  Notifications: ['notify', 'must-*'],
  'Output and retention': ['streams', 'processors', 'keep-*'],
  ...CONNECTION_HEADINGS,
};

const RUN: Headings = {
  'What runs, and where': ['payload*', ...ATTRIBUTE_NAMES, 'input', 'header', 'env', 'command', 'tag', 'node'],
  'When it runs': [
    'at',
    'delay',
    'priority',
    'concurrency-key',
    'start-within',
    'expires-in',
    'retries',
    'retry',
    'attempt-timeout',
  ],
  Deduplication: ['key*', 'on-same-key', 'request-id', 'retry-failed'],
  'Waiting for the result': ['follow', 'no-wait', 'wait*', 'timeout', 'stop-on-interrupt'],
  ...CONNECTION_HEADINGS,
};

const QUEUE_SCHEDULE: Headings = {
  Schedule: ['schedule', 'no-inherit', 'timezone', 'clock-change', 'jitter', 'starts-at', 'expires-at', 'catch-up*'],
  Calendars: ['calendars', 'on-closed'],
  Runs: [
    'payload*',
    ...ATTRIBUTE_NAMES,
    'header',
    'priority',
    'concurrency-key',
    'start-within',
    'expires-in',
    'retries',
    'retry',
    'attempt-timeout',
  ],
  'Many schedules': ['file'],
  ...CONNECTION_HEADINGS,
};

const NODE: Headings = {
  Node: [
    'config',
    'sample',
    'demo',
    'node-name',
    'data-dir',
    'http-addr',
    'advertise-addr',
    'public-url',
    'link-url',
    'min-free-mib',
    'threads',
  ],
  Cluster: ['cluster', 'join*', 'bootstrap-expect', 'lease*', 'remove-gone-after', 'hold-feature-level'],
  Encryption: ['encryption', 'cluster-key-file', 'other-cluster-key-file', 'tls-names', 'http-tls-*'],
  Access: ['api-token-file', 'sso-file', 'insecure-no-auth'],
  Jobs: ['tag', 'slots', 'functions-dir', 'executors-dir', 'default*', 'keep-fires'],
  'Job isolation': ['job-user', 'su-users', 'job-dir', 'job-nice', 'inherit-env'],
  Restarts: ['drain-timeout', 'survive-restarts', 'restart-timeout'],
  NATS: ['nats-*', 'jetstream-*'],
  Backups: ['backup-*', 'await-restore'],
  Monitoring: [
    'log-*',
    'job-metrics',
    'queue-metrics',
    'dkron-metrics',
    'statsd-addr',
    'dog-statsd-*',
    'otel-endpoint',
  ],
  Notifications: ['notifications-file', 'mail-*', 'webhook-*', 'pre-webhook-*', 'cronitor-endpoint'],
  'Outbound proxy': ['proxy*'],
};

/** By command. The others list their own options first, and then those of the connection. */
export const OPTION_HEADINGS: Readonly<Record<string, Headings>> = {
  'carillon dev': NODE,
  'carillon server': NODE,
  'carillon agent': NODE,
  'carillon job add': JOB,
  'carillon job update': { Update: ['with-label', 'all', 'dry-run', 'reset'], ...JOB },
  'carillon job put': JOB,
  'carillon job run': RUN,
  'carillon queue schedule': QUEUE_SCHEDULE,
};

/** Sorts items under their headings, in the order of the table. `others` has those that it does not list. */
export function underHeadings<Item extends { name(): string }>(
  items: readonly Item[],
  headings: Headings,
): { readonly listed: readonly (readonly [string, Item[]])[]; readonly others: Item[] } {
  const matching = (name: string): Item[] =>
    items.filter((item) => (name.endsWith('*') ? item.name().startsWith(name.slice(0, -1)) : item.name() === name));
  const listed = Object.entries(headings)
    .map(([heading, names]) => [`${heading}:`, names.flatMap(matching)] as const)
    .filter(([, group]) => group.length > 0);
  return { listed, others: items.filter((item) => !listed.some(([, group]) => group.includes(item))) };
}
