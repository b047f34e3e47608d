/**
 * Who is a member, who lives, and who has gone. A node's session is opened by its hello and closed when it leaves or
 * was silent for too long; one that drains stays a member and gets nothing new; an agent or a removed server that has
 * been gone for long is forgotten. All of it is proposed: the registry changes when the entry is applied.
 *
 *   hello ──► open-session ──► welcome     leave ──► close-session ──► left     gone for long ──► forget-nodes
 *   heartbeat ──► welcome, if the lease wants it     silent ──► close-session
 */
import { rateLimited } from '../base/rate-limited.ts';
import type { Log } from '../base/telemetry.ts';
import type { Clock } from '../base/time.ts';
import type { FromNode, NodeState, ToNode } from '../executors/protocol.ts';
import type { ClusterTime } from '../scheduler/leader/cluster-time.ts';
import type { Command, Target } from '../scheduler/state/command.ts';
import type { StateEvent } from '../scheduler/state/event.ts';
import { isAtLevel } from '../scheduler/state/feature-level.ts';
import { keys } from '../scheduler/state/row-keys.ts';
import type { NodeRow } from '../scheduler/state/rows.ts';
import type { State } from '../scheduler/state/state.ts';
import { Pulse } from './pulse.ts';

export interface SessionsOptions {
  /** The leader. */
  readonly node: string;
  readonly state: State;
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly log: Log;
  /** Silent for longer, a node is given up. */
  readonly downMs: number;
  /** Whether no other leader can have given up a node by the end of a lease that begins now. */
  readonly mayGrant: () => boolean;
  /** How long no leader gives up a node that is heard now. */
  readonly keptMs: () => number;
  /** May get lost. */
  readonly toNode: (node: string, message: ToNode) => void;
  /** Whether it belongs to the servers of the cluster, gone or not. */
  readonly isServer: (node: string) => boolean;
  /** May come to nothing. */
  readonly propose: (command: Command) => void;
}

type Said<Type extends FromNode['type']> = Extract<FromNode, { readonly type: Type }>;
type Happened<Type extends StateEvent['type']> = Extract<StateEvent, { readonly type: Type }>;

interface Opening {
  readonly boot: number;
  /** When the node sent the newest word that was heard meanwhile, by its own clock. */
  readonly sentAtMs: number;
  /** Then it is proposed again. */
  readonly untilMs: number;
}

interface Closing {
  readonly session: number;
  readonly hasLeft: boolean;
  readonly proposedMs: number;
}

/** A node that was silent for so long gets nothing new: two and a half heartbeats. */
const LIVE_MS = 2_500;
/** Each beacon calls those that a new leader has not heard: three of them. */
const AWAITED_MS = 1_500;
const OPENING_MS = 1_000;
const LOSSES_PER_MINUTE = 20;
/** A node that leaves says it every 200 ms, and waits for 1.5 s. */
const LEAVING_AGAIN_MS = 450;
/** How long a node is shown that has left, and one that was given up (as Serf does). */
const LEFT_KEPT_MS = 10 * 60_000;
const FAILED_KEPT_MS = 24 * 3_600_000;
/** One that is drained: it must still be so when its machine has been repaired. */
const DRAINED_KEPT_MS = 7 * 24 * 3_600_000;
/** The rest follows with the next review. */
const FORGOTTEN_PER_COMMAND = 100;
/** In a larger cluster the others follow with their heartbeats. */
const NOTED_AT_ONCE = 100;

export class Sessions {
  readonly #options: SessionsOptions;
  readonly #pulse: Pulse;
  /** Nodes whose session is being opened. */
  readonly #opening = new Map<string, Opening>();
  /** Nodes whose session is being closed. Its entry may be on its way, so nothing they say keeps it open. */
  readonly #closing = new Map<string, Closing>();
  /** Boots that start nothing any more, by node. */
  readonly #draining = new Map<string, number>();
  /** What nodes have said that they have, by node: below level 7 no row can say it. */
  readonly #executors = new Map<string, readonly string[]>();
  /** Nodes whose disks could not take what comes of new work. */
  readonly #full = new Set<string>();

