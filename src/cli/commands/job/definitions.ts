/** Reads stored jobs as documents that can be edited and saved again, for `job update`, `copy` and `export`. */
import { withRawTexts } from '../../../api/raw-options.ts';
import { withoutImplied } from '../../../jobs/defaults.ts';
import { PUBLIC_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import { DOCUMENT_FIELDS } from '../../../jobs/job-fields.ts';
import { KEPT_VALUES, withPreviousMeaning } from '../../../jobs/kept-values.ts';
import { EXEC_JOB_NAME } from '../../../jobs/names.ts';
import { isJsonMap, type JsonMap } from '../../../jobs/values/field-types.ts';
import { fetchList } from '../common/pages.ts';
import { answerOf, type Document, itemsOf, type Session } from '../common/session.ts';

/** Without names, returns all jobs that match the query, except the built-in one. Throws if a named job does not exist. */
export async function readJobs(
  session: Session,
  names: readonly string[],
  query: Readonly<Record<string, string>> = {},
): Promise<readonly JsonMap[]> {
  const parse = (text: string): unknown => withRawTexts({ value: JSON.parse(text), text });
  const listed = names.length > 0 ? [] : itemsOf(await fetchList(session, { operation: 'list', query }, {}), parse);
  const jobs: Document[] = listed.filter(({ name }) => name !== EXEC_JOB_NAME);
  for (const name of new Set(names)) jobs.push(answerOf(await session.ask({ operation: 'get', name }), parse));
  return jobs as readonly JsonMap[];
}

/** The job without its state, and without the values that it would get anyway. */
export function definitionOf(stored: JsonMap): JsonMap {
  const fields = DOCUMENT_FIELDS.flatMap(({ json, kind, standard }) => {
    const value = stored[json] ?? '';
    // An empty `notify` still selects the owner.
    const isEmpty = value === '' || (isJsonMap(value) && Object.keys(value).length === 0 && json !== 'notify');
    // Servers write a kept value only where it overrides a default.
    const isDefault = standard !== null && value === kind.write(standard) && !(json in KEPT_VALUES);
    return isEmpty || isDefault ? [] : [[json, value] as const];
  });
  const document: JsonMap = Object.fromEntries(fields);
  // A job that awaits its migration has no implied values.
  if (document['defaults'] === undefined) return document;
  const { targets } = document;
  // The cluster setting `default-targets` would replace an implied value.
  return { ...withoutImplied(document), ...(targets !== undefined && { targets }) };
}

/** The definitions for a file or a copy, which must not depend on the stored jobs. */
export async function portableDefinitionsOf(session: Session, jobs: readonly JsonMap[]): Promise<readonly JsonMap[]> {
  const definitions = jobs.map(definitionOf);
  const hasTargets = definitions.some(({ defaults }) => defaults === undefined) && (await hasNumberOfTargets(session));
  return definitions.map(({ defaults, ...definition }) =>
    defaults === undefined ? withPreviousMeaning(definition, hasTargets) : definition,
  );
}

/** Whether `default-targets` limits the nodes of the jobs that await their migration. */
async function hasNumberOfTargets({ ask }: Session): Promise<boolean> {
  const { default_targets: targets, defaults } = answerOf(await ask({ operation: 'settings' }));
  // With the current defaults, the response also shows 1 if the setting is absent.
  return targets !== 'all' && (targets !== 1 || defaults !== PUBLIC_DEFAULTS);
}
