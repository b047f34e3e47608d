/** The rows that a sweep reads: everything that a new leader needs, and afterwards the jobs due next. */

import type { State } from '../../state/core/state.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { NodeRow, OpenRow, StateRow, WaitRow } from '../../state/model/rows.ts';

export interface SweepResult {
  readonly nodes: readonly NodeRow[];
  readonly open: ReadonlyMap<string, OpenRow>;
  readonly waits: ReadonlyMap<string, WaitRow>;
  readonly due: readonly (readonly [string, number])[];
  /** Jobs with rows left to purge. */
  readonly purges: readonly string[];
}

type Range = readonly [from: string, to: string];

const PAGE_ROWS = 1_000;

/** Ranges read only by the first sweep. Their size is bounded by nodes, slots and pending runs. */
const FIRST: readonly Range[] = [
  ['node/', 'node0'],
  ['open/', 'open0'],
  ['wait/', 'wait0'],
];

/** Reads due jobs only up to the horizon, since there may be a million. */
export function sweepRows(
  state: State,
  { isFirst, horizonMs }: { readonly isFirst: boolean; readonly horizonMs: number },
  done: (error: Error | null, found: SweepResult) => void,
): void {
  const nodes: NodeRow[] = [];
  const open = new Map<string, OpenRow>();
  const waits = new Map<string, WaitRow>();
  const due: [string, number][] = [];
  const purges: string[] = [];
  scanAll(
    state,
    [...(isFirst ? FIRST : []), ['purge/', 'purge0'], ['due/', keys.endOf('due', horizonMs)]],
    ({ key, row }) => {
      if (row.type === 'node') nodes.push(row);
      else if (row.type === 'open') open.set(key.slice('open/'.length), row);
      else if (row.type === 'wait') waits.set(key, row);
      else if (row.type === 'purge') purges.push(keys.uidAtEnd(key));
      else if (row.type === 'due') due.push(keys.partsOfDue(key));
    },
    (error) => done(error, { nodes, open, waits, due, purges }),
  );
}

/** Walks ranges of the state page by page, one after another, and calls `done` at the end or at the first error. */
export function scanAll(
  state: Pick<State, 'scan'>,
  ranges: readonly Range[],
  each: (found: { readonly key: string; readonly row: StateRow }) => void,
  done: (error: Error | null) => void,
): void {
  const [first, ...rest] = ranges;
  if (first === undefined) return done(null);
  const [from, to] = first;
  state.scan({ from, to, limit: PAGE_ROWS }, (error, rows, nextFrom) => {
    if (error !== null) return done(error);
    for (const found of rows) each(found);
    scanAll(state, nextFrom === null ? rest : [[nextFrom, to], ...rest], each, done);
  });
}
