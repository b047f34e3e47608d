import type { KeyOfKind } from '../../src/scheduler/state/model/row-keys.ts';
import { partsOfTimer } from '../../src/scheduler/state/model/run-index.ts';
import type { Wait } from '../../src/scheduler/state/model/run-row.ts';
import { entriesOf, type IndexSource } from '../../src/scheduler/state/model/sorted-index.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';

type Rows = ReadonlyMap<string, StateRow>;

export function sourceOfRows(rows: Rows): IndexSource {
  return { get: <Row>(key: string) => rows.get(key) as Row | undefined };
}

/** Returns the entries of all indexes whose key has this prefix. */
function entriesUnder(rows: Rows, prefix: string): [key: string, entry: string][] {
  const roots = [...rows].filter(
    ([key, row]) => row.type === 'index' && key.startsWith(prefix) && !key.startsWith('page/'),
  );
  return roots.flatMap(([key]) =>
    [...entriesOf(sourceOfRows(rows), key as KeyOfKind<'page'>)].map((entry): [string, string] => [key, entry]),
  );
}

export function timersIn(rows: Rows): (readonly [id: string, atMs: number])[] {
  return entriesUnder(rows, 'timers/').map(([, entry]) => partsOfTimer(entry));
}

export function waitsIn(rows: Rows): Wait[] {
  return [...rows.values()].flatMap((row) => (row.type === 'wait' ? row : row.type === 'run' ? (row.wait ?? []) : []));
}
