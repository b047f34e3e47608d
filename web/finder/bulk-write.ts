/** Previews or performs a bulk write, step by step. */

import type { ChangedRuns } from '../../src/api/selection/actions/schemas.ts';
import { fetchJson, selection } from '../api/client.ts';
import { oneByOne } from './one-by-one.ts';
import type { Selector } from './selector.ts';
import type { Mode, Step, Verb } from './verbs.ts';

export interface BulkWrite {
  readonly verb: Verb;
  /** They must not overlap. */
  readonly selectors: readonly Selector[];
  /** The user's role allows the action only on single runs. */
  readonly isOneByOne?: boolean;
}

export type Totals = Step & {
  readonly isComplete: boolean;
  /** After a preview: the selectors that matched, without the runs that are created or finish later. */
  readonly previewed: readonly Selector[];
};

export const NO_TOTALS: Totals = {
  matched: 0,
  changed: 0,
  scanned: 0,
  skipped: {},
  sample: [],
  isComplete: false,
  previewed: [],
};
export const SAMPLE_MAX = 5;

/** Yields the totals so far after each step. */
export async function* bulkSteps({ verb, selectors, isOneByOne }: BulkWrite, mode: Mode): AsyncGenerator<Totals> {
  let totals = NO_TOTALS;
  const previewed = new Map<Selector, Selector>();
  for (const selector of selectors)
    for await (const step of (isOneByOne ? oneByOne : serverSteps)(verb, selector, mode)) {
      totals = add(totals, step);
      if (step.matched > 0) previewed.set(selector, { ...selector, ...(step.until && { until: step.until }) });
      yield totals;
    }
  yield { ...totals, isComplete: true, previewed: [...previewed.values()] };
}

async function* serverSteps(verb: Verb, selector: Selector, mode: Mode): AsyncGenerator<Step> {
  let cursor: string | null = null;
  do {
    const path: string = `/v1/runs/${verb}${selection({ ...selector, preview: mode === 'preview' ? 'true' : null, cursor })}`;
    const { body, warnings = [] } = await fetchJson<ChangedRuns>(path, { method: 'POST' });
    const matched = Object.values(body.skipped).reduce((left, runs) => left - runs, body.matched);
    yield { ...body, matched, warnings };
    cursor = body.next;
  } while (cursor !== null);
}

function add(totals: Totals, step: Step): Totals {
  const skipped = { ...totals.skipped };
  for (const [reason, runs] of Object.entries(step.skipped)) skipped[reason] = (skipped[reason] ?? 0) + runs;
  return {
    ...step,
    ...totals,
    matched: totals.matched + step.matched,
    changed: totals.changed + step.changed,
    scanned: totals.scanned + step.scanned,
    warnings: [
      ...new Map([...(totals.warnings ?? []), ...(step.warnings ?? [])].map((one) => [one.message, one])).values(),
    ],
    skipped,
    sample: [...totals.sample, ...step.sample].slice(0, SAMPLE_MAX),
  };
}
