/** The definition of one job field. `kind` is its value type, and `standard` is its default value. */
import type { FieldType } from '../values/field-types.ts';

export interface Field<Value, Default = Value, Name extends string = string, Written = unknown> {
  /** The field's name in JSON, which is Dkron's name if Dkron has the field. */
  readonly json: Name;
  readonly kind: FieldType<Value, Written>;
  readonly standard: Default;
  /** How the manual describes the default, if the value alone does not explain it. */
  readonly standardText?: string;
  /** The description in the manual and in `--help`. */
  readonly meaning: string;
  /** The feature level that the field needs, from `levelOf`. Absent unless the field is new in this release. */
  readonly level?: number;
  /** The flag name without `--`, or null for no flag. Default: the JSON name with hyphens. */
  readonly option?: string | null;
  /** Still accepted, but omitted from the manual, the help and the web UI. */
  readonly isHidden?: true;
}

/** An identity function that infers the narrowest types for the definition. */
export function field<Value, Default extends Value | null, const Name extends string, Written>(
  entry: Field<Value, Default, Name, Written>,
): Field<Value, Default, Name, Written> {
  return entry;
}
