/**
 * The defaults that depend on other fields of a job. They become explicit values when the job is saved, so the scheduler
 * and the nodes need not know them. These functions work on documents that are not validated yet.
 */
import { OLD_DEFAULTS } from './fields/defaults-field.ts';
import type { Job } from './job.ts';
import { changesOnlyVerdict } from './options/pipefail-effect.ts';
import { type ShellDefaults, shellDefaults } from './options/shell-defaults.ts';
import { lineForShell } from './options/shell-syntax.ts';
import { countBits } from './schedule/cron/bits.ts';
import { parseSchedule } from './schedule/schedule.ts';
import { toZonelessExpression } from './schedule/schedule-words.ts';
import { isJsonMap, type Json, type JsonMap } from './values/field-types.ts';

export const RUN_ONCE = { missing: 'next', repeated: 'once' } as const;

/** Fills in the fields that the document omits. The cluster setting `default-targets` replaces the default of one node. */
export function withDefaultValues(document: JsonMap, hasDefaultTargets: boolean): JsonMap {
  const targets = hasDefaultTargets || hasTagCount(document) ? {} : { targets: 1 };
  return withDstRule(withValues(document, { ...targets, ...shellDefaultsOf(document) }));
}

/** Removes the values that `withDefaultValues` would add, so that they are worked out again after an edit. */
export function withoutImplied(document: JsonMap): JsonMap {
  const { pipefail, errexit } = shellDefaultsOf(document);
  return withoutValues(withoutDstRule(document), {
    ...(!hasTagCount(document) && { targets: 1 }),
    // A command that tests a pipeline must keep its explicit choice.
    ...(pipefail && changesOnlyVerdict(shellLineOf(document)) && { pipefail }),
    ...(errexit && { errexit }),
  });
}

export function withDstRule(fields: JsonMap): JsonMap {
  return hasFixedHours(fields) ? withValues(fields, { clock_change: RUN_ONCE }) : fields;
}

export function withoutDstRule(fields: JsonMap): JsonMap {
  return hasFixedHours(fields) ? withoutValues(fields, { clock_change: RUN_ONCE }) : fields;
}

/** A count in a run's own tags replaces the job's single target, and tags without one get the single target. */
export function targetsOfRun(job: Job, tags: JsonMap): { readonly targets?: 1 | null } {
  if (job.defaults === OLD_DEFAULTS) return {};
  if (hasTagCount({ tags })) return job.targets === 1 ? { targets: null } : {};
  return job.targets === null && hasTagCount({ tags: job.tags }) ? { targets: 1 } : {};
}

export function hasTagCount({ tags }: JsonMap): boolean {
  return Object.values(mapOf(tags)).some((value) => String(value).includes(':'));
}

/** As in cron, a schedule for every hour keeps its pace: running once would leave a gap of an hour. */
export function hasFixedHours({ schedule: text, name, parent_job: parent }: JsonMap): boolean {
  if (typeof text !== 'string' || !isBlank(parent)) return false;
  const parsed = parseSchedule(toZonelessExpression(text), typeof name === 'string' ? name : '');
  if (parsed.type !== 'schedule' || parsed.schedule.type !== 'cron') return false;
  return parsed.schedule.lines.some(({ hours }) => countBits(hours) < 24);
}

/** Omits a field if the executor option of the same name is set, because that takes precedence. */
export function shellDefaultsOf(document: JsonMap): ShellDefaults {
  const options = mapOf(document['executor_config']);
  const { pipefail, errexit } = shellDefaults(shellLineOf(document), 'true');
  return {
    ...(pipefail && isBlank(options['pipefail']) && { pipefail }),
    ...(errexit && isBlank(options['errexit']) && { errexit }),
  };
}

/** Returns '' unless a shell runs the job. */
export function shellLineOf({ command, executor, executor_config: config }: JsonMap): string {
  if (!isBlank(command)) return lineForShell(command, 'true');
  return executor === 'shell' ? lineForShell(mapOf(config)['command'], mapOf(config)['shell']) : '';
}

/** The fields of a stored job on which its defaults depend, as a document. */
export function decidingFields({ name, schedule, parentJob, tags, executor, executorConfig }: Job): JsonMap {
  return { name, schedule, parent_job: parentJob, tags, executor, executor_config: executorConfig };
}

/** Adds each value that `own` omits, also inside maps. */
export function withValues(own: JsonMap, values: JsonMap): JsonMap {
  const filled = Object.entries(values).map(([name, value]) => {
    const given = own[name] ?? null;
    if (isBlank(given)) return [name, value];
    return [name, isJsonMap(given) && isJsonMap(value) ? withValues(given, value) : given];
  });
  return { ...own, ...Object.fromEntries(filled) };
}

export function isBlank(value: Json = null): boolean {
  return value === null || (typeof value === 'string' && value.trim() === '');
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
