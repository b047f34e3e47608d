/** Derives the editor's options from the tables of job fields and executor options, so that it offers all of them. */
import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { text } from '../../src/jobs/options/option.ts';
import { DEFAULT_RETRY, retryPolicy } from '../../src/jobs/runs/retry.ts';
import { type Document, isDocument, isEmpty, isSame, valueAt } from '../format/job-document.ts';
import { executorOf, optionPath } from './definition.ts';
import { defaultTextOf, type JobField, labelOf, withoutMarkdown } from './labels.ts';

export type Question = 'name' | 'what' | 'when' | 'failure' | 'other';

export interface Option {
  readonly path: string;
  readonly label: string;
  readonly question: Question;
  /** As in the reference. It selects the control. */
  readonly type: string;
  readonly description: string;
  /** A common option shows this instead of its description. */
  readonly hint?: string | undefined;
  readonly placeholder: string;
  /** The values of an enum, or of a list of keywords. */
  readonly values: readonly string[];
  readonly defaultValue?: unknown;
  /** Shown even if it is not set. */
  readonly isCommon: boolean;
  readonly takesSecrets: boolean;
  readonly lines?: number | undefined;
  /** The key in `executor_config`, where booleans, lists and objects are stored as text. */
  readonly executorKey?: string;
}

/** The questions have controls of their own for these fields. */
export const FIXED_FIELDS: readonly string[] = [
  ...['name', 'displayname', 'command', 'executor', 'executor_config'],
  ...['schedule', 'timezone', 'parent_job', 'after_any'],
];

/** The option `after` edits all of these. */
export const PARENT_FIELDS: readonly string[] = ['after', 'after_any', 'parent_job'];

/** Fields that no question matches go under `other`. */
const QUESTIONS: readonly (readonly [Question, RegExp])[] = [
  ['name', /^(description|owner|metadata)$/],
  ['what', /^(env|pipefail|errexit|background|processes|memory|inputs|tags|targets)$/],
  ['when', /^(after|approve_|calendars|on_closed|blackout|clock_change|jitter|starts_at|expires_at|max_runs)/],
  ['when', /^(catch_up|disabled|concurrency|start_within|webhook_|nats_|gather)/],
  ['failure', /^(timeout|grace|retries|retry|on_lost|pause_after|notify|owner_email|must_)/],
];

const COMMON_FIELDS = ['timeout', 'retries', 'notify.to'];
/** These have a `form`, but most jobs leave them alone. */
const RARE_OPTIONS = ['expectCode', 'redirectToGet', 'timeout'];
const SHELL_FIELDS = ['env', 'pipefail', 'errexit', 'processes', 'background', 'streams'];

/** Replaces descriptions that cover a whole object, or explain a syntax which the control hides. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  after: 'if the job also has a schedule, each scheduled run waits for that day’s parent runs',
  'clock_change.missing': 'applies to a local time that does not exist when the clocks go forward',
  'clock_change.repeated': 'applies to a local time that occurs twice when the clocks go back',
  concurrency: 'what to do with a run that would overlap another',
  env: 'passed to the command. Use them for secrets, which do not belong in a command line',
  expires_at: 'scheduled times after this are skipped',
  limits: 'how many units of each concurrency limit a run holds',
  'notify.after': 'how many runs must fail in a row before people are notified',
  'notify.on': 'the event types that the job’s own recipients get, instead of problems and recoveries',
  'notify.slower_than': 'a run that takes longer is reported as slow',
  'retry.delay': 'the wait before the first retry',
  'retry.factor': 'exponential backoff: each wait is this many times as long as the last',
  'retry.jitter': 'spreads retries: each wait is shortened by a random fraction up to this one',
  'retry.max_delay': 'the longest wait between attempts',
  'retry.node': 'the node that runs a retry',
  'retry.on': 'the outcomes that are retried',
  starts_at: 'scheduled times before this are skipped',
  targets: 'how many of the matching nodes run the job: a number, or all',
};

const PART_DEFAULTS: Document = {
  retry: retryPolicy.write({ ...DEFAULT_RETRY, jitter: 0 }),
  clock_change: { missing: 'skip', repeated: 'twice' },
  notify: { after: 1 },
};

const FIELD_OPTIONS = DOCUMENT_FIELDS.filter(({ json, isHidden }) => !isHidden && !FIXED_FIELDS.includes(json)).flatMap(
  fieldOptions,
);

/** Returns the options that apply to the job's executor, and all that the job sets. */
export function optionsOf(document: Document): readonly Option[] {
  const isShell = executorOf(document) === 'shell';
  const fields = FIELD_OPTIONS.filter(({ path }) => isShell || !SHELL_FIELDS.includes(path) || path in document);
  return [...executorOptions(document), ...fields];
}

