/**
 * The behaviours that stay off until every server supports them, with the feature level that enables each one. Guards
 * refer to these names, never to numbers. The frozen server runs the levels below 11, so they need no entry.
 */
export const FEATURES = {
  'agent-fleets': [12, 'Ephemeral identities, rejoining, and CA pins of join tokens'],
  'always-steps': [12, '`always` in `after`'],
  'anchored-intervals': [13, '`@every` with `from`'],
  approvals: [12, '`approve_within`, and approving or rejecting a step'],
  'attention-notifications': [12, '`attention` notifications'],
  'backfill-repairs': [13, 'Backfills take inputs, can be resumed, and record steps that an overlap skipped'],
  backfills: [12, 'Backfills that the servers run'],
  'blocking-children': [13, 'A refused deletion identifies the dependent job in a field'],
  'bulk-actions': [13, 'Bulk actions on selected runs, and "run now" keeps the order of runs without a key'],
  'clock-jumps': [13, 'A forward clock jump does not age idempotency keys, and a clock reset corrects delays'],
  'run-repairs': [12, 'Starting waiting runs now, and retrying a run with another payload'],
  'event-headers': [12, 'Runs receive the headers of NATS messages'],
  'exception-groups': [12, 'Error groups use exception messages'],
  'failure-trends': [12, 'Jobs record their latest failure and the trend of failures'],
  'freeing-space': [13, 'A purge can delete payloads, and on low disk space `keep_runs_for` needs no further run'],
  'interrupted-runs': [13, "Runs that a restore ends are kept failures, whatever their job's limits"],
  'job-contents': [13, 'A deletion reports all runs and schedules that went with the job'],
  'list-order': [13, 'No run overtakes an earlier run of its list that was refused for backpressure'],
  'held-responses': [13, 'An idempotency key holds until all its runs have ended, and survives a restore'],
  'kept-decisions': [13, 'An approval of a busy job stays open, and a retry keeps rejections'],
  'late-eviction': [13, 'Only an accepted payload evicts others, evictions are counted, and unused uploads are freed'],
  'logical-recovery': [12, 'Recovery and deadlines compare logical times'],
  'maintenance-periods': [14, 'An acknowledgement with `maintenance` outlasts successful runs'],
  'metrics-role': [12, 'The token role `metrics`'],
  'nats-logins': [12, 'New tokens can log in to the built-in NATS'],
  'nats-streams': [12, '`nats_stream`, and the problems of its consumer'],
  'omitted-inputs': [13, 'A workflow run counts the inputs that are too large to pass on'],
  'omitted-results': [12, 'A step records that its result was too large for its children'],
  'overlapping-subjects': [12, "A job's NATS subjects may overlap"],
  'packed-runs': [12, 'Short rows and log entries for runs that succeed'],
  'pause-holds': [14, 'A pause with `hold` holds new runs, whatever `on_pause` says'],
  'payload-lanes': [13, 'A run whose stored payload no agent can receive does not hold up other runs'],
  'pending-jumps': [14, 'A delay, backoff or `key_for` is not shortened by an earlier clock jump'],
  'problem-acknowledgements': [13, 'An acknowledgement covers particular problems of a job'],
  'queue-history': [12, 'The history of queue activity'],
  'queue-schedules': [12, 'Queue schedules'],
  'row-parts': [13, 'A restore accepts a large row in parts'],
  'running-peaks': [13, 'Queue history does not count a run as running once its slot is reused'],
  'run-search': [12, 'Run search'],
  'schedule-backfills': [13, 'Missed times of queue schedules need attention until they are backfilled'],
  'schedule-bursts': [13, 'Runs of queue schedules start in the entry that enqueues them, and share orders'],
  'schedule-inheritance': [13, '`inherit` in queue schedules'],
  'sequenced-requests': [12, 'One stored response per producer'],
  'slot-offers': [12, 'The entry that enqueues or finishes a run also fills free worker slots'],
  'slot-sharing': [12, 'A worker sets how its queues share its slots'],
  'step-repairs': [12, 'Step marks, reruns of one step, and retries of many workflow runs'],
  'stream-identities': [14, 'Jobs record their last JetStream message, and the settings of its stream and consumer'],
  'stream-ranges': [13, 'Jobs record the JetStream messages that started no run, and have `nats_encoding`'],
  'worker-stalls': [12, 'Stalled workers are recorded'],
  'worker-streams': [12, 'Servers exchange batched orders and lease renewals for workers'],
  'workflow-statistics': [12, 'Workflows record their totals, latest outcome and idle time'],
  'forwarded-event-keys': [13, 'NATS messages with different subjects and bodies may share an `Idempotency-Key`'],
} as const satisfies Record<string, readonly [level: number, summary: string]>;

export type Feature = keyof typeof FEATURES;

export function levelOf(feature: Feature): number {
  return FEATURES[feature][0];
}
