import { type FieldType, text } from '../values/field-types.ts';
import { field } from './field.ts';

const CHARACTERS_MAX = 4_000;

const shortText: FieldType<string, string> = {
  ...text,
  read(value, name, errors) {
    const read = text.read(value, name, errors);
    if (read === undefined || read.length <= CHARACTERS_MAX) return read;
    const allowed = `at most ${CHARACTERS_MAX} characters: link to a longer text instead`;
    errors.push({ field: name, value: null, allowed, message: `has ${read.length} characters` });
    return undefined;
  },
};

export const DESCRIPTION_FIELD = field({
  json: 'description',
  kind: shortText,
  standard: '',
  meaning: `what the job does, and what to do when it fails; shown on its page and in its alerts. Plain text with URLs, up to ${CHARACTERS_MAX} characters`,
});
