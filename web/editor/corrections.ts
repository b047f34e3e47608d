/** Finds the corrections to a draft that the user can accept with a click. */
import { RECORD_NAME_PATTERN } from '../../src/jobs/names.ts';
import { type Document, valueAt } from '../format/job-document.ts';
import { HEADER_PAIRS } from './controls/pair-formats.ts';
import { executorOf } from './definition.ts';

export interface Correction {
  /** The text of the button. */
  readonly action: string;
  readonly preview: string;
  readonly path: string;
  readonly value: unknown;
}

const HEADERS = 'executor_config.headers';
const BARE_REFERENCE = new RegExp(`^(\\w+ +)(secret:${RECORD_NAME_PATTERN})$`);

export function correctionsOf(document: Document): readonly Correction[] {
  if (executorOf(document) !== 'http') return [];
  const headers = HEADER_PAIRS.read(valueAt(document, HEADERS));
  if (headers === undefined) return [];
  return headers.flatMap(([name, written], at) => {
    const [, scheme, reference] = BARE_REFERENCE.exec(written) ?? [];
    if (!reference) return [];
    const corrected = `${scheme}\${${reference}}`;
    const value = HEADER_PAIRS.write(headers.toSpliced(at, 1, [name, corrected]));
    return [{ action: 'Use this header', preview: `${name}: ${corrected}`, path: HEADERS, value }];
  });
}
