/** Reads a result that is stored in parts (`stored-results.ts`). Lists do not, to stay small. */

import { compactJson } from '../../../base/json/json-parts.ts';
import { isJson } from '../../../base/text/decode.ts';
import { depthOfJson, JSON_DEPTH_MAX } from '../../../base/text/json-depth.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { keys } from './row-keys.ts';
import type { RunRow } from './run-row.ts';
import type { RowLookup } from './state-row.ts';
import type { AttemptView } from './views.ts';

export function withStoredResult(source: RowLookup, run: RunRow, view: AttemptView): AttemptView {
  const length = run.attempt?.id === view.id ? run.attempt.resultParts : undefined;
  if (length === undefined) return view;
  const text = Array.from({ length }, (_, index) => resultPartOf(source, run, index)).join('');
  // The text goes into responses as it is, and an agent's parts could not be validated one by one.
  return isJson(text) && depthOfJson(text) <= JSON_DEPTH_MAX ? { ...view, result: compactJson(text) } : view;
}

/** Ignores a part that an earlier attempt has left. */
export function resultPartOf(source: RowLookup, run: RunRow, index: number): string | undefined {
  const row = source.get(keys.payload(...partsOfRun(run.id), index));
  return row?.execution === run.attempt?.id ? row?.data : undefined;
}
