/** Converts a stored job to the document that the editor shows, and back, without changing the job. */
import { membersOf } from '../../src/base/json/json-parts.ts';
import { withDefaultValues, withoutImplied } from '../../src/jobs/defaults.ts';
import { PUBLIC_DEFAULTS } from '../../src/jobs/fields/defaults-field.ts';
import { KEPT_VALUES } from '../../src/jobs/kept-values.ts';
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
  /** The job still has the old defaults, because the cluster is being upgraded. */
  readonly awaitsMigration?: true;
}

const INPUT = 'executor_config.input';

/** `text` is the API's response. */
export function openJob(text: string, hasDefaultTargets: boolean): BaseVersion {
  const job = parseExactly(text) as Document;
  const stated = definitionOf(job);
  const awaitsMigration = job['defaults'] === undefined;
  const document = awaitsMigration ? stated : withoutImplied(stated as JsonMap);
  const input = valueAt(job, INPUT);
  const inputText = input ? membersOf(membersOf(text).get('executor_config') ?? '{}').get('input') : undefined;
  return {
    document: hasDefaultTargets ? withValue(document, 'targets', stated['targets']) : document,
    index: Number(job['modified_index']),
    ...(awaitsMigration && { awaitsMigration }),
    ...(inputText !== undefined && inputText !== JSON.stringify(input) && { inputText }),
  };
}

/** Returns the body of the request that saves the document. */
export function bodyToSave(edited: Document, { document: before, inputText, awaitsMigration }: BaseVersion): string {
  // The server would keep these values if they were omitted.
  const removed = Object.keys(KEPT_VALUES).flatMap((field) =>
    field in before && !(field in edited) ? [[field, null]] : [],
  );
  const document = {
    ...(!awaitsMigration && { defaults: PUBLIC_DEFAULTS }),
    ...edited,
    ...Object.fromEntries(removed),
  };
  if (inputText === undefined || !isSame(valueAt(document, INPUT), valueAt(before, INPUT)))
    return JSON.stringify(document);
  const parsed = withValue(document, INPUT, JSON.parse(inputText));
  return JSON.stringify(withValue(parsed, `executor_config.${WRITTEN_INPUT}`, inputText));
}

/** Returns the value that would apply at `path` if that were left empty. */
export function impliedValue(document: Document, path: string, hasDefaultTargets: boolean): unknown {
  if (path === 'executor_config.pipefail') return document['pipefail'] ?? impliedValue(document, 'pipefail', false);
  if (path === 'executor_config.errexit') return document['errexit'] ?? impliedValue(document, 'errexit', false);
  if (path === 'executor_config.allow_sigpipe') return impliedValue(document, 'executor_config.pipefail', false);
  return valueAt(withDefaultValues(withValue(document, path, undefined) as JsonMap, hasDefaultTargets), path);
}

export function executorOf(document: Document): string {
  return String(document['executor'] || 'shell');
}

/** Returns the path of an executor option. The command may be in its top-level shorthand. */
export function optionPath(document: Document, option: string): string {
  const usesShorthand = document['command'] !== undefined || !document['executor'];
  return option === 'command' && usesShorthand ? option : `executor_config.${option}`;
}
