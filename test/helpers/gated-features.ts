/** How a caller asks for each gated feature, on a node from `held-node.ts`. A new feature needs an entry in one of the lists. */
import type { Feature } from '../../src/base/features.ts';
import type { ClientCall } from '../../src/client/client.ts';
import { restoredRun, restoreStep } from './job-restore.ts';

const ANCHORED = '@every 1h from 2079-01-04T09:00:00+00:00';
const FORTNIGHTLY = '0 9 * * 1 every 2 weeks from 2079-01-02';

export const GATED_FIELDS: readonly (readonly [Feature, fields: object])[] = [
  ['always-steps', { schedule: '', after: ['nightly always'] }],
  ['anchored-intervals', { schedule: ANCHORED }],
  ['approvals', { schedule: '', parent_job: 'nightly', approve_within: '1h0m0s' }],
  ['attention-notifications', { notify: { on: ['attention'] } }],
  ['day-cycles', { schedule: FORTNIGHTLY }],
  ['exit-codes', { executor_config: { command: 'true', shell: 'true', success_exit_codes: '24' } }],
  ['incident-reports', { notify: { on: ['incident'] } }],
  ['incidents', { notify: { on: ['problem'] } }],
  ['job-defaults', { defaults: 2027, owner_email: 'ann@example.org' }],
  ['job-descriptions', { description: 'Sends the invoices.' }],
  ['nats-streams', { nats_stream: 'ORDERS' }],
  ['overlapping-subjects', { nats_subjects: ['orders.*', 'orders.new'] }],
  ['run-policies', { retry: { delay: '1s', factor: 2, max_delay: '30s', on: ['lost'], node: 'any', jitter: 0.5 } }],
  ['stream-ranges', { nats_subjects: ['files.new'], nats_encoding: 'base64' }],
];

/** `output` shows that the command has passed the gate. */
export const GATED_COMMANDS: readonly (readonly [Feature, line: string, output: RegExp])[] = [
  ['approvals', 'workflow approve 0-1-s1 nightly', /there is no run/],
  ['backfill-repairs', 'job backfill nightly --from 48h --detach --input city=Rome', /to watch it/],
  ['backfill-repairs', 'backfill resume none', /there is no backfill/],
  ['backfills', 'job backfill nightly --from 96h --to 72h --detach', /to watch it/],
  ['bulk-actions', 'run cancel --job mail --all', /0 runs cancelled/],
  ['bulk-actions', 'run retry --job mail --all', /0 runs retried/],
  ['bulk-actions', 'run now --job mail --all', /0 runs made due/],
  ['bulk-actions', 'run discard --job mail --all', /0 runs discarded/],
  ['bulk-actions', 'queue purge mail --dry-run', /0 runs would be cancelled/],
  ['checkpoints', 'run retry 0-1-s1 --from-start', /there is no run/],
  ['freeing-space', 'queue purge mail --delete-payloads --yes', /cancelled 0 runs/],
  [
    'incident-reports',
    'notification add pager --webhook http://127.0.0.1/ --on incident --label team=nobody --no-test',
    /gets: incident/,
  ],
  ['job-defaults', 'cluster set --defaults 2026', /defaults +2026/],
  ['maintenance-periods', 'job acknowledge nightly --maintenance', /is in a maintenance period/],
  ['metrics-role', 'token create scraper --role metrics', /^carillon_/],
  ['nats-logins', 'token create publisher --role runner', /^carillon_/],
  ['pause-holds', 'queue pause mail --hold --until 1m', /is paused/],
  ['problem-acknowledgements', 'job acknowledge mail --kind unretried-failures', /no problem of the kind/],
  ['queue-history', 'queue history mail', /mail from/],
  ['queue-schedules', 'queue schedule mail plain --schedule @yearly', /is created/],
  ['run-policies', 'queue enqueue mail --retry on=lost --delay 1h', /^\S+\n$/],
  ['run-policies', 'queue schedule mail spread --schedule @yearly --retry jitter=0.5', /is created/],
  ['run-policies', 'queue enqueue mail --start-within 1m --delay 1h', /^\S+\n$/],
  ['run-policies', 'queue schedule mail fresh --schedule @yearly --start-within 1m', /is created/],
  ['run-repairs', 'run now --job mail --delayed', /no matching delayed/],
  ['run-search', 'run count --job mail', /^0\n/],
  ['run-types', 'queue schedule mail typed --schedule @yearly --type digest', /is created/],
  ['run-types', 'queue enqueue mail --type digest --delay 1h', /^\S+\n$/],
  ['scheduled-retries', 'run retry --job mail --as-scheduled', /no run fits/],
  ['schedule-inheritance', 'queue schedule mail heir --schedule @yearly --inherit', /is created/],
  ['step-repairs', 'workflow retry 0-1-s1 --only nightly', /there is no run/],
  ['step-repairs', 'workflow mark 0-1-s1 nightly --reason done', /there is no run/],
  ['stored-receivers', 'notification add ops --webhook http://127.0.0.1/ --on none --no-test', /ops is saved/],
  ['stored-receivers', 'notification delete none', /there is no receiver/],
  ['stored-receivers', 'notification update none --on failed', /there is no receiver/],
  ['stored-receivers', 'notification dismiss', /no longer need attention/],
  ['stream-ranges', 'job ranges mail --run all', /nothing was started/],
];

