/** The job field `defaults`, which selects a column of the table in `defaults.ts`. */
import { count, type FieldType, orNumericString } from '../values/field-types.ts';
import { field } from './field.ts';

export const RELEASED_DEFAULTS = 2026;
export const LATEST_DEFAULTS = 2027;
export const DEFAULTS_SYNTAX = `${RELEASED_DEFAULTS} or ${LATEST_DEFAULTS}`;

const year: FieldType<number, number> = {
  ...orNumericString(count(RELEASED_DEFAULTS, LATEST_DEFAULTS)),
  type: DEFAULTS_SYNTAX,
  placeholder: '<year>',
};

export const DEFAULTS_FIELD = field({
  json: 'defaults',
  kind: year,
  standard: RELEASED_DEFAULTS,
  standardText: "those of the existing job, or else the cluster's",
  meaning: 'the [set of defaults](../defaults.md) for the fields that the job omits; 2027 is recommended',
  level: 14,
});

export function parseDefaults(text: string): number | undefined {
  return year.read(text, '', []);
}
