/**
 * The roster is the leader's view of node capacity: registered nodes, their liveness and their free slots. A slot
 * counts as taken from the moment its use is proposed, so two in-flight commands never use the same one.
 */

import { lruSet } from '../../../base/lru-map.ts';
import type { Random } from '../../../base/random.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { hasUnits, type SharedLimit, type Units, withRunStarted } from '../../../jobs/placement/concurrency-limit.ts';
import { lackingType } from '../../../jobs/placement/live-shortage.ts';
import { placeRun, type Tags, wantedTargets } from '../../../jobs/placement/placement.ts';
import {
  isSelected,
  mayTake,
  mayTakeSomeType,
  type Requirements,
  requirementsOf,
} from '../../../jobs/placement/requirements.ts';
import { declaredTypes, type TypeFilter } from '../../../jobs/placement/worker-types.ts';
import type { JobOfRun, NodeShortage } from '../../../jobs/run.ts';
import type { State } from '../../state/core/state.ts';
import type { Target } from '../../state/model/command.ts';
import { isExpectedAgent } from '../../state/model/expected-agents.ts';
import type { NodeRow } from '../../state/model/rows.ts';
import { NodePool, typesAmong } from './node-pool.ts';
import { NodeSlots } from './node-slots.ts';

export type Placed =
  | { readonly type: 'placed'; readonly targets: readonly Target[] }
  | { readonly type: 'no-target' | 'no-slot' | 'too-many' };

type IsTaken = (node: string) => boolean;

/** Nodes examined per event loop turn: about 10 ms, during which Raft's ticks and heartbeats wait. */
const NODES_PER_TURN = 100_000;
/** Minimum length of an id prefix; a shorter one may be ambiguous. */
const ID_PREFIX_MIN = 8;
const SELECTORS_MAX = 1_000;

/** Shared-limit units reserved for a long-waiting run, and its number of attempts. */
interface ReservedUnits {
  readonly units: Units;
  readonly attempts: number;
}

export class Roster {
  readonly #nodes = new Map<string, NodeSlots>();
  /** By executor name, which for workers includes the queue. */
  readonly #pools = new Map<string, NodePool>();
  /** The number of nodes that match a selector, until a node's row changes. */
  readonly #matching = new Map<string, number>();
  /** The nodes that may have orphans, so that a duplicate result does not search thousands of workers. */
  readonly #withOrphans = new Set<string>();
  #workers = 0;
  #freeSlots = 0;
  /** By job uid: the slots in offers that are not yet applied. */
  readonly #offered = new Map<string, number>();
  /** False until a new leader's first sweep has loaded the registry; nodes may be missing until then. */
  #isLoaded = true;
  readonly #onChange: () => void;
  keptUnits: readonly ReservedUnits[] = [];

  /** `onChange` is called when the set of nodes that take work, or what they offer, may have changed. */
  constructor(onChange = (): void => {}) {
    this.#onChange = onChange;
  }

  /** Adds or updates a node from its row, keeping its open attempts and reservations. */
  register(row: NodeRow): void {
    const known = this.#nodes.get(row.node);
    // A new session proves that the node is alive; an existing one needs a heartbeat.
    const isHeard = known !== undefined && (known.isLive || known.row.session !== row.session);
    const entry = new NodeSlots(row, { isLive: isHeard, isAwaited: !isHeard }, known);
    entry.isLive &&= entry.mayWork;
    entry.isAwaited &&= entry.mayWork;
    if (known !== undefined) this.#unlist(known);
    this.#nodes.set(row.node, entry);
    this.#list(entry);
    this.#onChange();
  }

  /** Adds the nodes that the first sweep read and no event has updated since. */
  load(found: readonly NodeRow[]): void {
    this.#isLoaded = true;
    for (const row of found) this.register(row);
  }

  forget(node: string): void {
    const entry = this.#nodes.get(node);
    if (entry !== undefined) this.#unlist(entry);
    this.#nodes.delete(node);
    this.#withOrphans.delete(node);
  }

  /**
   * Updates a node's liveness, and returns true if `isLive` or `isAwaited` changed. `isLive`: it was heard recently and
   * takes work. `isAwaited`: this leader is too new to have heard it. `isFull`: only low disk space keeps it from
   * taking work.
   */
  setLive(node: string, isLive: boolean, { isAwaited = false, isFull = false } = {}): boolean {
    const entry = this.#nodes.get(node);
    if (entry === undefined) return false;
    const { isLive: wasLive, isAwaited: wasAwaited } = entry;
    entry.isLive = isLive && entry.mayWork;
    entry.isAwaited = isAwaited && entry.mayWork;
    entry.isFull = isFull;
    const hasChanged = entry.isLive !== wasLive || entry.isAwaited !== wasAwaited;
    this.#recount(entry);
    if (hasChanged) this.#onChange();
    return hasChanged;
  }

