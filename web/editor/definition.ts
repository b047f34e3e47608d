/** Converts a stored job to the document that the editor shows, and back, without changing the job. */
import { membersOf } from '../../src/base/json/json-parts.ts';
import { LATEST_DEFAULTS, RELEASED_DEFAULTS, resolveDefaults, withoutImplied } from '../../src/jobs/defaults.ts';
import type { JsonMap } from '../../src/jobs/values/field-types.ts';
import { WRITTEN_INPUT } from '../../src/jobs/values/raw-input.ts';
import { parseExactly } from '../format/exact-json.ts';
import { type Document, definitionOf, isSame, valueAt, withValue } from '../format/job-document.ts';

export interface BaseVersion {
  readonly document: Document;
  /** The job's `modified_index`, or null if the job does not exist. */
  readonly index: number | null;
  /** The stored text of the executor's `input`, if parsing reorders or drops some of its keys. */
  readonly inputText?: string;
}

const INPUT = 'executor_config.input';

/** `text` is the API's response. States `defaults` even if it is 2026, so that a copy does not get the cluster's. */
export function openJob(text: string, hasDefaultTargets: boolean): BaseVersion {
  const job = parseExactly(text) as Document;
  const stated: Document = { ...definitionOf(job), defaults: job['defaults'] ?? RELEASED_DEFAULTS };
  const document = withoutImplied(stated as JsonMap);
  const input = valueAt(job, INPUT);
  const inputText = input ? membersOf(membersOf(text).get('executor_config') ?? '{}').get('input') : undefined;
  return {
    document: hasDefaultTargets ? withValue(document, 'targets', stated['targets']) : document,
    index: Number(job['modified_index']),
    ...(inputText !== undefined && inputText !== JSON.stringify(input) && { inputText }),
  };
}

/** Returns the body of the request that saves the document. */
export function bodyToSave(document: Document, { document: before, inputText }: BaseVersion): string {
  if (inputText === undefined || !isSame(valueAt(document, INPUT), valueAt(before, INPUT)))
    return JSON.stringify(document);
  const parsed = withValue(document, INPUT, JSON.parse(inputText));
  return JSON.stringify(withValue(parsed, `executor_config.${WRITTEN_INPUT}`, inputText));
}

/** Returns the value that would apply at `path` if that were left empty. `document` must have `defaults`. */
export function impliedValue(document: Document, path: string, hasDefaultTargets: boolean): unknown {
  if (path === 'defaults') return document['defaults'];
  if (path === 'executor_config.pipefail') return document['pipefail'] ?? impliedValue(document, 'pipefail', false);
  if (path === 'executor_config.allow_sigpipe')
    return document['defaults'] === LATEST_DEFAULTS && impliedValue(document, 'executor_config.pipefail', false);
  const context = { isSupported: true, hasDefaultTargets };
  return valueAt(resolveDefaults(withValue(document, path, undefined) as JsonMap, context).document, path);
}

export function executorOf(document: Document): string {
  return String(document['executor'] || 'shell');
}

/** Returns the path of an executor option. The command may be in its top-level shorthand. */
export function optionPath(document: Document, option: string): string {
  const usesShorthand = document['command'] !== undefined || !document['executor'];
  return option === 'command' && usesShorthand ? option : `executor_config.${option}`;
}
