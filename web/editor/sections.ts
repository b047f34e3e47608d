/** Assigns the job fields to the sections of the form, and summarises what a job sets in each. */

import { QUEUE_FIELDS } from '../../src/jobs/fields/queue-fields.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { type Document, definitionOf, isDocument } from '../format/job-document.ts';

export interface Section {
  readonly title: string;
  /** Shown in place of the summary while the job sets none of the fields. */
  readonly topics: string;
  /** JSON names. */
  readonly fields: readonly string[];
}

/** Shown above the sections. */
const BASIC_FIELDS = ['name', 'schedule', 'command', 'executor', 'executor_config', 'defaults'];

const NAMED: readonly Section[] = [
  {
    title: 'Timing',
    topics: 'time zone, calendars, start and end, catch-up',
    fields: [
      ...['timezone', 'calendars', 'on_closed', 'blackout', 'clock_change', 'jitter', 'starts_at', 'expires_at'],
      ...['max_runs', 'catch_up', 'catch_up_within', 'disabled', 'ephemeral'],
    ],
  },
  {
    title: 'Triggers',
    topics: 'parent jobs, approval, webhook, NATS subjects, inputs',
    fields: [
      'after',
      'parent_job',
      'after_any',
      'after_match',
      'after_window',
      'after_timeout',
      'approve_within',
      'webhook_secret',
      'webhook_events',
      'webhook_inputs',
      'nats_subjects',
      'nats_stream',
      'nats_encoding',
      'gather',
      'gather_payloads',
      'inputs',
    ],
  },
  {
    title: 'Execution',
    topics: 'timeout, environment variables, memory',
    fields: ['timeout', 'grace', 'env', 'pipefail', 'background', 'processes', 'memory'],
  },
  {
    title: 'Retries',
    topics: 'attempts, backoff, lost nodes',
    fields: ['retries', 'retry', 'on_lost', 'pause_after'],
  },
  {
    title: 'Placement',
    topics: 'nodes, overlapping runs, shared limits',
    fields: ['tags', 'targets', 'concurrency', 'limits', 'start_within'],
  },
  {
    title: 'Queue',
    topics: 'delay, priority, backlog, keys, kept failures',
    fields: ['delay', 'key', 'priority', ...Object.values(QUEUE_FIELDS).map(({ json }) => json)],
  },
  {
    title: 'Notifications',
    topics: 'recipients, SLAs',
    fields: ['owner_email', 'notify', 'must_start_within', 'must_succeed_by'],
  },
  {
    title: 'History',
    topics: 'retention of runs and output',
    fields: ['keep_runs', 'keep_runs_for', 'keep_output', 'streams', 'processors'],
  },
  { title: 'Description', topics: 'display name, owner, labels', fields: ['displayname', 'owner', 'metadata'] },
];

const PLACED: ReadonlySet<string> = new Set([...BASIC_FIELDS, ...NAMED.flatMap(({ fields }) => fields)]);
const UNPLACED = DOCUMENT_FIELDS.map(({ json }) => json).filter((json) => !PLACED.has(json));

/** A field that no section lists appears under "Other", so that the form always offers every field. */
export const SECTIONS: readonly Section[] =
  UNPLACED.length === 0 ? NAMED : [...NAMED, { title: 'Other', topics: UNPLACED.join(', '), fields: UNPLACED }];

/** Labels that the JSON name does not give. */
const LABELS: Readonly<Record<string, string>> = {
  after: 'Parent jobs',
  after_any: 'Any parent',
  after_match: 'Match parents by',
  after_timeout: 'Wait for parents',
  after_window: 'Date window',
  approve_within: 'Require approval within',
  background: 'Background processes',
  clock_change: 'Daylight saving time',
  concurrency: 'If the previous run is still active',
  displayname: 'Display name',
  env: 'Environment variables',
  key: 'Deduplication key',
  key_concurrency: 'Concurrency per key',
  key_rate: 'Rate per key',
  limits: 'Shared limits: units per run',
  metadata: 'Labels',
  nats_subjects: 'NATS subjects',
  nats_stream: 'JetStream stream',
  nats_encoding: 'Message encoding',
  on_closed: 'On a closed day',
  on_lost: 'If an attempt is lost',
  pipefail: 'Fail if any command in a pipeline fails',
  processes: 'Process limit',
  processors: 'Output processors',
  retry: 'Retry policy',
  tags: 'Node tags',
  targets: 'Number of nodes',
  timezone: 'Time zone',
};

export function labelOf(json: string): string {
  return LABELS[json] ?? json.charAt(0).toUpperCase() + json.slice(1).replaceAll('_', ' ');
}

/** Lists the section's fields that differ from their defaults, as in `Retries: 3 · Retry policy: delay=5s`. */
export function summaryOf({ fields }: Section, document: Document): string {
  const stated = definitionOf(document);
  return fields
    .filter((json) => stated[json] !== undefined && stated[json] !== '')
    .map((json) => (stated[json] === true ? labelOf(json) : `${labelOf(json)}: ${textOf(stated[json])}`))
    .join(' · ');
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(', ');
  if (!isDocument(value)) return String(value);
  // A number that a double cannot hold is kept as its source text.
  if (typeof value['rawJSON'] === 'string') return value['rawJSON'];
  return Object.entries(value)
    .map(([name, inner]) => `${name}=${textOf(inner)}`)
    .join(', ');
}
