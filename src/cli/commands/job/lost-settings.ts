/** Detects settings that `job put` has dropped: it replaces the whole job, which users often do not expect. */
import { DOCUMENT_FIELDS } from '../../../jobs/job-fields.ts';
import { DEFAULT_RETRY, retryPolicy } from '../../../jobs/runs/retry.ts';
import type { Document } from '../common/session.ts';

export interface Replacement {
  readonly before: Document;
  /** The submitted document. A setting that it contains is never reported as lost. */
  readonly wanted: Document;
  readonly after: Document;
}

/** Returns descriptions such as `retries 3` and `tags role=db`. */
export function lostSettings({ before, wanted, after }: Replacement): readonly string[] {
  return DOCUMENT_FIELDS.flatMap(({ json, kind, standard }) => {
    const normal = standard === null ? null : kind.write(standard);
    const isSet = (value: unknown) => !isBlank(value) && value !== normal;
    if (REPLACED.has(json) || wanted[json] !== undefined || !isSet(before[json]) || isSet(after[json])) return [];
    return [`${json} ${shown(json, before[json])}`];
  });
}

/** Changing these is the usual purpose of the command. */
const REPLACED: ReadonlySet<string> = new Set(['command', 'executor', 'executor_config', 'schedule']);

/** Show only the names in this field: the values may be secrets. */
const SECRET = 'env';

/** Servers return every `retry` option; show only those that differ from the default. */
const DEFAULT_RETRY_FIELDS = retryPolicy.write(DEFAULT_RETRY) as Readonly<Record<string, unknown>>;

function shown(field: string, value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if (Array.isArray(value)) return value.join(' and ');
  const texts = Object.entries(value)
    .filter(([name, own]) => field !== 'retry' || textOf(own) !== textOf(DEFAULT_RETRY_FIELDS[name]))
    .map(([name, own]) => (field === SECRET ? name : `${name}=${textOf(own)}`));
  return texts.join(' ');
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function isBlank(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