const call = (operation: ClientCall['operation'], body: object, name?: string): ClientCall => ({
  operation,
  body: JSON.stringify({ ...body, name }),
  ...(name && { name }),
});

export const GATED_REQUESTS: readonly (readonly [Feature, ClientCall])[] = [
  ['agent-fleets', call('join-token-create', { ephemeral: true })],
  ['anchored-intervals', call('queue-schedule', { schedules: [{ key: 'anchored', schedule: ANCHORED }] }, 'mail')],
  ['checkpoints', call('work-checkpoint', { execution: 'none', fence: 1, seq: 1, checkpoint: 1 })],
  [
    'checkpoints',
    {
      operation: 'job-restore',
      name: 'mail',
      body: JSON.stringify({ restore: restoreStep('1-0', { runs: [restoredRun({ checkpoint: '1' })] }) }),
    },
  ],
  ['day-cycles', call('queue-schedule', { schedules: [{ key: 'fortnightly', schedule: FORTNIGHTLY }] }, 'mail')],
  [
    'kept-intervals',
    call(
      'queue-schedule',
      { keep_next: true, schedules: [{ key: 'kept', schedule: '@every 30d', next: '2020-01-01T00:00:00Z' }] },
      'mail',
    ),
  ],
  ['pause-holds', { operation: 'pause', name: 'mail', query: { hold: 'true', until: '1m' } }],
  ['kept-backlog', call('restore', { backup: 'a', step: 'begin', level: 1, keep_waiting: true })],
  [
    'job-restores',
    { operation: 'job-restore', name: 'mail', body: JSON.stringify({ part: { id: 'a', index: 0, data: '' } }) },
  ],
  [
    'lost-runs',
    {
      operation: 'job-restore',
      name: 'mail',
      body: JSON.stringify({ restore: restoreStep('1-0', { runs: [restoredRun({ isSettled: true })] }) }),
    },
  ],
  [
    'run-policies',
    {
      operation: 'work',
      body: JSON.stringify({
        ...{ worker: 'e'.repeat(32), jobs: ['mail'], place: 'none', wait: '0s', leaving: true },
        runs: [{ execution: '0-1-s1-0-1', ended: true, error: 'busy', retry: '1m', exact: true }],
      }),
    },
  ],
  [
    'run-policies',
    {
      operation: 'job-restore',
      name: 'mail',
      body: JSON.stringify({ restore: restoreStep('1-0', { runs: [restoredRun({ options: { startWithinMs: 1 } })] }) }),
    },
  ],
  ['row-parts', call('restore', { backup: 'a', step: 'part', key: 'a', index: 0, count: 1, data: '' })],
  ['run-policies', call('run-many', JSON.parse('{"runs":[],"then":{"job":"mail","only_if":"succeeded"}}'), 'mail')],
  ['run-policies', call('run-many', JSON.parse('{"runs":[],"then":{"job":"mail","retries":0}}'), 'mail')],
  ['run-types', call('run-many', JSON.parse('{"runs":[],"then":{"job":"mail","type":"digest"}}'), 'mail')],
  ['run-types', call('work', { worker: 'b'.repeat(32), jobs: ['mail'], types: { mail: ['none'] }, wait: '0s' })],
  ['schedule-backfills', { operation: 'queue-schedule-backfill', name: 'mail', query: { from: '1h' } }],
  ['slot-sharing', call('work', { worker: 'a'.repeat(32), jobs: ['mail'], ordered: true, slots: 1, wait: '0s' })],
];

/** Fixes and formats, which no field or command selects. */
export const AUTOMATIC_FEATURES: readonly Feature[] = [
  'blocking-children',
  'broken-links',
  'clock-jumps',
  'backup-problems',
  'cluster-problems',
  'deletion-gaps',
  'event-headers',
  'exception-groups',
  'expired-retries',
  'failure-trends',
  'faithful-restores',
  'forwarded-event-keys',
  'full-disks',
  'held-responses',
  'interrupted-runs',
  'job-contents',
  'kept-decisions',
  'last-word',
  'late-eviction',
  'list-order',
  'logical-recovery',
  'new-errors',
  'join-cycles',
  'omitted-inputs',
  'omitted-results',
  'ordered-delivery',
  'owed-joins',
  'owed-work',
  'packed-runs',
  'payload-backlogs',
  'payload-lanes',
  'pending-jumps',
  'quarantined-backfills',
  'reserved-siblings',
  'retention-gaps',
  'row-checksums',
  'running-peaks',
  'schedule-bursts',
  'sequenced-requests',
  'slot-offers',
  'payload-texts',
  'status-classes',
  'stoppage-kinds',
  'stream-identities',
  'structured-errors',
  'worker-stalls',
  'worker-streams',
  'workflow-statistics',
];
