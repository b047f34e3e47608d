/** Reads stored jobs as documents that can be edited and saved again, for `job update`, `copy` and `export`. */
import { withRawTexts } from '../../../api/raw-options.ts';
import { CodedError } from '../../../base/errors.ts';
import { LATEST_DEFAULTS, RELEASED_DEFAULTS, resolveDefaults, withoutImplied } from '../../../jobs/defaults.ts';
import { DOCUMENT_FIELDS } from '../../../jobs/job-fields.ts';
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

export interface ServerDefaults {
  /** Whether the server knows the job field `defaults`. */
  readonly knowsDefaults: boolean;
  readonly hasDefaultTargets: boolean;
}

export async function readServerDefaults({ ask }: Session): Promise<ServerDefaults> {
  const settings: Document = answerOf(await ask({ operation: 'settings' }));
  return { knowsDefaults: 'defaults' in settings, hasDefaultTargets: (settings['default_targets'] ?? 'all') !== 'all' };
}

/** The job without its state, and without the values that it would get anyway. It always has `defaults`. */
export function definitionOf(stored: JsonMap, edited: JsonMap = {}): JsonMap {
  // A return to the released defaults keeps all values, since some may have been the user's own.
  const job =
    Number(edited['defaults']) === RELEASED_DEFAULTS ? ({ ...stored, defaults: RELEASED_DEFAULTS } as JsonMap) : stored;
  const fields = DOCUMENT_FIELDS.flatMap(({ json, kind, standard }) => {
    const value = job[json] ?? '';
    // An empty `notify` still selects the owner.
    const isEmpty = value === '' || (isJsonMap(value) && Object.keys(value).length === 0 && json !== 'notify');
    // Servers write `pipefail: false` only where it overrides the job's defaults.
    const isDefault = standard !== null && value === kind.write(standard) && json !== 'pipefail';
    return isEmpty || isDefault ? [] : [[json, value] as const];
  });
  const { targets = null, defaults = RELEASED_DEFAULTS } = job;
  // The cluster setting `default-targets` would replace an implied value.
  const placement = targets === null ? {} : { targets };
  return { ...withoutImplied(Object.fromEntries(fields)), ...placement, defaults };
}

/** Resolves `defaults` for a server that would ignore the field. */
export function forServer(
  document: JsonMap,
  { knowsDefaults, hasDefaultTargets }: ServerDefaults,
): { readonly document: JsonMap; readonly warnings: readonly string[] } {
  if (knowsDefaults) return { document, warnings: [] };
  const { defaults = RELEASED_DEFAULTS, ...fields } = document;
  if (Number(defaults) === RELEASED_DEFAULTS) return { document: fields, warnings: [] };
  if (Number(defaults) !== LATEST_DEFAULTS)
    throw new CodedError('invalid', `--defaults ${defaults}: allowed: ${RELEASED_DEFAULTS}, ${LATEST_DEFAULTS}`);
  const { document: resolved, unset } = resolveDefaults(
    { ...fields, defaults: LATEST_DEFAULTS },
    { isSupported: false, hasDefaultTargets },
  );
  const { defaults: _defaults, ...known } = resolved;
  const warnings = [
    'defaults is not stored until the servers are upgraded',
    ...unset.map((what) => `cannot set the default "${what}"`),
  ];
  return { document: known, warnings: [warnings.join('; ')] };
}
