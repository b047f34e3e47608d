/** Lists attempts and nodes. Attempts are sorted as small references; only the requested page is read in full. */

import { pause } from '../../base/system-clock.ts';
import { executorsOf } from '../../jobs/placement/node-executors.ts';
import { lastOfTarget } from '../../scheduler/state/history/large-run.ts';
import { attemptView, type RowSource } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { AttemptRow, NodeRow } from '../../scheduler/state/model/rows.ts';
import { idsIn, SECTION } from '../../scheduler/state/model/run-index.ts';
import { attemptOf, findAttempt, findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { withStoredResult } from '../../scheduler/state/model/stored-result.ts';
import type { AttemptView, NodeView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { Order, Page } from '../state/page.ts';

export const LIST_MAX = 10_000;

type ExecutionSort = 'id' | 'attempt' | 'started_at' | 'finished_at';

/** Sorting by `id` is sorting by age. */
export type ExecutionOrder = Order<ExecutionSort>;

interface ExecutionRef {
  readonly run: RunRow;
  readonly ordinal: number;
  readonly attempt: number;
  readonly sortKey: number;
}

const ROWS_PER_TURN = 200;

/** `runs` are the job's runs, newest first. */
export async function listExecutions(
  source: RowSource,
  runs: AsyncIterable<RunRow>,
  order: ExecutionOrder,
): Promise<Page<AttemptView>> {
  const refs: ExecutionRef[] = [];
  let isCut = false;
  let rows = 0;
  for await (const run of runs) {
    for (const ref of executionRefsOf(source, run, order.sort)) {
      isCut = refs.length === LIST_MAX;
      if (isCut) break;
      refs.push(ref);
      if (++rows % ROWS_PER_TURN === 0) await pause();
    }
    if (isCut) break;
  }
  const items: AttemptView[] = [];
  for (const { run, ordinal, attempt } of pageOf(refs, order, ({ sortKey }) => sortKey)) {
    const row = attemptOf(source, run, ordinal, attempt);
    // The run may have been pruned meanwhile.
    if (row !== undefined) items.push(attemptView(run, row));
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

type Times = Pick<AttemptView, 'startedMs' | 'assignedMs' | 'finishedMs'>;

export function sortKeyOf(sort: ExecutionSort, attempt: number, times: () => Times): number {
  switch (sort) {
    case 'id':
      return 0;
    case 'attempt':
      return attempt;
    case 'started_at':
      return times().startedMs ?? times().assignedMs;
    case 'finished_at':
      // Unfinished attempts sort after finished ones.
      return times().finishedMs ?? Number.MAX_SAFE_INTEGER;
  }
}

/** Newest first, starting with the last attempt of the last target. */
function executionRefsOf(source: RowSource, run: RunRow, sort: ExecutionSort): ExecutionRef[] {
  const refs: ExecutionRef[] = [];
  // With a single target, the run's row already gives the number of attempts.
  const isRowNeeded = run.targets !== 1 || sort === 'started_at' || sort === 'finished_at';
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    for (let attempt = 1; attempt <= run.attempts; attempt += 1) {
      const row = isRowNeeded ? attemptOf(source, run, ordinal, attempt) : undefined;
      if (isRowNeeded && row === undefined) break;
      refs.push({ run, ordinal, attempt, sortKey: sortKeyOf(sort, attempt, () => row as AttemptRow) });
    }
  }
  return refs.reverse();
}

/** Reads an attempt by ID. Undefined if it is unknown or has been pruned. */
export function readAttempt(reader: DiskReader, id: string): AttemptView | undefined {
  const found = findAttempt(reader, id);
  return found && withStoredResult(reader, found.run, attemptView(found.run, found.row));
}

export async function listNodes(reader: DiskReader, leader: string | null): Promise<NodeView[]> {
  const used = new Map<string, number>();
  const nodeOf = new Map<string, string>();
  await eachAssigned(reader, (_run, { id, node }) => nodeOf.set(keys.open(id), node));
  await reader.each('open', ({ node }, key) => nodeOf.set(key, node));
  for (const node of nodeOf.values()) used.set(node, (used.get(node) ?? 0) + 1);
  const nodes: NodeView[] = [];
  await reader.each('node', (row) => {
    const { node, name, boot, isServer, session, tags, slots, version, address, isOpen, hasLeft, drainedBy } = row;
    nodes.push({
      node,
      name,
      boot,
      isServer,
      session,
      tags,
      slots,
      version,
      address,
      hasLeft,
      ...(drainedBy === undefined ? {} : { drainedBy }),
      ...credentialOf(reader, row),
      slotsUsed: used.get(node) ?? 0,
      executors: executorsOf(row),
      isAlive: isOpen,
      ...(isOpen && row.isStalled && { isStalled: true }),
      ...(row.types && { types: row.types }),
      ...(isOpen && row.isDiskFull && { isDiskFull: true }),
      isDrained: row.isDrained === true,
      isLeader: node === leader,
    });
  });
  return nodes.sort((left, right) => (left.name < right.name ? -1 : 1));
}

function credentialOf(reader: DiskReader, { node, via, revokedMs, isRetired }: NodeRow): Pick<NodeView, 'credential'> {
  if (via === undefined && reader.get(keys.agent(node)) !== undefined) return { credential: 'identity' };
  if (revokedMs !== undefined) return { credential: 'revoked' };
  if (isRetired) return { credential: 'identity' };
  return via === undefined ? {} : { credential: 'api' };
}

/** Active attempts, in order of assignment. */
export async function listBusy(reader: DiskReader): Promise<AttemptView[]> {
  const attempts: AttemptView[] = [];
  await eachAssigned(reader, (run, row) => attempts.push(attemptView(run, row)));
  return attempts.sort((left, right) => left.assignedMs - right.assignedMs);
}

export async function eachAssigned(reader: DiskReader, visit: (run: RunRow, row: AttemptRow) => void): Promise<void> {
  let rows = 0;
  for await (const uid of reader.activeJobs())
    for (const { run: id } of idsIn(reader, uid, { prefix: SECTION.running })) {
      const run = findRun(reader, id);
      if (run === undefined) continue;
      for (let ordinal = 0; run.phase === 'running' && ordinal < run.targets; ordinal += 1) {
        const row = lastOfTarget(reader, run, ordinal);
        if (row?.state === 'assigned') visit(run, row);
        if (++rows % ROWS_PER_TURN === 0) await pause();
      }
    }
}
