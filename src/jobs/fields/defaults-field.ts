/** The job field `defaults`, which records the rules by which a job was saved. `migration.ts` updates older jobs. */
import { count, type FieldType, orNumericString } from '../values/field-types.ts';
import { field } from './field.ts';

/** The set that followed Dkron. */
export const OLD_DEFAULTS = 2026;
/** The only value that clients can request, and the one that they see. */
export const PUBLIC_DEFAULTS = 2027;
/** Stored in a job that was saved or migrated at feature level 18 or later. */
export const CURRENT_DEFAULTS = 2028;

export const DEFAULTS_SYNTAX = String(PUBLIC_DEFAULTS);
export const OLD_DEFAULTS_REMEDY =
  'remove it, and set targets: all on the jobs that must run on every matching node, or the cluster setting default-targets all';

const year: FieldType<number, number> = {
  ...orNumericString(count(OLD_DEFAULTS, PUBLIC_DEFAULTS)),
  write: (value) => Math.min(value, PUBLIC_DEFAULTS),
  type: DEFAULTS_SYNTAX,
  placeholder: '<year>',
};

export const DEFAULTS_FIELD = field({
  json: 'defaults',
  kind: year,
  standard: OLD_DEFAULTS,
  standardText: DEFAULTS_SYNTAX,
  meaning: 'has no effect',
  isHidden: true,
});

export function isMigrated({ defaults }: { readonly defaults: number }): boolean {
  return defaults === CURRENT_DEFAULTS;
}

/** Reads the server setting, or the cluster setting. Their callers refuse the old set with the remedy. */
export function parseDefaults(text: string): number | undefined {
  return year.read(text, '', []);
}
