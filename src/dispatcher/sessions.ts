/**
 * Manages node sessions on the leader. A session is the period in which a node can be given work: it opens with the
 * node's `hello`, and closes when the node leaves or stays silent for too long. A draining node keeps its session but
 * receives no new work. Agents and removed servers that have long been gone are forgotten. Every change goes through
 * the Raft log. `boot` is a node's incarnation number, which grows each time its process starts.
 *
 *   hello ──► open-session ──► welcome     leave ──► close-session ──► left     long gone ──► forget-nodes
 *   heartbeat ──► welcome, if the lease needs renewing     silent ──► close-session
 *
 * A node older than the previous release gets no session. If it already has one, it gets no new work, and keeps its lease only
 * until its running attempts have ended.
 */

import type { Clock } from '../base/clock.ts';
import { definedFields } from '../base/defined-fields.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { Log } from '../base/telemetry.ts';
import type { FromNode, NodeState, ToNode } from '../executors/protocol.ts';
import type { Roster } from '../scheduler/leader/cache/roster.ts';
import type { ClusterTime } from '../scheduler/leader/cluster-time.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { COMMAND_ITEMS_MAX, type Command, type Target } from '../scheduler/state/model/command.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import { OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import { episodesOf, findEpisode } from '../scheduler/state/notifications/cluster-problems.ts';
import { FailureDetector } from './failure-detector.ts';

export interface SessionsOptions {
  /** The leader's node id. */
  readonly node: string;
  readonly state: State;
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly log: Log;
  readonly downMs: number;
  /** Whether it is safe to grant a lease now: no other leader could declare the node down before it expires. */
  readonly mayGrant: () => boolean;
  /** Returns how long a node heard from now is safe from being declared down by any leader. */
  readonly keptMs: () => number;
  /** Best-effort delivery. */
  readonly toNode: (node: string, message: ToNode) => void;
  /** Whether the node is one of the cluster's servers, reachable or not. */
  readonly isServer: (node: string) => boolean;
  /** The proposal may be dropped. */
  readonly propose: (command: Command) => void;
}

type NodeMessage<Type extends FromNode['type']> = Extract<FromNode, { readonly type: Type }>;
type EventOf<Type extends StateEvent['type']> = Extract<StateEvent, { readonly type: Type }>;

interface Opening {
  readonly boot: number;
  /** When the node sent its latest `hello` or heartbeat, on its own clock. */
  readonly sentAtMs: number;
  /** After this time, `open-session` is proposed again. */
  readonly untilMs: number;
}

interface Closing {
  readonly session: number;
  readonly hasLeft: boolean;
  readonly proposedMs: number;
}

/** A node that is silent for this long (2.5 heartbeats) receives no new work. */
const LIVE_MS = 2_500;
/** Time for a new leader to announce itself three times; each announcement prompts nodes to contact it. */
const AWAITED_MS = 1_500;
const OPENING_MS = 1_000;
const LOSSES_PER_MINUTE = 20;
const REFUSALS_PER_MINUTE = 4;
/** Minimum interval between proposals for one `leave`. The node repeats it every 200 ms and waits for 1.5 s. */
const LEAVE_RETRY_MS = 450;
/** How long a node stays listed after it has left or failed (as in Serf). */
const LEFT_KEPT_MS = 10 * 60_000;
const FAILED_KEPT_MS = 24 * 3_600_000;
/** A drained node is kept longer, so that it is still drained when its machine returns from repair. */
const DRAINED_KEPT_MS = 7 * 24 * 3_600_000;
/** Per thousand nodes. Any further ones are forgotten by the next periodic review. */
const FORGOTTEN_PER_COMMAND = 100;
/** A dead server may have hosted thousands of workers. Most of them return before their turn. */
const IDLE_CLOSED_PER_REVIEW = 300;

export class Sessions {
  readonly #options: SessionsOptions;
  readonly #detector: FailureDetector;
  readonly #opening = new Map<string, Opening>();
  /** Nodes whose session is being closed. The entry may be in flight, so no message from them can keep it open. */
  readonly #closing = new Map<string, Closing>();
  /** The incarnation of each node that is draining. */
  readonly #draining = new Map<string, number>();
  /** Nodes with too little disk space to store the results of new work. */
  readonly #full = new Set<string>();
  /** Workers that have stopped polling, but may return. */
  readonly #away = new Set<string>();

  /** Rate-limited, because a long NATS outage closes all sessions at once. */
  readonly #lossLog: Pick<Log, 'warn'>;
  readonly #refusalLog: Pick<Log, 'warn'>;
  #silencedMs = 0;
  /** The highest boot number that each server has reported to this leader. */
  readonly #serverBoots = new Map<string, number>();

  constructor(options: SessionsOptions) {
    this.#options = options;
    this.#lossLog = rateLimited(options.log, options.clock, LOSSES_PER_MINUTE);
    this.#refusalLog = rateLimited(options.log, options.clock, REFUSALS_PER_MINUTE);
    this.#detector = new FailureDetector({ liveMs: LIVE_MS, awaitedMs: AWAITED_MS, downMs: options.downMs });
  }

  /** Discards all state from the previous term when this server gains or loses leadership. */
  restart(): void {
    this.#opening.clear();
    this.#closing.clear();
    this.#draining.clear();
    this.#full.clear();
    this.#away.clear();
    this.#serverBoots.clear();
    this.#detector.restart(this.#monotonicMs);
  }

  /** Call first on every wakeup. Returns true if the leader was stalled. */
  awake(): boolean {
    return this.#detector.awake(this.#monotonicMs);
  }

  hello(message: NodeMessage<'hello'>): void {
    const { node, boot, sentAtMs } = message;
    const row = this.row(node);
    // Ignore a delayed hello, or one from a copied data directory: it does not show that the current process is alive.
    if (row !== undefined && (row.boot > boot || hasLeftForGood(row, boot))) return;
    const isOpen = row?.isOpen === true && row.boot === boot;
    if (isOpen && this.#isClosing(row)) return;
    // Before it counts as heard, or the session of its previous process would never expire.
    if (!isOpen && isTooOld(message)) return this.#refuse(message);
    this.#recordStatus(message);
    if (!isOpen) return this.#open(message, message);
    this.#recordExecutors(row, message, message.slots);
    this.#welcome(row, sentAtMs);
  }

  heartbeat(message: NodeMessage<'heartbeat'>): void {
    const { node, boot, sentAtMs } = message;
    const row = this.row(node);
    if (row === undefined || row.boot !== boot || hasLeftForGood(row, boot) || this.#isClosing(row)) return;
    if (!row.isOpen && isTooOld(row)) return this.#refuse(row);
    this.#recordStatus(message);
    if (!row.isOpen) return this.#open(row, message);
    this.#recordExecutors(row, message);
    this.#recordDisk(row);
    if (message.isContent !== true) this.#welcome(row, sentAtMs);
  }

  /** Handles the heartbeats of a server's workers. Returns those whose liveness may differ from the roster's. */
  renewLeases({ node: server, boot, report, workers }: NodeMessage<'leases'>, roster: Roster): readonly NodeRow[] {
    const { node: leader, mayGrant, keptMs, toNode, propose } = this.#options;
    const monotonicMs = this.#monotonicMs;
    const declined: number[] = [];
    const changed: NodeRow[] = [];
    const stalls: (Target & { readonly isStalled: boolean })[] = [];
    workers.forEach(([node, session, held, presence], position) => {
      const known = roster.node(node);
      const row = known?.row ?? this.row(node);
      if (row?.session !== session || !row.isOpen || this.#isClosing(row)) {
        declined.push(position);
        return;
      }
      this.#detector.heard(row.node, monotonicMs);
      if (known?.orphans.size !== 0) roster.boundOrphans(node, row.boot, held);
      if (known?.isLive !== (presence === 'ready')) changed.push(row);
      if (presence === 'leaving') this.#draining.set(row.node, row.boot);
      const isStalled = presence === 'stalled';
      if (isStalled !== (row.isStalled === true)) stalls.push({ node, session, isStalled });
      if (presence === 'away' || isStalled) this.#away.add(row.node);
      else this.#away.delete(row.node);
    });
    // The next report repeats whatever is omitted or dropped.
    if (stalls.length > 0)
      propose({ type: 'note-stalls', nowMs: this.#nowMs, workers: stalls.slice(0, COMMAND_ITEMS_MAX) });
    if (mayGrant())
      toNode(server, { type: 'leases-renewed', leader, boot, report, nowMs: this.#nowMs, keptMs: keptMs(), declined });
    return changed;
  }

  leave({ node, boot, session }: NodeMessage<'leave'>): void {
    const row = this.row(node);
    if (row === undefined || row.session > session || (row.session === session && !row.isOpen)) {
      return this.#sendLeft(node, boot, session);
    }
    // An unknown session must have been opened by a newer leader.
    if (row.session !== session || row.boot !== boot) return;
    this.#draining.set(node, boot);
    const closing = this.#closing.get(node);
    const isRepeat = closing?.session === session && closing.hasLeft;
    if (isRepeat && this.#monotonicMs - closing.proposedMs < LEAVE_RETRY_MS) return;
    this.#close(row, true);
  }

  heard(node: string): void {
    this.#detector.heard(node, this.#monotonicMs);
  }

  opened({ node, boot, session }: EventOf<'session-opened'>): void {
    this.#options.log.info('session opened', { peer: this.#nameOf(node), session });
    this.#closing.delete(node);
    const opening = this.#opening.get(node);
    if (opening === undefined || opening.boot > boot) return;
    this.#opening.delete(node);
    // If an earlier leader proposed the session, the node's next hello gets the welcome instead.
    if (opening.boot === boot) this.#welcome({ node, boot, session }, opening.sentAtMs);
  }

  closed({ node, session, hasLeft }: EventOf<'session-closed'>): void {
    this.#closing.delete(node);
    const peer = this.#nameOf(node);
    const row = this.row(node);
    if (hasLeft) this.#options.log.info('session closed: the node has left', { peer });
    else if (row !== undefined && isTooOld(row)) this.#refuse(row);
    else this.#lossLog.warn('session closed: the node was silent for too long', { peer });
    if (hasLeft && row?.session === session) this.#sendLeft(node, row.boot, session);
  }

  forgotten({ node, name }: EventOf<'node-forgotten'>): void {
    this.#options.log.info('node forgotten after a long absence', { peer: name });
    this.#closing.delete(node);
    this.#draining.delete(node);
    this.#serverBoots.delete(node);
  }

  /** Call when a message to the node had no subscriber. The node gets no more work until it is heard from again. */
  unreachable(node: string): void {
    this.#detector.unreachable(node);
  }

  /** Returns the nodes that have fallen silent since the last call. */
  takeSilenced(): readonly string[] {
    const fromMs = this.#silencedMs;
    this.#silencedMs = this.#monotonicMs;
    return this.#detector.silenced(fromMs, this.#silencedMs);
  }

  isLive(row: NodeRow): boolean {
    return this.isPresent(row) && !this.#full.has(row.node) && !this.#away.has(row.node) && !isTooOld(row);
  }

  /** Whether the node is reachable and not about to stop. */
  isPresent(row: NodeRow): boolean {
    return (
      row.isOpen &&
      !this.#isClosing(row) &&
      this.#draining.get(row.node) !== row.boot &&
      this.#detector.isLive(row.node, this.#monotonicMs)
    );
  }

  /** Whether the row describes the server's latest process. A restart may have changed its build or its hold. */
  isCurrent(row: NodeRow): boolean {
    return this.#serverBoots.get(row.node) === row.boot;
  }

  /** Whether the node has too little disk space to take work. */
  isFull(row: NodeRow): boolean {
    return row.isOpen && this.#full.has(row.node);
  }

  /** Whether the leader's own node is draining. */
  get isStopping(): boolean {
    const { node } = this.#options;
    const boot = this.#draining.get(node);
    return boot !== undefined && boot === this.row(node)?.boot;
  }

  get awaitsNodes(): boolean {
    return this.#detector.isNew(this.#monotonicMs);
  }

  /** Whether this leader was elected too recently to know if the node is alive. */
  isAwaited(row: NodeRow): boolean {
    return row.isOpen && !this.#isClosing(row) && this.#detector.isAwaited(row.node, this.#monotonicMs);
  }

  /** `busy` lists the nodes with active attempts. Only some of the others are closed per call. */
  closeSilent(rows: readonly NodeRow[], busy: ReadonlySet<string>): void {
    const nowMs = this.#monotonicMs;
    let idleLeft = IDLE_CLOSED_PER_REVIEW;
    for (const row of rows) {
      const closing = this.#closing.get(row.node);
      const isClosing = closing?.session === row.session;
      const isRefused = isTooOld(row) && !busy.has(row.node) && this.isPresent(row);
      // An earlier `close-session` may have been dropped, so propose it again.
      if (!row.isOpen || !(isClosing || isRefused || this.#detector.isDown(row.node, nowMs))) continue;
      if (busy.has(row.node) || idleLeft-- > 0) this.#close(row, isClosing && closing.hasLeft);
    }
  }

  /** Forgets long-gone nodes. `busy` lists the nodes with active attempts, and must be read after `rows`. */
  forgetGone(rows: readonly NodeRow[], busy: ReadonlySet<string>): void {
    const nowMs = this.#nowMs;
    const gone: Target[] = [];
    const present = openNames(() => rows);
    // Forgetting a lost agent would end its problem with a false recovery.
    const isReportedDown = (subject: string): boolean =>
      findEpisode(episodesOf(this.#options.state), { kind: 'agent-down', subject })?.endedMs === null;
    for (const { node, name, session, closedMs, hasLeft, isDrained, isRetired } of rows.filter(
      ({ isOpen }) => !isOpen,
    )) {
      if (this.#options.isServer(node) || busy.has(node)) continue;
      // A row stored without `closedMs` counts as long gone.
      const goneMs = nowMs - (closedMs ?? 0);
      // If another node uses its name, this one was replaced or restarted with an empty disk, and will never return.
      const isReplaced = present.has(name);
      const keptMs = isDrained ? DRAINED_KEPT_MS : hasLeft ? LEFT_KEPT_MS : FAILED_KEPT_MS;
      if (isReplaced || isRetired || (goneMs > keptMs && !isReportedDown(name))) gone.push({ node, session });
      if (gone.length === FORGOTTEN_PER_COMMAND * Math.ceil(rows.length / 1_000)) break;
    }
    const { state, propose } = this.#options;
    const keepsLastSeen = gone.some(({ node }) => state.has(keys.agent(node)));
    if (gone.length > 0) propose({ type: 'forget-nodes', nowMs, nodes: gone, ...(keepsLastSeen && { keepsLastSeen }) });
  }

  row(node: string): NodeRow | undefined {
    return this.#options.state.get(keys.node(node));
  }

  #recordStatus({ node, boot, isDraining, isAway, shortage }: NodeMessage<'hello' | 'heartbeat'>): void {
    this.heard(node);
    if (boot > (this.#serverBoots.get(node) ?? 0) && this.#options.isServer(node)) this.#serverBoots.set(node, boot);
    if (shortage?.isScarce === true) this.#full.add(node);
    else this.#full.delete(node);
    if (isAway === true) this.#away.add(node);
    else this.#away.delete(node);
    if (isDraining) this.#draining.set(node, boot);
    else if (this.#draining.get(node) !== boot) this.#draining.delete(node);
  }

  #refuse({ node, name, version }: Pick<NodeRow, 'node' | 'name' | 'version'>): void {
    const remedy = `upgrade it to version 0.${OLDEST_LEVEL} or newer, and remove a lower hold-feature-level`;
    this.#refusalLog.warn(`a node is too old, and gets no work: ${remedy}`, { peer: name, version });
    this.#options.toNode(node, { type: 'refused-upgrade-this-node' });
  }

  #open(
    declared: Omit<Extract<Command, { type: 'open-session' }>, 'type' | 'nowMs'>,
    { sentAtMs, isDraining, executors = declared.executors }: NodeMessage<'hello' | 'heartbeat'>,
  ): void {
    // A draining node starts nothing, and needs no session to report results. A worker (an application connected
    // through the server `via`) still needs one, because the session records that server.
    if (isDraining && declared.via === undefined) return;
    const { node, boot, name, isServer, tags, slots, version, knownLevel = 1, address } = declared;
    const { machine, outlivedMs, via, sharing, types } = declared;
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
    const executorsField = executors !== undefined ? { executors } : {};
    const start = machine !== undefined ? { machine } : {};
    const self = { node, boot, name, isServer, tags, slots, version, knownLevel, address, ...executorsField, ...start };
    const viaField = via !== undefined ? { via } : {};
    const outlived = outlivedMs !== undefined ? { outlivedMs } : {};
    const agent = via === undefined ? this.#options.state.get(keys.agent(node)) : undefined;
    const isEphemeral = agent?.maxOfflineMs !== undefined || this.row(node)?.isRetired === true;
    const optional = {
      ...viaField,
      ...outlived,
      ...definedFields({ sharing, types }),
      ...(isEphemeral && { isEphemeral }),
    };
    this.#options.propose({ type: 'open-session', nowMs: this.#nowMs, ...self, ...optional });
  }

  /** Records a changed or missing executor list, or changed slots. It may be proposed more than once before the entry is applied. */
  #recordExecutors(row: NodeRow, { executors }: NodeState, slots = row.slots): void {
    const { node, session } = row;
    const resized = slots !== row.slots && { slots };
    if (executors === undefined || (!resized && executors.join() === row.executors?.join())) return;
    this.#options.propose({ type: 'note-executors', nowMs: this.#nowMs, node, session, executors, ...resized });
  }

  /** Lets every server explain why the node takes no work. The next heartbeat repeats a dropped proposal. */
  #recordDisk({ node, session, isDiskFull: wasFull }: NodeRow): void {
    const isDiskFull = this.#full.has(node);
    if (isDiskFull === (wasFull === true)) return;
    this.#options.propose({ type: 'note-disk', nowMs: this.#nowMs, node, session, isDiskFull });
  }

  #close({ node, session }: NodeRow, hasLeft: boolean): void {
    this.#closing.set(node, { session, hasLeft, proposedMs: this.#monotonicMs });
    this.#options.propose({ type: 'close-session', nowMs: this.#nowMs, node, session, hasLeft });
  }

  /** Whether `close-session` is in flight. A lease now would start attempts that are about to be declared lost. */
  #isClosing({ node, session }: NodeRow): boolean {
    return this.#closing.get(node)?.session === session;
  }

  /** Grants a lease from `sentAtMs`, when the node sent its message. Without an answer, the node sends it again. */
  #welcome({ node, boot, session }: Pick<NodeRow, 'node' | 'boot' | 'session'>, sentAtMs: number): void {
    if (!this.#options.mayGrant()) return;
    const [leader, nowMs] = [this.#options.node, this.#nowMs];
    const keptMs = this.#options.keptMs();
    this.#options.toNode(node, { type: 'welcome', leader, boot, session, echoMs: sentAtMs, nowMs, keptMs });
  }

  #sendLeft(node: string, boot: number, session: number): void {
    this.#options.toNode(node, { type: 'left', boot, session });
  }

  /** Drops the in-memory state of nodes that are neither registered nor opening a session. */
  prune(isRegistered: (node: string) => boolean): void {
    this.#detector.keep(isRegistered, this.#monotonicMs);
    for (const notes of [this.#closing, this.#draining, this.#full, this.#away])
      for (const node of notes.keys()) if (!isRegistered(node) && !this.#opening.has(node)) notes.delete(node);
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

/** A worker's session follows that of its server. */
function isTooOld({ knownLevel = 1, via }: Pick<NodeRow, 'knownLevel' | 'via'>): boolean {
  return knownLevel < OLDEST_LEVEL && via === undefined;
}

/** Whether this incarnation has left permanently, in which case any message from it is a delayed one. */
function hasLeftForGood(row: NodeRow, boot: number): boolean {
  return row.hasLeft && row.boot === boot;
}

/** Returns the names of the nodes with an open session. A departed node with one of these names has been replaced. */
export function openNames(nodes: () => readonly NodeRow[]): Pick<ReadonlySet<string>, 'has'> {
  let names: ReadonlySet<string> | undefined;
  return {
    has(name) {
      // A worker's name contains its ID, so it replaces no other node.
      names ??= new Set(
        nodes()
          .filter(({ isOpen, via }) => isOpen && via === undefined)
          .map((row) => row.name),
      );
      return names.has(name);
    },
  };
}