  opened(node: string, execution: string): void {
    const entry = this.#nodes.get(node);
    if (entry?.open.add(execution)) this.#recount(entry);
  }

  closed(node: string, execution: string): void {
    const entry = this.#nodes.get(node);
    if (entry?.open.delete(execution)) this.#recount(entry);
  }

  /** Keeps counting the slots of a deleted job's attempts, whose rows are about to be purged. */
  orphan(uid: string): void {
    for (const entry of this.#nodes.values()) {
      for (const execution of entry.open) {
        if (!execution.startsWith(`${uid}-`)) continue;
        entry.open.delete(execution);
        entry.orphans.add(execution);
        this.#withOrphans.add(entry.nodeId);
        entry.orphansMax = Number.POSITIVE_INFINITY;
        this.#recount(entry);
      }
    }
  }

  orphanEnded(execution: string): void {
    for (const node of this.#withOrphans) {
      const entry = this.#nodes.get(node) as NodeSlots;
      if (entry.orphans.delete(execution)) this.#recount(entry);
      if (entry.orphans.size === 0) this.#withOrphans.delete(node);
    }
  }

  /** Caps the orphans by the attempt count that the node reports (`held`), since some may never have reached it. */
  boundOrphans(node: string, boot: number, held: number): void {
    const entry = this.#nodes.get(node);
    if (entry?.row.boot !== boot || entry.orphans.size === 0) return;
    entry.orphansMax = Math.max(0, held - entry.open.size);
    if (held === 0) entry.orphans.clear();
    this.#recount(entry);
  }

  /** Whether a new run can acquire its units without taking those reserved for older runs. */
  hasUnitsLeft(limits: readonly SharedLimit[], { limits: wanted }: JobOfRun, nowMs: number, targets: number): boolean {
    const left = this.keptUnits.reduce<readonly SharedLimit[]>(
      (rest, kept) => withRunStarted(rest, kept.units, nowMs, kept.attempts),
      limits,
    );
    return hasUnits(left, wanted, nowMs, targets);
  }

  /** `offeredTo` is the job's uid if the slots are offered to it rather than to particular runs. */
  reserve(targets: readonly Target[], offeredTo?: string): void {
    this.#changeReserved(targets, 1, offeredTo);
  }

  release(targets: readonly Target[], offeredTo?: string): void {
    this.#changeReserved(targets, -1, offeredTo);
  }

  offeredTo(uid: string): number {
    return this.#offered.get(uid) ?? 0;
  }

