/**
 * Layered layout of a dependency graph: each job is to the right of its parents, and rows are ordered to reduce
 * crossings.
 */
import type { Edge } from './dependency-graph.ts';

export interface Position {
  readonly column: number;
  /** May be fractional, so that short columns are centred. */
  readonly row: number;
}

export interface GraphLayout {
  readonly columns: number;
  readonly rows: number;
  /** In reading order, column by column. */
  readonly jobs: readonly (readonly [name: string, place: Position])[];
  /** Each edge with its path: both endpoints and a waypoint in every column that it crosses. */
  readonly arrows: readonly (readonly [arrow: Edge, way: readonly Position[]])[];
}

/** Limits waypoints to keep the layout compact. Further edges pass behind jobs. */
const WAYPOINTS_MAX = 100;
const SWEEPS = 4;

export function layOutGraph(names: readonly string[], arrows: readonly Edge[]): GraphLayout {
  const columnOf = columnsOf(names, arrows);
  const columns = Array.from({ length: Math.max(...columnOf.values()) + 1 }, (): string[] => []);
  for (const [name, column] of columnOf) columns[column]?.push(name);
  let left = WAYPOINTS_MAX;
  const routes = arrows.map(({ from, to }) => {
    const first = (columnOf.get(from) ?? 0) + 1;
    const crossed = Math.max(0, (columnOf.get(to) ?? 0) - first);
    left -= crossed;
    const waypoints = Array.from({ length: left < 0 ? 0 : crossed }, (_, at) => `${from} ${to} ${at}`);
    for (const [at, id] of waypoints.entries()) columns[first + at]?.push(id);
    return [from, ...waypoints, to];
  });
  sortRows(columns, routes);
  const rows = Math.max(...columns.map(({ length }) => length));
  const positions = new Map<string, Position>();
  for (const [column, ids] of columns.entries())
    for (const [at, id] of ids.entries()) positions.set(id, { column, row: at + (rows - ids.length) / 2 });
  return {
    columns: columns.length,
    rows,
    jobs: [...positions].filter(([id]) => columnOf.has(id)),
    arrows: arrows.map((arrow, at) => [arrow, (routes[at] ?? []).flatMap((id) => positions.get(id) ?? [])]),
  };
}

function columnsOf(names: readonly string[], arrows: readonly Edge[]): ReadonlyMap<string, number> {
  const columns = new Map<string, number>();
  const columnOf = (name: string): number => {
    const known = columns.get(name);
    if (known !== undefined) return known;
    // Responses fetched at different times may form a cycle.
    columns.set(name, 0);
    const before = arrows.filter(({ to }) => to === name).map(({ from }) => columnOf(from));
    const column = Math.max(-1, ...before) + 1;
    columns.set(name, column);
    return column;
  };
  for (const name of names) columnOf(name);
  // Move each root to the column just before its nearest child.
  for (const name of names) {
    const after = arrows.filter(({ from }) => from === name).map(({ to }) => columnOf(to));
    const isFirst = !arrows.some(({ to }) => to === name);
    if (isFirst && after.length > 0) columns.set(name, Math.max(0, Math.min(...after) - 1));
  }
  return columns;
}

/** Barycentre heuristic: sorts each column by the mean position of its neighbours, sweeping in alternate directions. */
function sortRows(columns: readonly string[][], routes: readonly (readonly string[])[]): void {
  const before = new Map<string, string[]>();
  const successors = new Map<string, string[]>();
  for (const way of routes) {
    for (const [at, to] of way.slice(1).entries()) {
      const from = way[at] ?? '';
      before.set(to, [...(before.get(to) ?? []), from]);
      successors.set(from, [...(successors.get(from) ?? []), to]);
    }
  }
  /** Relative vertical positions, from 0 (top) to 1. */
  const heights = new Map<string, number>();
  const note = (ids: readonly string[]) => {
    for (const [at, id] of ids.entries()) heights.set(id, (at + 0.5) / ids.length);
  };
  for (const ids of columns) note(ids);
  const heightOf = (id: string) => heights.get(id) ?? 0;
  for (let sweep = 0; sweep < SWEEPS; sweep += 1) {
    const [ordered, near] = sweep % 2 === 0 ? [columns, before] : [columns.toReversed(), successors];
    for (const ids of ordered) {
      const middles = new Map(ids.map((id) => [id, mean((near.get(id) ?? [id]).map(heightOf))]));
      ids.sort((left, right) => (middles.get(left) ?? 0) - (middles.get(right) ?? 0));
      note(ids);
    }
  }
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, one) => sum + one, 0) / numbers.length;
}
