/** Finds the durations of a job document in which `M` may have been meant as months. */
import type { ExecutorKind } from './executor-kinds/executor-kind.ts';
import { kindOf } from './executor-kinds/executor-kinds.ts';
import { JOB_FIELDS } from './job-fields.ts';
import { monthWarnings } from './schedule/time/month-warnings.ts';
import { type FieldType, isJsonMap, type Json, type JsonMap } from './values/field-types.ts';

/** A job field or an executor option. */
type Typed = Pick<FieldType<unknown>, 'type' | 'parts'>;

const FIELDS = Object.fromEntries(Object.values(JOB_FIELDS).map(({ json, kind }): [string, Typed] => [json, kind]));

/** `document` is as it was written: a parsed job no longer shows its units. */
export function documentMonthWarnings(
  document: JsonMap,
  programs?: ReadonlyMap<string, ExecutorKind>,
): readonly string[] {
  const executor = String(document['executor'] || 'shell');
  const { options = {} } = programs?.get(executor) ?? kindOf(executor) ?? {};
  return [
    ...monthWarnings('schedule', document['schedule']),
    ...warningsIn(document, FIELDS, ''),
    ...warningsIn(document['executor_config'], options, 'executor_config.'),
  ];
}

function warningsIn(given: Json | undefined, table: Readonly<Record<string, Typed>>, path: string): readonly string[] {
  if (!isJsonMap(given)) return [];
  return Object.entries(given).flatMap(([name, value]) => {
    const { type = '', parts } = table[name] ?? {};
    if (parts !== undefined) return warningsIn(value, parts, `${path}${name}.`);
    return type === 'rate' || type.startsWith('duration') ? monthWarnings(path + name, value) : [];
  });
}
