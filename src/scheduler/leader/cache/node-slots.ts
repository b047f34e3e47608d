/** One node in the leader's roster. */

import { executorsOf, jobsOfWorker } from '../../../jobs/placement/node-executors.ts';
import { type PlacementNode, type Tags, tagsOfNode } from '../../../jobs/placement/placement.ts';
import { QueueShares } from '../../../jobs/placement/queue-shares.ts';
import type { NodeRow } from '../../state/model/rows.ts';

/** Implements `PlacementNode` directly: building a view of every node for each run would be too slow. */
export class NodeSlots implements PlacementNode {
  readonly row: NodeRow;
  readonly tags: Tags;
  /** Empty if its session is closed. */
  readonly executors: readonly string[];
  readonly isWorker: boolean;
  readonly queues: readonly string[];
  /** Set if the worker has given its queues an order or weights. */
  readonly shares: QueueShares | undefined;
  isLive: boolean;
  isAwaited: boolean;
  isFull = false;
  /** Committed attempts that have not finished. */
  readonly open: Set<string>;
  /** Slots in proposals that are not yet applied. */
  reserved: number;
  /** Attempts of deleted jobs that may still be running. */
  readonly orphans: Set<string>;
  /** Upper bound on running orphans, from the node's own report. */
  orphansMax: number;
  /** Its free slots as the roster's total and pools have them; null if they do not count it as live. */
  counted: number | null = null;

  constructor(
    row: NodeRow,
    { isLive, isAwaited }: Pick<PlacementNode, 'isLive' | 'isAwaited'>,
    known: NodeSlots | undefined,
  ) {
    this.row = row;
    this.tags = tagsOfNode(row);
    this.executors = row.isOpen ? [...new Set(executorsOf(row))] : [];
    this.queues = jobsOfWorker(row);
    this.isWorker = row.slots > 0 && this.queues.length > 0;
    this.shares = row.sharing && (known?.shares ?? new QueueShares(row.sharing));
    this.isLive = isLive;
    this.isAwaited = isAwaited;
    this.open = known?.open ?? new Set();
    this.reserved = known?.reserved ?? 0;
    this.orphans = known?.row.boot === row.boot ? known.orphans : new Set();
    this.orphansMax = known?.orphansMax ?? 0;
  }

  get nodeId(): string {
    return this.row.node;
  }

  get name(): string {
    return this.row.name;
  }

  get slots(): number {
    return this.row.slots;
  }

  /** The session is open and the node is not drained. */
  get mayWork(): boolean {
    return this.row.isOpen && this.row.isDrained !== true;
  }

  get freeSlots(): number {
    const orphans = Math.min(this.orphans.size, this.orphansMax);
    return Math.max(0, this.row.slots - this.open.size - this.reserved - orphans);
  }
}
