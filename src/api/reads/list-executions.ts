/** Lists executions and nodes. Executions are sorted as small references; only the requested page is read in full. */

import { pause } from '../../base/system-clock.ts';
import { parseExecutionId, parseRunId } from '../../jobs/ids.ts';
import { executorsOf } from '../../jobs/placement/node-executors.ts';
import { executionView, type RowSource } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { ExecutionRow, NodeRow, OpenRow, RunRow } from '../../scheduler/state/model/rows.ts';
import type { ExecutionView, NodeView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from './disk-reader.ts';
import type { Order, Page } from './list-jobs.ts';

export const LIST_MAX = 10_000;

type ExecutionSort = 'id' | 'attempt' | 'started_at' | 'finished_at';

/** Sorting by `id` is sorting by age. */
export type ExecutionOrder = Order<ExecutionSort>;

interface ExecutionRef {
  readonly run: RunRow;
  readonly key: string;
  readonly sortKey: number;
}

const ROWS_PER_TURN = 200;

/** `runs` are the job's runs, newest first. */
export async function listExecutions(
  source: RowSource,
  uid: string,
  runs: AsyncIterable<RunRow>,
  order: ExecutionOrder,
): Promise<Page<ExecutionView>> {
  const refs: ExecutionRef[] = [];
  let isCut = false;
  let rows = 0;
  for await (const run of runs) {
    for (const ref of executionRefsOf(source, uid, run, order.sort)) {
      isCut = refs.length === LIST_MAX;
      if (isCut) break;
      refs.push(ref);
      if (++rows % ROWS_PER_TURN === 0) await pause();
    }
    if (isCut) break;
  }
  const items: ExecutionView[] = [];
  for (const { run, key } of pageOf(refs, order, ({ sortKey }) => sortKey)) {
    const row = source.get<ExecutionRow>(key);
    // The run may have been pruned meanwhile.
    if (row !== undefined) items.push(executionView(run, row));
    if (++rows % ROWS_PER_TURN === 0) await pause();
  }
  return { items, total: refs.length, ...(isCut ? { isCut } : {}) };
}

/** `items` must be newest first. */
export function pageOf<Item>(
  items: readonly Item[],
  { sort, isDescending, start, end }: ExecutionOrder,
  keyOf: (item: Item) => number,
): readonly Item[] {
  const sign = isDescending ? -1 : 1;
  const byId = isDescending ? items : items.toReversed();
  const sorted = sort === 'id' ? byId : items.toSorted((left, right) => sign * (keyOf(left) - keyOf(right)));
  return sorted.slice(start, end ?? undefined);
}

type Times = Pick<ExecutionView, 'startedMs' | 'assignedMs' | 'finishedMs'>;

export function sortKeyOf(sort: ExecutionSort, attempt: number, times: () => Times): number {
  switch (sort) {
    case 'id':
      return 0;
    case 'attempt':
      return attempt;
    case 'started_at':
      return times().startedMs ?? times().assignedMs;
    case 'finished_at':
      // Unfinished executions sort after finished ones.
      return times().finishedMs ?? Number.MAX_SAFE_INTEGER;
  }
}

/** Newest first, starting with the last attempt of the last target. */
function executionRefsOf(source: RowSource, uid: string, run: RunRow, sort: ExecutionSort): ExecutionRef[] {
  const refs: ExecutionRef[] = [];
  const runKey = run.id.slice(run.id.lastIndexOf('-') + 1);
  // With a single target, the run's row already gives the number of attempts.
  const isRowNeeded = run.targets !== 1 || sort === 'started_at' || sort === 'finished_at';
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    for (let attempt = 1; attempt <= run.attempts; attempt += 1) {
      const key = keys.execution(uid, runKey, ordinal, attempt);
      const row = isRowNeeded ? source.get<ExecutionRow>(key) : undefined;
      if (isRowNeeded && row === undefined) break;
      refs.push({ run, key, sortKey: sortKeyOf(sort, attempt, () => row as ExecutionRow) });
    }
  }
  return refs.reverse();
}

/** Reads an execution by ID. Undefined if it is unknown or has been pruned. */
export function readExecution(reader: DiskReader, id: string): ExecutionView | undefined {
  const parts = parseExecutionId(id);
  const ref = parts && parseRunId(parts.run);
  if (parts === undefined || ref === undefined) return undefined;
  const key = `${ref.cause}${ref.key}`;
  const run = reader.get<RunRow>(keys.run(ref.uid, key));
  const row = reader.get<ExecutionRow>(keys.execution(ref.uid, key, parts.ordinal, parts.attempt));
  return run && row && executionView(run, row);
}

export async function listNodes(reader: DiskReader, leader: string | null): Promise<NodeView[]> {
  const used = new Map<string, number>();
  await reader.each<OpenRow>('open/', 'open0', ({ node }) => {
    used.set(node, (used.get(node) ?? 0) + 1);
  });
  const nodes: NodeView[] = [];
  await reader.each<NodeRow>('node/', 'node0', (row) => {
    const { node, name, boot, isServer, session, tags, slots, version, address, isOpen, hasLeft, drainedBy } = row;
    nodes.push({
      ...{ node, name, boot, isServer, session, tags, slots, version, address, hasLeft },
      ...(drainedBy === undefined ? {} : { drainedBy }),
      ...credentialOf(reader, row),
      slotsUsed: used.get(node) ?? 0,
      executors: executorsOf(row),
      isAlive: isOpen,
      isDrained: row.isDrained === true,
      isLeader: node === leader,
    });
  });
  return nodes.sort((left, right) => (left.name < right.name ? -1 : 1));
}

function credentialOf(reader: DiskReader, { node, via, revokedMs }: NodeRow): Pick<NodeView, 'credential'> {
  if (reader.get(keys.agent(node)) !== undefined) return { credential: 'identity' };
  if (revokedMs !== undefined) return { credential: 'revoked' };
  return via === undefined ? {} : { credential: 'api' };
}

/** Active executions, in order of assignment. */
export async function listBusy(reader: DiskReader): Promise<ExecutionView[]> {
  const executions: ExecutionView[] = [];
  await reader.each<OpenRow>('open/', 'open0', (_row, key) => {
    const view = readExecution(reader, key.slice('open/'.length));
    if (view !== undefined) executions.push(view);
  });
  return executions.sort((left, right) => left.assignedMs - right.assignedMs);
}
