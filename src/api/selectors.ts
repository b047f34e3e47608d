/**
 * A selector is an optional field, flag or argument that narrows what a write affects. Elsewhere an empty value counts as
 * absent, so an unset shell variable would select everything. The server, the CLI and the client all refuse it: a command
 * may select with a read, which the server does not check.
 */
import { CodedError } from '../base/errors.ts';
import { FAILURE_FIELDS, flagOfField, SELECTOR_FIELDS } from '../jobs/runs/selector-fields.ts';
import type { OperationName } from './operation-table.ts';

const FAILURES = Object.keys(FAILURE_FIELDS);
const RUNS = [...Object.keys(SELECTOR_FIELDS), 'preview'];
const RUN_FLAGS = Object.keys(SELECTOR_FIELDS).map(flagOfField);

/** By operation, or by command line. A command's arguments are in angle brackets. */
export const SELECTORS: { readonly [Name in Write]?: readonly string[] } = {
  'run-again': ['state', 'since', 'until', 'job', 'q', 'group', 'node', 'key', 'metadata', 'limit', 'as_scheduled'],
  'carillon run retry': ['<run>', ...RUN_FLAGS, '--limit'],
  'carillon run cancel': ['<run>', ...RUN_FLAGS],
  'carillon run discard': RUN_FLAGS,
  'carillon run delete': ['<run>', ...RUN_FLAGS],
  'carillon restore': ['--job'],
  'queue-retry': [...FAILURES, 'as_scheduled'],
  'carillon queue retry': FAILURES.map(flagOfField),
  'queue-discard': FAILURES,
  'carillon queue discard': FAILURES.map(flagOfField),
  'queue-run-now': ['only', 'group', 'key'],
  'carillon run now': ['<run>', ...RUN_FLAGS],
  'queue-purge': ['only', 'type', 'preview'],
  'carillon queue purge': ['--type'],
  'queue-unschedule': ['type', 'untyped'],
  'carillon queue unschedule': ['--type'],
  'workflow-retry-many': ['preview', 'state'],
  'runs-cancel': RUNS,
  'runs-retry': [...RUNS, 'as_scheduled'],
  'run-retry': ['as_scheduled', 'from_start'],
  'runs-now': RUNS,
  'runs-discard': RUNS,
  'runs-delete': RUNS,
  'run-delete': ['preview'],
  run: ['missing'],
  // A run's type selects the workers that may take it.
  'carillon job run': ['--type'],
  'carillon queue enqueue': ['--type'],
  'carillon queue schedule': ['--type'],
  pause: ['hold', 'type'],
  resume: ['type'],
  'carillon queue pause': ['--type'],
  'carillon queue resume': ['--type'],
  take: ['kind', 'maintenance'],
  'carillon job acknowledge': ['--until'],
  'carillon queue acknowledge': ['--until'],
  'ranges-run': ['range'],
  'queue-schedule-backfill': ['key', 'type', 'from', 'to', 'also', 'as_scheduled', 'cursor'],
  'ranges-dismiss': ['range'],
  'carillon job ranges': ['--run', '--dismiss'],
  'workflow-retry': ['from', 'only', 'as_scheduled'],
  'carillon workflow retry': ['<id>', '--from', '--only', '--job', '--date', '--state'],
  'backfill-start': ['to', 'missing'],
  'backfill-check': ['to', 'missing'],
  'carillon job backfill': ['<name>', '--key', '--label', '--from', '--to'],
  'receiver-set': ['on', 'labels'],
  'receiver-update': ['on', 'labels'],
  'carillon notification add': ['--on', '--label'],
  'carillon notification update': ['--on', '--label'],
  'message-test': ['job', 'receiver'],
  'carillon notification test': ['<receiver>', '--job'],
  'token-create': ['jobs', 'labels', 'nodes', 'su', 'secrets', 'limits', 'subjects', 'max_waiting'],
  'carillon token create': [
    '--jobs',
    '--label',
    '--nodes',
    '--su',
    '--secrets',
    '--limits',
    '--subjects',
    '--max-waiting',
  ],
  'server-replace': ['with'],
  'carillon cluster replace': ['--with'],
  transfer: ['to'],
  'carillon cluster transfer': ['<server>'],
  'carillon job update': ['<name>', '--with-label'],
  'carillon job pause': ['<name>', '--label'],
  'carillon job resume': ['<name>', '--label'],
};

type Write = OperationName | `carillon ${string}`;

/** Throws `invalid` if one of the write's selectors is in `given`, but empty. Null and undefined count as absent. */
export function rejectEmptySelectors(write: Write, given: Readonly<Record<string, unknown>>): void {
  // `metadata[]=db` is a label without a name.
  const field = SELECTORS[write]?.find((name) => isEmpty(name, given[name]) || `${name}[]` in given);
  if (field === undefined) return;
  throw new CodedError('invalid', `${field} is empty, so nothing was done: give it a value, or omit it`, {
    faults: [{ field, value: '', allowed: 'a value that is not empty', message: 'is empty' }],
  });
}

/** For these, an empty list means "none". */
const MAY_LIST_NONE = ['limits', 'subjects'];

function isEmpty(name: string, value: unknown): boolean {
  if (Array.isArray(value))
    return value.length === 0 ? !MAY_LIST_NONE.includes(name) : value.some((item) => isEmpty(name, item ?? ''));
  return value === '' || (typeof value === 'object' && JSON.stringify(value) === '{}');
}
