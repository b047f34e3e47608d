/** Foresees the refusals that depend neither on a server's state nor on its clock. Python and Go apply the same rules. */
import { OPERATIONS } from '../api/operation-table.ts';
import type { ValidationError } from '../base/errors.ts';
import { equivalentOf } from '../base/text/foreign-names.ts';
import type { Json } from '../jobs/job.ts';
import { checkDelays, retryParts } from '../jobs/runs/retry.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import { validationErrorText } from './client.ts';
import { LIMITS } from './fake-limits.ts';
import { INHERITED_OPTIONS } from './inherited-options.ts';

export type RequestKind = 'run' | 'job' | 'queue' | 'schedule' | 'follow-up';

interface Rule {
  readonly allowed?: string;
  /** The problem if the field is absent. */
  readonly missing?: string;
  readonly excludes?: string;
  /** The largest size of a string, or of another value's JSON. */
  readonly bytes?: number;
  /** The lowest and highest number, or duration. */
  readonly range?: readonly number[];
  readonly ms?: readonly number[];
  /** Matches the whole text. `pattern` ignores case and surrounding spaces. */
  readonly exact?: string;
  readonly pattern?: string;
  /** Must not match the whole text. */
  readonly refuses?: string;
  /** For a map of strings: the largest number of entries, and the pattern of their names. */
  readonly entries?: number;
  readonly names?: string;
}

const { payload, inputs, type } = LIMITS.run;
const OPTION_LIMITS = Object.fromEntries(INHERITED_OPTIONS.map((name) => [name, LIMITS.run[name]]));
const RUN = { ...Object.fromEntries(Object.keys(OPERATIONS.run.fields).map((name) => [name, {}])), ...LIMITS.run };
const FOLLOW_UP = {
  job: {},
  payload,
  inputs,
  type,
  ...OPTION_LIMITS,
  only_if: { allowed: 'succeeded', exact: 'succeeded' },
};

/** Returns why a server would refuse the fields, if that can be foreseen. */
export function refusalOf(kind: RequestKind, fields: Readonly<Record<string, unknown>>): string | undefined {
  const owner = kind === 'queue' ? 'job' : kind === 'follow-up' ? 'run' : kind;
  const rules: Readonly<Record<string, Rule>> = kind === 'follow-up' ? FOLLOW_UP : kind === 'run' ? RUN : LIMITS[owner];
  const unknown = Object.keys(fields).find((name) => !Object.hasOwn(rules, name.toLowerCase()));
  if (unknown !== undefined) {
    const ours = kind === 'follow-up' ? undefined : equivalentOf(owner, unknown);
    return `${unknown}: is not a field of a ${kind}${ours === undefined ? '' : `; use ${ours}`}`;
  }
  for (const [name, rule] of Object.entries(rules)) {
    const value = fields[name] ?? '';
    if (value !== '' && rule.excludes !== undefined && fields[rule.excludes])
      return `${name}: cannot be used together with ${rule.excludes}`;
    if (Array.isArray(value) && name !== 'payload' && Object.hasOwn(LIMITS.run, name))
      return `${name}: is a list; allowed: ${rule.allowed}`;
    const problem = value === '' ? rule.missing : problemOf(rule, value);
    if (problem !== undefined) return `${name}: ${problem}; allowed: ${rule.allowed}`;
  }
  return retryRefusal(owner === 'job', fields['retry'] as Json | undefined);
}

/** Uses the server's own reader. In the fields of a queue, null resets a part. */
function retryRefusal(isJob: boolean, retry: Json | undefined): string | undefined {
  if (retry === undefined || retry === null || (isJob && typeof retry !== 'object')) return undefined;
  const faults: ValidationError[] = [];
  const parts = retryParts.read(retry, 'retry', faults);
  const [fault] = [...faults, ...checkDelays('retry', parts ?? {})];
  return fault && validationErrorText(fault);
}

function problemOf(rule: Rule, value: NonNullable<unknown>): string | undefined {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  const bytes = Buffer.byteLength(text);
  if (bytes > (rule.bytes ?? bytes)) return `has ${bytes} bytes`;
  if (typeof value !== 'object') return fits(rule, text) ? undefined : `'${text.slice(0, 200)}' is not allowed`;
  if (rule.entries === undefined) return undefined;
  const entries = Object.entries(value);
  const wrong = entries.find(([name, entry]) => typeof entry !== 'string' || !matches(rule.names, name.toLowerCase()));
  if (wrong !== undefined) return `the entry '${wrong[0]}' is not allowed`;
  return entries.length > rule.entries ? `has ${entries.length} entries` : undefined;
}

function fits({ range, ms, exact, pattern, refuses }: Rule, text: string): boolean {
  if (refuses !== undefined && matches(refuses, text)) return false;
  if (isOutside(Number(text), range) || isOutside(parseDuration(text) ?? Number.NaN, ms)) return false;
  return matches(exact, text) && matches(pattern, text.trim().toLowerCase());
}

function isOutside(value: number, [low = value, high = value]: readonly number[] = []): boolean {
  return value < low || value > high;
}

function matches(pattern: string | undefined, text: string): boolean {
  return pattern === undefined || new RegExp(`^(?:${pattern})$`).test(text);
}