export function isSet({ path }: Option, document: Document): boolean {
  const value = valueAt(document, path);
  if (path === 'after' && document['parent_job']) return true;
  // The server fills in the parts of a retry policy.
  if (path.startsWith('retry.') && isSame(value, valueAt(PART_DEFAULTS, path))) return false;
  return !isEmpty(value);
}

function fieldOptions(field: JobField): readonly Option[] {
  const { json, kind, standard, meaning } = field;
  const option = (
    path: string,
    { type, shape: { schema } }: Pick<typeof kind, 'type' | 'shape'>,
  ): Omit<Option, 'placeholder'> => ({
    path,
    label: labelOf(path),
    question: QUESTIONS.find(([, pattern]) => pattern.test(json))?.[0] ?? 'other',
    type,
    description: DESCRIPTIONS[path] ?? withoutMarkdown(meaning),
    values: schema.items?.enum ?? enumValuesOf(type),
    isCommon: COMMON_FIELDS.includes(path),
    takesSecrets: path === 'env' || path === 'webhook_secret',
    lines: path === 'description' ? 3 : undefined,
  });
  if (kind.parts === undefined) {
    const defaultValue = standard === null ? undefined : kind.write(standard);
    return [{ ...option(json, kind), defaultValue, placeholder: defaultTextOf(field) }];
  }
  return Object.entries(kind.parts).map(([name, part]) => {
    const defaultValue = valueAt(PART_DEFAULTS, `${json}.${name}`);
    return { ...option(`${json}.${name}`, part), defaultValue, placeholder: String(defaultValue ?? '') };
  });
}

function executorOptions(document: Document): readonly Option[] {
  const table = kindOf(executorOf(document))?.options ?? {};
  const config = isDocument(document['executor_config']) ? document['executor_config'] : {};
  const unknown = Object.keys(config)
    .filter((key) => !Object.hasOwn(table, key))
    .map((key) => [key, text({ meaning: `the executor option ${key}` })] as const);
  const isBodyless = /^(GET|HEAD)$/i.test(String(config['method']));
  // The `command` shorthand always uses a shell.
  const isShorthand = optionPath(document, 'command') === 'command';
  const known = Object.entries(table).filter(([key]) => !(key === 'shell' && isShorthand) || key in config);
  return [...known, ...unknown].map(([key, { form, type, meaning, standard = '', isCommandLine }]) => ({
    path: optionPath(document, key),
    executorKey: key,
    label: form?.label ?? labelOf(`executor_config.${key}`),
    question: /exit_codes$/.test(key) ? 'failure' : 'what',
    type: key === 'headers' ? 'headers' : type,
    description: withoutMarkdown(meaning),
    hint: form?.hint,
    placeholder: form?.placeholder ?? withoutMarkdown(standard),
    values: form?.known ?? enumValuesOf(type),
    defaultValue: /^`([^`]+)`/.exec(standard)?.[1],
    isCommon: form !== undefined && !RARE_OPTIONS.includes(key) && !(key === 'body' && isBodyless),
    takesSecrets: isCommandLine !== true && /^(url|headers|env|body|message(\.body)?)$|password/i.test(key),
    lines: form?.lines,
  }));
}

function enumValuesOf(type: string): readonly string[] {
  return /^`[\w-]+`(, `[\w-]+`)+$/.test(type) ? type.replaceAll('`', '').split(', ') : [];
}
