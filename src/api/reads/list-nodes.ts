/** Lists nodes and their active executions from the state on disk. */
import { executorsOf } from '../../jobs/placement/node-executors.ts';
import type { NodeRow, OpenRow } from '../../scheduler/state/model/rows.ts';
import type { ExecutionView, NodeView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from './disk-reader.ts';
import { readExecution } from './list-executions.ts';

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
      slotsUsed: used.get(node) ?? 0,
      executors: executorsOf(row),
      isAlive: isOpen,
      isDrained: row.isDrained === true,
      isLeader: node === leader,
    });
  });
  return nodes.sort((left, right) => (left.name < right.name ? -1 : 1));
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
