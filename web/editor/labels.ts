/** The labels of job fields and executor options, by path, and of their values. */
import type { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';

export type JobField = (typeof DOCUMENT_FIELDS)[number];

/** Labels that the path does not give. */
const LABELS: Readonly<Record<string, string>> = {
  after: 'Parent jobs',
  after_match: 'Match parents by',
  after_timeout: 'Wait for parents',
  after_window: 'Date window',
  approve_within: 'Require approval within',
  background: 'Background processes',
  'clock_change.missing': 'If daylight saving time skips the time',
  'clock_change.repeated': 'If daylight saving time repeats the time',
  concurrency: 'If the previous run is still active',
  displayname: 'Name',
  env: 'Environment variables',
  'executor_config.cwd': 'Working directory',
  'executor_config.env': 'Executor variables',
  'executor_config.mem_limit': 'Executor memory limit',
  'executor_config.no_retry_exit_codes': 'Exit codes that are not retried',
  'executor_config.errexit': 'Executor errexit',
  'executor_config.pipefail': 'Executor pipefail',
  'executor_config.processes': 'Executor process limit',
  'executor_config.success_exit_codes': 'Exit codes that are a success',
  'executor_config.su': 'Run as user',
  'executor_config.timeout': 'Executor timeout',
  key: 'Deduplication key',
  key_concurrency: 'Concurrency per key',
  key_rate: 'Rate per key',
  limits: 'Shared limits',
  metadata: 'Labels',
  nats_subjects: 'NATS subjects',
  nats_stream: 'JetStream stream',
  nats_encoding: 'Message encoding',
  'notify.after': 'Failures before notifying',
  'notify.on': 'Events to report',
  'notify.slower_than': 'Report runs slower than',
  'notify.to': 'Notify',
  on_closed: 'On a closed day',
  on_lost: 'If an attempt is lost',
  errexit: 'Stop at the first command that fails',
  pipefail: 'Fail if any command in a pipeline fails',
  processes: 'Process limit',
  processors: 'Output processors',
  tags: 'Node tags',
  targets: 'Number of nodes',
  timezone: 'Time zone',
};

export function labelOf(path: string): string {
  const words = path
    .replace('executor_config.', '')
    .replace(/[._]|(?<=[a-z])(?=[A-Z])/g, ' ')
    .toLowerCase()
    .replace(/^(tls|sasl)/, (acronym) => acronym.toUpperCase());
  return LABELS[path] ?? words.charAt(0).toUpperCase() + words.slice(1);
}

export const VALUE_LABELS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  background: { leave: 'leave running', end: 'terminate', wait: 'wait until they close the output' },
  'clock_change.missing': { skip: 'skip the run', next: 'run right after the change' },
  'clock_change.repeated': { twice: 'run twice', once: 'run once' },
  on_closed: { skip: 'skip the run', next: 'run on the next open day', previous: 'run on the previous open day' },
  concurrency: {
    allow: 'run both',
    forbid: 'skip the new run',
    queue: 'queue the new run',
    'queue-all': 'queue manual runs too',
    replace: 'replace it',
  },
};

export function defaultTextOf({ standard, standardText, kind }: JobField): string {
  if (standardText !== undefined) return withoutMarkdown(standardText);
  return standard === null || standard === '' ? 'none' : String(kind.write(standard));
}

export function withoutMarkdown(text: string): string {
  return text.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').replaceAll('`', '');
}
