/**
 * The 2027 defaults. This table generates the reference, and turns the defaults into explicit values when a job is
 * saved, so the scheduler and the nodes treat such a job like any other. It works on documents that are not validated yet.
 */
import { LATEST_DEFAULTS, RELEASED_DEFAULTS } from './fields/defaults-field.ts';
import type { Job } from './job.ts';
import { endsWithEarlyReader, suitsPipefail } from './options/pipefail-default.ts';
import { lineForShell } from './options/shell-syntax.ts';
import { countBits } from './schedule/cron/bits.ts';
import { parseSchedule } from './schedule/schedule.ts';
import { toZonelessExpression } from './schedule/schedule-words.ts';
import { isJsonMap, type Json, type JsonMap } from './values/field-types.ts';

export { LATEST_DEFAULTS, RELEASED_DEFAULTS };

export interface DefaultsRow {
  /** The field, option or setting that overrides the default. */
  readonly option: string;
  /** The behaviour with the 2026 defaults. */
  readonly released: string;
  readonly latest: string;
  /** Absent if the row is not about jobs. */
  readonly appliesTo?: (document: JsonMap) => boolean;
  /** What the job gets unless it has its own values. Without any, the behaviour depends on the field `defaults`. */
  readonly values?: JsonMap;
  /** Replaces `values` below feature level 14; null if the default cannot be set there. */
  readonly fallback?: (document: JsonMap) => JsonMap | null;
}

const TABLE = {
  targets: {
    option: 'targets',
    released: 'a job runs on every matching node',
    latest: 'a job runs on one node, unless a tag has a count',
    appliesTo: ({ tags }) => !Object.values(mapOf(tags)).some((value) => String(value).includes(':')),
    values: { targets: 1 },
  },
  clockChange: {
    option: 'clock_change',
    released: 'daylight saving time skips or repeats a local time',
    latest: 'a local time runs exactly once',
    appliesTo: hasFixedHours,
    values: { clock_change: { missing: 'next', repeated: 'once' } },
  },
  expectCode: {
    option: 'expectCode',
    released: 'an HTTP job succeeds with any status',
    latest: 'an HTTP job succeeds only with a 2xx status',
    appliesTo: ({ executor }) => executor === 'http',
    values: { executor_config: { expectCode: '2xx' } },
    fallback: () => ({ executor_config: { expectCode: '200,201,202,203,204,205,206,207,208,226' } }),
  },
  redirectToGet: {
    option: 'redirectToGet',
    released: 'a 301 or 302 redirect turns a POST into a GET',
    latest: 'a redirect that would turn a POST into a GET fails the run',
    appliesTo: ({ executor, executor_config: config }) =>
      executor === 'http' && !/^\s*(?:GET|HEAD)\s*$/i.test(String(mapOf(config)['method'])),
    values: { executor_config: { redirectToGet: 'false' } },
    fallback: () => null,
  },
  pipefail: {
    option: 'pipefail',
    released: 'only the last command of a pipeline can fail a shell job',
    latest: 'a failure inside a pipeline fails a shell job',
    appliesTo: (document) =>
      isBlank(mapOf(document['executor_config'])['pipefail']) && suitsPipefail(shellCommandOf(document)),
    values: { pipefail: true },
    fallback: (document) => (endsWithEarlyReader(shellCommandOf(document)) ? null : { pipefail: true }),
  },
  inherit: {
    option: 'inherit',
    released: "queue schedules ignore their queue's calendars and other schedule settings",
    latest: 'queue schedules inherit from their queue',
    appliesTo: ({ executor, on_pause: onPause }) => executor === 'worker' || onPause === 'hold',
    fallback: () => null,
  },
  notify: {
    option: 'notify',
    released: 'the owner gets an email after every run',
    latest: 'the owner gets emails about problems and recoveries',
    appliesTo: ({ owner_email: owner, notify }) => !isBlank(owner) && isBlank(notify),
    fallback: () => null,
  },
  literalPayloads: {
    option: '--literal-payloads',
    released: 'text in a payload can refer to a secret',
    latest: 'payloads are literal; this applies to the servers, not to a job',
  },
} satisfies Readonly<Record<string, DefaultsRow>>;

export const DEFAULTS: Readonly<Record<keyof typeof TABLE, DefaultsRow>> = TABLE;

export interface DefaultsContext {
  /** Whether the cluster has feature level 14, and so stores the field `defaults`. */
  readonly isSupported: boolean;
  /** Whether the cluster setting `default-targets` was set, which takes precedence. */
  readonly hasDefaultTargets: boolean;
}

export interface ResolvedDefaults {
  readonly document: JsonMap;
  /** Describes each default that the cluster cannot provide. */
  readonly unset: readonly string[];
}

