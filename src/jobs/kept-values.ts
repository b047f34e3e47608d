/**
 * The values that decide where or which commands run, and that differ from the defaults. An upgrade or an import writes
 * them into jobs whose files and clients do not know them, so a save that omits such a value keeps it.
 */
import { decidingFields, hasTagCount, isBlank, shellDefaultsOf, shellLineOf, withValues } from './defaults.ts';
import { PUBLIC_DEFAULTS } from './fields/defaults-field.ts';
import type { Job } from './job.ts';
import { changesOnlyVerdict } from './options/pipefail-effect.ts';
import { isJoin } from './triggers.ts';
import type { JsonMap } from './values/field-types.ts';

interface KeptValue {
  readonly value: string | boolean;
  /** The value to set in order to get the default behaviour. */
  readonly replacement: string;
  readonly isIn: (job: Job) => boolean;
  /** Whether the field has an effect on a document. */
  readonly appliesTo: (document: JsonMap) => boolean;
}

export const KEPT_VALUES: Readonly<Record<string, KeptValue>> = {
  targets: {
    value: 'all',
    replacement: '1',
    isIn: ({ targets }) => targets === 'all',
    appliesTo: (document) => !hasTagCount(document) && document['executor'] !== 'worker',
  },
  after_match: {
    value: 'newest',
    replacement: 'date',
    isIn: (job) => job.afterMatch === 'newest' && isJoin(job),
    appliesTo: ({ after }) => !isBlank(after),
  },
  pipefail: {
    value: false,
    replacement: 'true',
    isIn: (job) => !job.pipefail && 'pipefail' in shellDefaultsOf(decidingFields(job)),
    appliesTo: (document) => 'pipefail' in shellDefaultsOf(document),
  },
  errexit: {
    value: false,
    replacement: 'true',
    isIn: (job) => !job.errexit && 'errexit' in shellDefaultsOf(decidingFields(job)),
    appliesTo: (document) => 'errexit' in shellDefaultsOf(document),
  },
};

const ROWS = Object.entries(KEPT_VALUES);

/** A document must state these values if it is to create the same job elsewhere. */
export function keptValuesOf(job: Job): JsonMap {
  return Object.fromEntries(ROWS.flatMap(([field, { isIn, value }]) => (isIn(job) ? [[field, value]] : [])));
}

/** The values of the stored job that a save of the document keeps. */
export function valuesToKeep(stored: Job, document: JsonMap): JsonMap {
  // Null resets a field only next to the current `defaults`, as the CLI and the web UI send it. Otherwise the document
  // may be an export from before the upgrade, in which unset fields are null.
  const mayReset = Number(document['defaults']) === PUBLIC_DEFAULTS;
  const isOmitted = (field: string): boolean => isBlank(document[field]) && !(mayReset && document[field] === null);
  const kept = ROWS.filter(([field, { isIn, appliesTo }]) => isOmitted(field) && isIn(stored) && appliesTo(document));
  return Object.fromEntries(kept.map(([field, { value }]) => [field, value]));
}

export function describeKept(field: string): string {
  const { value, replacement } = KEPT_VALUES[field] as KeptValue;
  return `keeps its stored ${field}: ${value}; add that to its definition, or set ${field}: ${replacement} to change it`;
}

/** Makes a job from cron, Dkron or an earlier release run the same commands on the same nodes as it did there. */
export function withPreviousMeaning(document: JsonMap, hasDefaultTargets: boolean): JsonMap {
  const previous = ROWS.filter(
    ([field, row]) => row.appliesTo(document) && !(field === 'targets' && hasDefaultTargets),
  );
  const values = Object.fromEntries(previous.map(([field, { value }]) => [field, value]));
  // Where it changes only the verdict, `pipefail` is on.
  const pipefail = 'pipefail' in values && { pipefail: changesOnlyVerdict(shellLineOf(document)) };
  return withValues(document, { ...values, ...pipefail });
}
