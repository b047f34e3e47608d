/**
 * The fields by which runs are selected. The API's parameters, the CLI's flags and the client's selector are derived
 * from these tables. They name kinds instead of parsers, so that the client and the CLI need not load any.
 */
import { mapAttributes } from './run-attributes.ts';

export type SelectorKind =
  /** The value is compared as it is given. */
  | ('text' | 'key' | 'run' | 'search')
  | ('since' | 'until' | 'due-since' | 'due-until')
  | ('names' | 'phases' | 'header' | 'labels');

export interface SelectorField {
  readonly kind: SelectorKind;
  /** The description of the parameter in the API reference. */
  readonly meaning: string;
  /** The flag's argument and description in `--help`. */
  readonly argument: string;
  readonly help: string;
}

export type SelectorFields = Readonly<Record<string, SelectorField>>;

function exact<Kind extends SelectorKind>(kind: Kind, noun: string, argument: string = kind) {
  return { kind, meaning: `an exact ${noun}`, argument, help: `filter by ${noun}` };
}

const ATTRIBUTES = mapAttributes(({ noun }) => ({
  kind: 'names' as const,
  meaning: `an exact ${noun}, or several, separated by commas`,
  argument: 'names',
  help: `filter by ${noun}; separate several with commas`,
}));

/** The most common fields come first, because the short help shows only a few. */
export const SELECTOR_FIELDS = {
  job: { ...exact('text', 'job or queue', 'name'), meaning: 'an exact job name; default: all jobs' },
  phase: {
    kind: 'phases',
    meaning: 'comma-separated phases, `active`, `finished`, or `owed` for open failures, including cancelled repairs',
    argument: 'phases',
    help: 'filter by phase; a comma-separated list of delayed, waiting, running, retrying, succeeded, failed, partially-failed, missed, cancelled, active, finished or owed (open failures)',
  },
  since: {
    kind: 'since',
    meaning: 'runs that finished, and active runs that were created, since this time',
    argument: 'time',
    help: 'start of the period: 1h, 18:00 (time zone of --job, or of the cluster) or RFC 3339',
  },
  ...ATTRIBUTES,
  concurrency_key: exact('key', 'concurrency key'),
  header: {
    kind: 'header',
    meaning: '`name=value`: a header of the run; the name is case-insensitive',
    argument: 'name=value',
    help: 'filter by header',
  },
  key: exact('key', 'deduplication key'),
  schedule_key: {
    kind: 'text',
    meaning: 'the exact key of the queue schedule that enqueued the run',
    argument: 'key',
    help: 'filter by the key of a queue schedule',
  },
  until: {
    kind: 'until',
    meaning: 'runs that finished, and active runs that were created, by this time',
    argument: 'time',
    help: 'end of the period in which runs finished or, if active, were created; a date includes that day',
  },
  due_since: {
    kind: 'due-since',
    meaning: 'runs that are or were due at or after this time',
    argument: 'time',
    help: 'runs due at or after this time: 2h (from now), tomorrow or RFC 3339',
  },
  due_until: {
    kind: 'due-until',
    meaning: 'runs that are or were due by this time',
    argument: 'time',
    help: 'runs due by this time',
  },
  metadata: {
    kind: 'labels',
    meaning: 'job labels to match',
    argument: 'name=value',
    help: 'filter by job label (repeatable)',
  },
  run: { kind: 'run', meaning: 'one run', argument: 'id', help: 'only this run' },
  batch: { ...exact('text', 'batch', 'id'), meaning: 'the ID of the batch that created the run' },
  node: {
    ...exact('text', 'the node or worker of any attempt', 'name'),
    meaning: 'the name of the node or worker of any attempt',
  },
  group: {
    kind: 'text',
    meaning: 'the ID of an error group',
    argument: 'id',
    help: 'filter by error group, as shown by carillon run count --by group',
  },
  text: {
    kind: 'search',
    meaning:
      'text in a key, header, payload, error, result or output; letter case and spaces around JSON punctuation are ignored',
    argument: 'text',
    help: 'filter by text in a key, header, payload, error, result or output',
  },
} as const satisfies SelectorFields;

/** The fields for the failed and retrying runs of one queue. */
export const FAILURE_FIELDS = {
  group: { ...SELECTOR_FIELDS.group, help: 'only this error group, as shown by carillon queue failures' },
  since: {
    ...SELECTOR_FIELDS.since,
    meaning: 'runs that failed since this time',
    help: 'only runs that failed after this time: 1h, 18:00 (time zone of the job) or RFC 3339',
  },
  until: {
    ...SELECTOR_FIELDS.until,
    meaning: 'runs that failed by this time',
    help: 'only runs that failed by this time',
  },
  ...ATTRIBUTES,
  key: exact('key', 'deduplication key or concurrency key'),
  run: SELECTOR_FIELDS.run,
} as const satisfies SelectorFields;

/** The fields by which run counts can be grouped, apart from `label:NAME` and `header:NAME`. */
export const COUNT_FIELDS = [
  ...(['job', ...(Object.keys(ATTRIBUTES) as (keyof typeof ATTRIBUTES)[]), 'phase', 'hour', 'day'] as const),
  ...(['key', 'concurrency_key', 'schedule_key', 'batch', 'node', 'group'] as const),
];

export function flagOfField(field: string): string {
  return `--${field === 'metadata' ? 'label' : field.replaceAll('_', '-')}`;
}
