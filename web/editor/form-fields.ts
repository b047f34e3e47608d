/** Derives the job form's inputs from the tables of job fields and executor options. */

import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import {
  DURATION,
  type Format,
  JSON_TEXT,
  LABELS,
  LINE,
  NAMES,
  NUMBER,
  SIZE,
  TEXT,
  timeIn,
  UNITS,
  VARIABLES,
} from '../format/field-formats.ts';
import { type Document, isDocument } from '../format/job-document.ts';
import { executorOf, usesShorthand } from './job-draft.ts';

export type Field = (typeof DOCUMENT_FIELDS)[number];

const EXECUTOR_FIELDS = ['command', 'executor', 'executor_config'];

/** Picks a format by the field's documented type. If the job's `zone` is unknown, times are sent as typed. */
export function formatOf({ kind: { type } }: Field, zone: string | undefined): Format {
  if (type.startsWith('object: ')) return VARIABLES;
  if (/^[0-9]+ to [0-9]+$/.test(type)) return NUMBER;
  if (type === 'RFC 3339') return zone === undefined ? LINE : timeIn(zone);
  return FORMATS.get(type) ?? JSON_TEXT;
}

const FORMATS: ReadonlyMap<string, Format> = new Map([
  ['string', LINE],
  ['rate', LINE],
  ['duration', DURATION],
  ['size', SIZE],
  ['list', NAMES],
  ['list of subjects', NAMES],
  ['object of strings', LABELS],
  ['object of numbers', UNITS],
]);

/** Returns the values of an enum field, or an empty list for other fields. */
export function enumValuesOf({ kind: { type } }: Field): readonly string[] {
  return /^`[\w-]+`(, `[\w-]+`)+$/.test(type) ? type.replaceAll('`', '').split(', ') : [];
}

/** Returns the field's description without Markdown. */
export function descriptionOf({ meaning }: Field): string {
  return plainText(meaning);
}

export function defaultTextOf({ standard, standardText, kind }: Field): string {
  if (standardText !== undefined) return plainText(standardText);
  return standard === null || standard === '' ? 'none' : String(kind.write(standard));
}

function plainText(text: string): string {
  return text.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').replaceAll('`', '');
}

export interface OptionField {
  readonly path: string;
  readonly label: string;
  readonly format: Format;
  readonly placeholder?: string;
  readonly hint?: string;
  readonly known?: readonly string[];
}

/** Keyed by documented type. */
const OPTION_FORMATS: ReadonlyMap<string, Format> = new Map([
  ['duration', DURATION],
  ['JSON', JSON_TEXT],
]);

/** Returns the executor's common options and any others that the job sets. */
export function optionFields(document: Document): readonly OptionField[] {
  const options = Object.entries(kindOf(executorOf(document))?.options ?? {});
  const rows = options.flatMap(([key, { form, type }]) => (form === undefined ? [] : [{ key, type, ...form }]));
  const config = document['executor_config'];
  const others = isDocument(config) ? Object.keys(config).filter((key) => !rows.some((row) => row.key === key)) : [];
  return [
    ...rows.map(({ key, type, lines, ...row }) => {
      const path = key === 'command' && usesShorthand(document) ? key : `executor_config.${key}`;
      const format = OPTION_FORMATS.get(type) ?? (lines === undefined ? LINE : { ...TEXT, lines });
      return { ...row, path, format };
    }),
    ...others.map((key) => ({ path: `executor_config.${key}`, label: key, format: TEXT })),
  ];
}

/** Whether the form has an input that displays validation errors for `path`. */
export function isShown(document: Document, path: string, isNew: boolean): boolean {
  const [field = ''] = path.split('.', 1);
  if (field === 'name') return isNew;
  if (EXECUTOR_FIELDS.includes(field)) return optionFields(document).some((option) => isWithin(path, option.path));
  return DOCUMENT_FIELDS.some(({ json }) => json === field);
}

export function isWithin(path: string, outer: string): boolean {
  return path === outer || path.startsWith(`${outer}.`) || path.startsWith(`${outer}[`);
}
