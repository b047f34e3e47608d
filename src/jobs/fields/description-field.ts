/** The job field `description`. Up to 0.15.0, clients could send a field of their own by that name, so no value is refused. */
import { type FieldType, text } from '../values/field-types.ts';
import { field } from './field.ts';

const CHARACTERS_MAX = 4_000;

const lenientText: FieldType<string, string> = {
  ...text,
  read: (value) =>
    typeof value === 'string' ? value.slice(0, CHARACTERS_MAX).replace(/[\ud800-\udfff]/gu, '') : undefined,
};

export const DESCRIPTION_FIELD = field({
  json: 'description',
  kind: lenientText,
  standard: '',
  meaning: `what the job does, and what to do when it fails; shown on its page and in its alerts. Plain text with URLs, up to ${CHARACTERS_MAX} characters`,
  level: 16,
});

/** Such a value is treated as an unknown field. */
export function isForeignDescription(value: unknown): boolean {
  return typeof (value ?? '') !== 'string';
}

export function descriptionWarnings(value: unknown): readonly string[] {
  return typeof value === 'string' && value.length > CHARACTERS_MAX
    ? [`description is truncated to ${CHARACTERS_MAX} characters: link to a longer text instead`]
    : [];
}