  /** Where NATS was away for long, all nodes are given up together. */
  readonly #losses: Pick<Log, 'warn'>;

  constructor(options: SessionsOptions) {
    this.#options = options;
    this.#losses = rateLimited(options.log, options.clock, LOSSES_PER_MINUTE);
    this.#pulse = new Pulse({ liveMs: LIVE_MS, awaitedMs: AWAITED_MS, downMs: options.downMs });
  }

  /** This server leads from now on, or no longer: what belongs to an older term is void. */
  restart(): void {
    this.#opening.clear();
    this.#closing.clear();
    this.#draining.clear();
    this.#executors.clear();
    this.#full.clear();
    this.#pulse.restart(this.#monotonicMs);
  }

  /** Before anything that is done now. Tells whether this leader stood still until then. */
  awake(): boolean {
    return this.#pulse.awake(this.#monotonicMs);
  }

  hello(message: Said<'hello'>): void {
    const { node, boot, sentAtMs } = message;
    const row = this.row(node);
    // A late hello, or a copied directory: no proof that the newer boot lives, and not worth an entry.
    if (row !== undefined && (row.boot > boot || isOver(row, boot))) return;
    const isOpen = row?.isOpen === true && row.boot === boot;
    if (isOpen && this.#isClosing(row)) return;
    this.#hearLoad(message);
    if (!isOpen) return this.#open(message, message);
    this.#noteExecutors(row, message);
    this.#welcome(row, sentAtMs);
  }

  heartbeat(message: Said<'heartbeat'>): void {
    const { node, boot, sentAtMs } = message;
    const row = this.row(node);
    if (row === undefined || row.boot !== boot || isOver(row, boot) || this.#isClosing(row)) return;
    this.#hearLoad(message);
    if (!row.isOpen) return this.#open(row, message);
    this.#noteExecutors(row, message);
    if (message.isContent !== true) this.#welcome(row, sentAtMs);
  }

  leave({ node, boot, session }: Said<'leave'>): void {
    const row = this.row(node);
    if (row === undefined || row.session > session || (row.session === session && !row.isOpen)) {
      return this.#sayLeft(node, boot, session);
    }
    // A session that is not known here: whoever opened it leads now.
    if (row.session !== session || row.boot !== boot) return;
    this.#draining.set(node, boot);
    const closing = this.#closing.get(node);
    const isSaidAgain = closing?.session === session && closing.hasLeft;
    if (isSaidAgain && this.#monotonicMs - closing.proposedMs < LEAVING_AGAIN_MS) return;
    this.#close(row, true);
  }

  /** Proof of life, whatever else it is. */
  heard(node: string): void {
    this.#pulse.heard(node, this.#monotonicMs);
  }

  opened({ node, boot, session }: Happened<'session-opened'>): void {
    this.#options.log.info('session opened', { peer: this.#nameOf(node), session });
    this.#closing.delete(node);
    const opening = this.#opening.get(node);
    if (opening === undefined || opening.boot > boot) return;
    this.#opening.delete(node);
    // Opened for an earlier leader: the node's next hello is answered.
    if (opening.boot === boot) this.#welcome({ node, boot, session }, opening.sentAtMs);
  }

  closed({ node, session, hasLeft }: Happened<'session-closed'>): void {
    this.#closing.delete(node);
    const peer = this.#nameOf(node);
    if (hasLeft) this.#options.log.info('session closed: the node has left', { peer });
    else this.#losses.warn('session closed: the node was silent for too long', { peer });
    const row = this.row(node);
    if (hasLeft && row?.session === session) this.#sayLeft(node, row.boot, session);
  }

  forgotten({ node, name }: Happened<'node-forgotten'>): void {
    this.#options.log.info('node forgotten: it has been gone for long', { peer: name });
    this.#closing.delete(node);
    this.#draining.delete(node);
  }

  /** Nobody listens there: no more work, until it is heard again. */
  unheard(node: string): void {
    this.#pulse.unheard(node);
  }

  /** It takes work. */
  isLive(row: NodeRow): boolean {
    return this.isPresent(row) && !this.#full.has(row.node);
  }

  /** It is heard, and is not about to stop. */
  isPresent(row: NodeRow): boolean {
    return (
      row.isOpen &&
      !this.#isClosing(row) &&
      this.#draining.get(row.node) !== row.boot &&
      this.#pulse.isLive(row.node, this.#monotonicMs)
    );
  }

  /** It has too little room on its disk to take work. */
  isFull(row: NodeRow): boolean {
    return row.isOpen && this.#full.has(row.node);
  }

  /** The leader itself starts nothing any more: it is about to stop. */
  get isStopping(): boolean {
    const { node } = this.#options;
    const boot = this.#draining.get(node);
    return boot !== undefined && boot === this.row(node)?.boot;
  }

  /** This leader is too new to know whether it lives. */
  isAwaited(row: NodeRow): boolean {
    return row.isOpen && !this.#isClosing(row) && this.#pulse.isAwaited(row.node, this.#monotonicMs);
  }

  /** Looks at all who are registered: gives up those who are silent. */
  closeSilent(rows: readonly NodeRow[]): void {
    for (const row of rows) {
      const closing = this.#closing.get(row.node);
      const isClosing = closing?.session === row.session;
      // What is being closed and was not yet may have come to nothing: it is proposed again.
      if (!row.isOpen || !(isClosing || this.#pulse.isDown(row.node, this.#monotonicMs))) continue;
      this.#close(row, isClosing && closing.hasLeft);
    }
    this.#keep(new Set(rows.map((row) => row.node)));
  }

  /** `busy` are nodes on which executions are open, read after the rows. */
  forgetGone(rows: readonly NodeRow[], busy: ReadonlySet<string>): void {
    const nowMs = this.#nowMs;
    const gone: Target[] = [];
    const present = openNames(rows);
    for (const { node, name, session, isOpen, closedMs, hasLeft, isDrained } of rows) {
      if (isOpen || this.#options.isServer(node) || busy.has(node)) continue;
      // Rows of earlier builds do not say since when: they have been gone for long enough.
      const goneMs = nowMs - (closedMs ?? 0);
      // Another node has its name: it was replaced, or started anew without its disk, and never comes back.
      const isReplaced = present.has(name);
      const keptMs = isDrained ? DRAINED_KEPT_MS : hasLeft ? LEFT_KEPT_MS : FAILED_KEPT_MS;
      if (isReplaced || goneMs > keptMs) gone.push({ node, session });
      if (gone.length === FORGOTTEN_PER_COMMAND) break;
    }
    if (gone.length > 0) this.#options.propose({ type: 'forget-nodes', nowMs, nodes: gone });
  }

  row(node: string): NodeRow | undefined {
    return this.#options.state.get<NodeRow>(keys.node(node));
  }

  #hearLoad({ node, boot, isDraining, shortage, executors }: Said<'hello'> | Said<'heartbeat'>): void {
    this.heard(node);
    if (executors !== undefined) this.#executors.set(node, executors);
    if (shortage?.isScarce === true) this.#full.add(node);
    else this.#full.delete(node);
    if (isDraining) this.#draining.set(node, boot);
    else if (this.#draining.get(node) !== boot) this.#draining.delete(node);
  }

  #open(
    declared: Omit<Extract<Command, { type: 'open-session' }>, 'type' | 'nowMs'>,
    { sentAtMs, isDraining, executors = declared.executors }: Said<'hello'> | Said<'heartbeat'>,
  ): void {
    // It starts nothing any more, and its results are taken without a session. But only a session says which server has a worker.
    if (isDraining && declared.via === undefined) return;
    const { node, boot, name, isServer, tags, slots, version, knownLevel = 1, address } = declared;
    const { machine, outlivedMs, via } = declared;
    const nowMs = this.#monotonicMs;
    const opening = this.#opening.get(node);
    if (opening !== undefined && opening.untilMs > nowMs) {
      if (opening.boot > boot) return;
      if (opening.boot === boot) {
        this.#opening.set(node, { ...opening, sentAtMs: Math.max(opening.sentAtMs, sentAtMs) });
        return;
      }
    }
    this.#opening.set(node, { boot, sentAtMs, untilMs: nowMs + OPENING_MS });
    const ability = executors !== undefined && isAtLevel(this.#options.state, 7) ? { executors } : {};
    const start = machine !== undefined && isAtLevel(this.#options.state, 9) ? { machine } : {};
    const self = { node, boot, name, isServer, tags, slots, version, knownLevel, address, ...ability, ...start };
    const way = via !== undefined && isAtLevel(this.#options.state, 9) ? { via } : {};
    const outlived = outlivedMs !== undefined && isAtLevel(this.#options.state, 9) ? { outlivedMs } : {};
    this.#options.propose({ type: 'open-session', nowMs: this.#nowMs, ...self, ...way, ...outlived });
  }

  /** The entry that lets rows say it is in the log: jobs need not wait for the next heartbeats. */
  levelRaised(rows: readonly NodeRow[]): void {
    const left = rows.filter(({ isOpen, node, executors }) => isOpen && !executors && this.#executors.has(node));
    for (const { node, session } of left.slice(0, NOTED_AT_ONCE)) {
      const executors = this.#executors.get(node) ?? [];
      this.#options.propose({ type: 'note-executors', nowMs: this.#nowMs, node, session, executors });
    }
  }

  /** Also of a session that was opened before the cluster could store them. Until the entry is applied it may be proposed twice. */
  #noteExecutors({ node, session, executors: known }: NodeRow, { executors }: NodeState): void {
    if (executors === undefined || !isAtLevel(this.#options.state, 7) || executors.join() === known?.join()) return;
    this.#options.propose({ type: 'note-executors', nowMs: this.#nowMs, node, session, executors });
  }

  #close({ node, session }: NodeRow, hasLeft: boolean): void {
    this.#closing.set(node, { session, hasLeft, proposedMs: this.#monotonicMs });
    this.#options.propose({ type: 'close-session', nowMs: this.#nowMs, node, session, hasLeft });
  }

  /** Its close-session is on its way: to be answered now would let it start what is about to be given up. */
  #isClosing({ node, session }: NodeRow): boolean {
    return this.#closing.get(node)?.session === session;
  }

  /** `sentAtMs` is when the node sent what this answers. Without an answer it says the same again. */
  #welcome({ node, boot, session }: Pick<NodeRow, 'node' | 'boot' | 'session'>, sentAtMs: number): void {
    if (!this.#options.mayGrant()) return;
    const [leader, nowMs] = [this.#options.node, this.#nowMs];
    const keptMs = this.#options.keptMs();
    this.#options.toNode(node, { type: 'welcome', leader, boot, session, echoMs: sentAtMs, nowMs, keptMs });
  }

  #sayLeft(node: string, boot: number, session: number): void {
    this.#options.toNode(node, { type: 'left', boot, session });
  }

  /** Drops what is noted about nodes that are neither registered nor getting a session. */
  #keep(registered: ReadonlySet<string>): void {
    this.#pulse.keep(registered, this.#monotonicMs);
    for (const notes of [this.#closing, this.#draining, this.#executors, this.#full])
      for (const node of notes.keys()) if (!registered.has(node) && !this.#opening.has(node)) notes.delete(node);
  }

  #nameOf(node: string): string {
    return this.row(node)?.name ?? node;
  }

  get #monotonicMs(): number {
    return this.#options.clock.monotonic();
  }

  get #nowMs(): number {
    return this.#options.time.stampMs(this.#options.state.meta.loggedMs);
  }
}

/** This boot has left, for good: what it says now was sent before. */
function isOver(row: NodeRow, boot: number): boolean {
  return row.hasLeft && row.boot === boot;
}

/** Names that nodes have which are there: one that is gone under such a name was replaced. */
export function openNames(nodes: readonly NodeRow[]): ReadonlySet<string> {
  return new Set(nodes.filter(({ isOpen }) => isOpen).map(({ name }) => name));
}