  /**
   * Returns up to `count` free slots, or null if the job has no live worker, or shares one with another job. Omits the
   * workers whose declared types have no work.
   */
  freeWorkerSlots(
    job: JobOfRun,
    count: number,
    hasWork: (types: ReadonlySet<string>) => boolean,
  ): readonly Target[] | null {
    const required = requirementsOf(job);
    const pool = this.#pools.get(required.executor);
    if (pool === undefined || pool.shared > 0 || !this.#isLoaded) return null;
    const isMatch = (worker: NodeSlots): boolean => {
      const types = declaredTypes(worker.row, job.name);
      return mayTakeSomeType(worker, required) && (types === undefined || hasWork(types));
    };
    const targets: Target[] = [];
    let worker = pool.emptiest(isMatch);
    for (; worker !== undefined && worker.freeSlots > 0 && targets.length < count; worker = pool.emptiest(isMatch)) {
      targets.push({ node: worker.nodeId, session: worker.row.session });
      worker.reserved += 1;
      this.#recount(worker);
    }
    this.release(targets);
    return worker === undefined ? null : targets;
  }

  /** Returns the run types of the job's workers: of all, or of those that match and have a free slot. */
  typesOfWorkers(job: JobOfRun, which: 'connected' | 'free'): TypeFilter {
    const required = requirementsOf(job);
    const pool = this.#pools.get(required.executor);
    if (which === 'connected') return typesAmong(pool?.nodes ?? [], job.name, () => true);
    if (job.executor !== 'worker' || !pool?.typed) return undefined;
    return typesAmong(pool.withFreeSlots(), job.name, (worker) => mayTakeSomeType(worker, required));
  }

  /** Whether a worker with declared types has an open session for the job. */
  hasTypedWorker(job: JobOfRun): boolean {
    return (this.#pools.get(requirementsOf(job).executor)?.typed ?? 0) > 0;
  }

  /** Chooses nodes for a whole run, by tags, `targets` and free slots. The `preferred` worker is tried first. */
  place(job: JobOfRun, defaultTargets: 'all' | number, random: Random, preferred?: string): Placed {
    const required = requirementsOf(job);
    return this.#place(job, required, wantedTargets(required.count, job.targets, defaultTargets), random, preferred);
  }

  /** Chooses a node for one retried target: the `node` that it waits for, or any matching node that is not taken. */
  placeOne(job: JobOfRun, node: string | null, random: Random, isTaken?: IsTaken, preferred?: string): Placed {
    if (node === null) return this.#place(job, requirementsOf(job), 1, random, preferred, isTaken);
    const entry = this.#isLoaded ? this.#nodes.get(node) : undefined;
    return this.#placeAmong(entry === undefined ? [] : [entry], 1, random);
  }

  /** Returns the names of matching nodes that take no work because their disks are nearly full. */
  fullFor(job: JobOfRun): readonly string[] {
    return this.#namesFor(job, ({ isFull }) => isFull);
  }

  drainedFor(job: JobOfRun): readonly string[] {
    return this.#namesFor(job, ({ row }) => row.isDrained === true && row.isOpen).sort();
  }

  /** Counts matching nodes by why they cannot take the job. */
  lackFor(job: JobOfRun): NodeShortage {
    const required = requirementsOf(job);
    const isMatch = (node: NodeSlots): boolean => node.row.isOpen && node.slots > 0 && isSelected(node, required);
    const selector = JSON.stringify([required.tags, required.node]);
    const matching = this.#matching.get(selector) ?? [...this.#nodes.values()].filter(isMatch).length;
    lruSet(this.#matching, selector, matching, SELECTORS_MAX);
    const withExecutor = [...(this.#pools.get(required.executor)?.nodes ?? [])].filter(isMatch);
    const capable = withExecutor.filter((node) => mayTake(node, required));
    const undrained = capable.filter(({ row }) => row.isDrained !== true);
    const full = undrained.filter(({ isFull, freeSlots }) => isFull || freeSlots === 0).length;
    const diskFull = undrained.filter(({ isFull, row }) => isFull && row.isDiskFull).length;
    const lack = { matching, full, drained: capable.length - undrained.length, ...(diskFull > 0 && { diskFull }) };
    const incapable = matching - capable.length;
    const type = capable.length === 0 && lackingType(job, matching, withExecutor.length > 0);
    return { ...lack, ...(incapable > 0 && { incapable }), ...type };
  }

  /** Adds the lost agent, if any. A frequent job misses times even before that agent's session is closed. */
  lackToRecord(state: State, job: JobOfRun): NodeShortage {
    const lack = this.lackFor(job);
    if (job.executor === 'worker') return lack;
    const required = requirementsOf(job);
    let lostNode: string | undefined;
    for (const node of this.#nodes.values()) {
      const { row } = node;
      if (node.slots === 0 || !mayTake(node, required)) continue;
      if (node.isLive || node.isAwaited || node.isFull) return lack;
      if ((lostNode === undefined || row.name < lostNode) && isExpectedAgent(state, row)) lostNode = row.name;
    }
    return lostNode === undefined ? lack : { ...lack, lostNode };
  }

  /** Finds a node by name or id prefix. If several share the name, prefers one with an open session. */
  find(name: string): NodeRow | undefined {
    const named = this.rows.filter((row) => row.name === name);
    if (named.length > 0) return named.find(({ isOpen }) => isOpen) ?? named[0];
    const [first, second] = name.length < ID_PREFIX_MIN ? [] : this.rows.filter(({ node }) => node.startsWith(name));
    return second === undefined ? first : undefined;
  }

  /** Whether the node is believed to take work once it has a free slot. */
  takesWork(node: string): boolean {
    const entry = this.#nodes.get(node);
    return entry !== undefined && (entry.isLive || entry.isAwaited);
  }

  /** Whether the node has not been heard recently, so that it and its attempts may be dead. */
  isSilent(node: string): boolean {
    const entry = this.#nodes.get(node);
    return entry === undefined || !(entry.isLive || entry.isFull || entry.row.isDrained === true);
  }

  /** Whether another run of the same job has an attempt on the node. */
  hasOtherRunOn(run: string, node: string): boolean {
    const [uid] = partsOfRun(run);
    for (const execution of this.#nodes.get(node)?.open ?? [])
      if (execution.startsWith(`${uid}-`) && !execution.startsWith(`${run}-`)) return true;
    return false;
  }

  node(node: string): Readonly<NodeSlots> | undefined {
    return this.#nodes.get(node);
  }

  /** Returns undefined for a forgotten node. */
  row(node: string): NodeRow | undefined {
    return this.#nodes.get(node)?.row;
  }

  /** A placement examines all agents, and rarely many workers, so a turn allows few in a large cluster. */
  get placementsPerTurn(): number {
    return Math.ceil(NODES_PER_TURN / Math.max(1, this.#nodes.size - 0.95 * this.#workers));
  }

  get freeSlots(): number {
    return this.#freeSlots;
  }

  /** No node takes work, and the leader is no longer waiting for any node's first heartbeat. */
  get hasNoLiveNode(): boolean {
    for (const entry of this.#nodes.values()) if (entry.isLive || entry.isAwaited) return false;
    return true;
  }

  /** The tags of each node with an open session and slots. */
  get tagsPresent(): readonly { readonly tags: Tags }[] {
    return [...this.#nodes.values()].filter(({ row, slots }) => row.isOpen && slots > 0);
  }

  get size(): number {
    return this.#nodes.size;
  }

  get rows(): readonly NodeRow[] {
    return [...this.#nodes.values()].map((entry) => entry.row);
  }

  /** Forgets all nodes until a new leader has loaded the registry. */
  clear(): void {
    this.#nodes.clear();
    this.#withOrphans.clear();
    this.#pools.clear();
    this.#matching.clear();
    this.#offered.clear();
    this.#workers = 0;
    this.#freeSlots = 0;
    this.keptUnits = [];
    this.#isLoaded = false;
  }

  #changeReserved(targets: readonly Target[], sign: 1 | -1, offeredTo: string | undefined): void {
    targets.forEach(({ node }, position) => {
      const entry = this.#nodes.get(node);
      if (entry === undefined) return;
      entry.reserved = Math.max(0, entry.reserved + sign);
      if (targets[position + 1]?.node !== node) this.#recount(entry);
    });
    if (offeredTo === undefined) return;
    const offered = this.offeredTo(offeredTo) + sign * targets.length;
    if (offered > 0) this.#offered.set(offeredTo, offered);
    else this.#offered.delete(offeredTo);
  }

  #list(entry: NodeSlots): void {
    this.#matching.clear();
    if (entry.isWorker) this.#workers += 1;
    for (const executor of entry.executors) {
      const pool = this.#pools.getOrInsertComputed(executor, () => new NodePool());
      pool.nodes.add(entry);
      if (entry.executors.length > 1) pool.shared += 1;
      if (entry.row.types !== undefined) pool.typed += 1;
    }
    this.#recount(entry);
  }

  #unlist(entry: NodeSlots): void {
    this.#matching.clear();
    if (entry.isWorker) this.#workers -= 1;
    entry.isLive = false;
    this.#recount(entry);
    for (const executor of entry.executors) {
      const pool = this.#pools.get(executor) as NodePool;
      pool.nodes.delete(entry);
      if (entry.executors.length > 1) pool.shared -= 1;
      if (entry.row.types !== undefined) pool.typed -= 1;
      if (pool.nodes.size === 0) this.#pools.delete(executor);
    }
  }

  /** Call after any change to a node's liveness or free slots. */
  #recount(entry: NodeSlots): void {
    const free = entry.isLive ? entry.freeSlots : null;
    if (free === entry.counted) return;
    this.#freeSlots += (free ?? 0) - (entry.counted ?? 0);
    if (entry.isWorker)
      for (const executor of entry.executors) this.#pools.get(executor)?.move(entry, entry.counted, free);
    entry.counted = free;
  }

  #place(
    job: JobOfRun,
    required: Requirements,
    wanted: number | 'all',
    random: Random,
    preferred?: string,
    isTaken?: IsTaken,
  ): Placed {
    const pool = this.#pools.get(required.executor);
    if (pool === undefined || !this.#isLoaded) return { type: 'no-target' };
    const isMatch = (node: NodeSlots): boolean => mayTake(node, required) && !isTaken?.(node.nodeId);
    if (job.executor !== 'worker' || wanted !== 1)
      return this.#placeAmong([...pool.nodes].filter(isMatch), wanted, random);
    // A queue may have thousands of workers, so its pool keeps them in order.
    const first = preferred === undefined ? undefined : this.#nodes.get(preferred);
    const worker = first?.isLive && isMatch(first) ? first : pool.emptiest(isMatch);
    if (worker === undefined) return { type: 'no-target' };
    return worker.freeSlots > 0 ? { type: 'placed', targets: [this.#target(worker.nodeId)] } : { type: 'no-slot' };
  }

  #placeAmong(nodes: readonly NodeSlots[], wanted: number | 'all', random: Random): Placed {
    const placement = placeRun(nodes, wanted, random);
    if (placement.type !== 'placed') return placement;
    return { type: 'placed', targets: placement.nodes.map((node) => this.#target(node)) };
  }

  #namesFor(job: JobOfRun, isListed: (node: NodeSlots) => boolean): string[] {
    const required = requirementsOf(job);
    return [...this.#nodes.values()]
      .filter((node) => isListed(node) && node.slots > 0 && mayTake(node, required))
      .map(({ name }) => name);
  }

  #target(node: string): Target {
    return { node, session: (this.#nodes.get(node) as NodeSlots).row.session };
  }
}