/** Adds the values that the document's `defaults` imply. */
export function resolveDefaults(given: JsonMap, { isSupported, hasDefaultTargets }: DefaultsContext): ResolvedDefaults {
  const unset: string[] = [];
  let document = given;
  for (const row of rowsOf(given)) {
    if (row === DEFAULTS.targets && hasDefaultTargets) continue;
    const values = isSupported || row.fallback === undefined ? row.values : row.fallback(given);
    if (values) document = withValues(document, values);
    else if (values === null && (row.values === undefined || !hasValues(given, row.values))) unset.push(row.latest);
  }
  return { document, unset };
}

/** Removes the values that the document's `defaults` imply, so that they are resolved again after an edit. */
export function withoutImplied(document: JsonMap): JsonMap {
  return rowsOf(document).reduce((rest, { values = {} }) => withoutValues(rest, values), document);
}

/** Whether a job must be written with `pipefail: false`, which is otherwise omitted, to stay as it is. */
export function hasPipefailOff({ defaults, pipefail, executor, executorConfig }: Job): boolean {
  if (defaults < LATEST_DEFAULTS || pipefail) return false;
  return TABLE.pipefail.appliesTo({ executor, executor_config: executorConfig });
}

/** The shell options that go with a run's own command. */
export function optionsForCommand(job: Job, command: string): Readonly<Record<string, string>> {
  if (job.defaults !== LATEST_DEFAULTS || hasPipefailOff(job)) return {};
  const own = { executor: job.executor, executor_config: job.executorConfig };
  if (TABLE.pipefail.appliesTo({ ...own, command })) return { pipefail: 'true', allow_sigpipe: 'true' };
  return TABLE.pipefail.appliesTo(own) ? { pipefail: 'false' } : {};
}

/** For a job that was read, edited and sent back whole: the implied values that no longer suit it. */
export function leftoverWarnings(before: JsonMap, after: JsonMap): readonly string[] {
  return [TABLE.clockChange, TABLE.pipefail]
    .filter(({ appliesTo }) => appliesTo(before) && !appliesTo(after))
    .filter(({ option, values }) => option in after && !(option in withoutValues(after, values)))
    .map(
      ({ option }) =>
        `${option} was a default for the previous version, but not for this one: remove it unless you want it`,
    );
}

/** Whether a count in a run's own tags replaces the job's implied `targets`. */
export function yieldsToCount({ defaults, targets }: Job, tags: JsonMap): boolean {
  return defaults === LATEST_DEFAULTS && targets === 1 && !TABLE.targets.appliesTo({ tags });
}

/** Adds the DST rule to the fields of a queue schedule. */
export function withDstRule(fields: JsonMap): JsonMap {
  return hasFixedHours(fields) ? withValues(fields, TABLE.clockChange.values) : fields;
}

function rowsOf(document: JsonMap): readonly DefaultsRow[] {
  if (Number(document['defaults']) !== LATEST_DEFAULTS) return [];
  return Object.values(DEFAULTS).filter(({ appliesTo }) => appliesTo?.(document));
}

/** As in cron, a schedule for every hour keeps its pace: running once would leave a gap of an hour. */
function hasFixedHours({ schedule: text, name, parent_job: parent }: JsonMap): boolean {
  if (typeof text !== 'string' || !isBlank(parent)) return false;
  const parsed = parseSchedule(toZonelessExpression(text), typeof name === 'string' ? name : '');
  if (parsed.type !== 'schedule' || parsed.schedule.type !== 'cron') return false;
  return parsed.schedule.lines.some(({ hours }) => countBits(hours) < 24);
}

/** Returns '' unless a shell runs the job. */
function shellCommandOf({ command, executor, executor_config: config }: JsonMap): string {
  if (!isBlank(command)) return lineForShell(command, 'true');
  return executor === 'shell' ? lineForShell(mapOf(config)['command'], mapOf(config)['shell']) : '';
}

function withValues(own: JsonMap, values: JsonMap): JsonMap {
  const filled = Object.entries(values).map(([name, value]) => {
    const given = own[name] ?? null;
    if (isBlank(given)) return [name, value];
    return [name, isJsonMap(given) && isJsonMap(value) ? withValues(given, value) : given];
  });
  return { ...own, ...Object.fromEntries(filled) };
}

function hasValues(own: JsonMap, values: JsonMap): boolean {
  return Object.entries(values).every(([name, value]) =>
    isJsonMap(value) ? hasValues(mapOf(own[name]), value) : !isBlank(own[name]),
  );
}

function withoutValues(own: JsonMap, values: JsonMap): JsonMap {
  const kept = Object.entries(own).flatMap(([name, given]) => {
    const value = Object.hasOwn(values, name) ? values[name] : undefined;
    if (value === undefined || !isJsonMap(value) || !isJsonMap(given)) return given === value ? [] : [[name, given]];
    const rest = withoutValues(given, value);
    return Object.keys(rest).length === 0 ? [] : [[name, rest]];
  });
  return Object.fromEntries(kept);
}

function mapOf(value: Json = null): JsonMap {
  return isJsonMap(value) ? value : {};
}

function isBlank(value: Json = null): boolean {
  return value === null || (typeof value === 'string' && value.trim() === '');
}
