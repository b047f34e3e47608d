/**
 * Announces this node through discovery, answers other nodes, and detects conflicts with them.
 *
 *     starting, forming   announces every 250 ms and asks for answers (a forming agent only if a server is running);
 *                         `formation.ts` reads the results and decides
 *     running             announces every 2 s (agents: 5 s), and when asked
 *
 * The conflict rules are in `conflict-rules.ts`, the known peers in `peers.ts`.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import { lruSet } from '../../base/lru-map.ts';
import type { SupportedLevels } from '../../base/offered-level.ts';
import type { Log } from '../../base/telemetry.ts';
import type { Identity } from '../identity.ts';
import {
  ANSWERS_MAX,
  type Announcement,
  type Answer,
  decodeAnnouncement,
  encodeAnnouncement,
  type Stage,
} from './announcement.ts';
import type { BootHistory } from './boot-history.ts';
import { checkRunning, type LocalIncarnation } from './conflict-rules.ts';
import type { Discovery, DiscoveryMessage } from './discovery.ts';
import type { LinkReport } from './link-report.ts';
import { type Peer, Peers } from './peers.ts';

/** The options with which a node announces itself, during formation and afterwards. */
export interface ParticipantOptions extends SupportedLevels {
  /** Used only by this process. The caller closes it. */
  readonly discovery: Discovery;
  /** Freshly opened, so its boot number (the count of this node's process starts) is new. */
  readonly identity: Identity;
  readonly isServer: boolean;
  /** The number of founding servers; null if this node does not bootstrap. Ignored once it belongs to a cluster. */
  readonly expect: number | null;
  /** `host:port` of this node's embedded `nats-server`. */
  readonly natsPeer?: string;
  readonly encryption?: string;
  readonly isExposed?: boolean;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * Called when a peer is heard past the starting stage, so that frames can be addressed to that boot. A starting peer
   * may be a copy that is about to be rejected, and trusting its boot would lock out the real node.
   */
  readonly onPeerBoot?: (nodeId: string, boot: number) => void;
}

export interface PresenceOptions extends ParticipantOptions {
  /** A random ID of this incarnation (this process of the node): 32 hex characters. */
  readonly life: string;
  /** Called once if this incarnation has been replaced and must stop. */
  readonly onMustStop: (error: CodedError) => void;
  /** Servers only. Persists the peers' boot numbers (their counts of process starts) across restarts. */
  readonly bootHistory?: BootHistory;
}

/** Node IDs, ascending. */
export interface ServerList {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** Log index of this membership. */
  readonly index: number;
}

const ASK_MS = 250;
const SERVER_HEARTBEAT_MS = 2_000;
const AGENT_HEARTBEAT_MS = 5_000;
/** How early or late a heartbeat may be, so that it can share a wake-up with the leader's periodic broadcast. */
const HEARTBEAT_LOOSE_MS = 200;
/** Answers are batched for this long, so that a burst of starting nodes needs few announcements. */
const ANSWER_PAUSE_MS = 50;
/** Every node receives every answer, so in a large cluster the pause grows, unless an answer is urgent. */
const ANSWER_PAUSE_PER_PEER_MS = 1;
/** A server counts as recently heard for this long, which covers two of its heartbeats. */
const PEER_SERVER_MS = 5_000;
/** A peer that has been silent this long no longer counts as a conflict. */
const SERVER_SILENT_MS = 3_500;
const AGENT_SILENT_MS = 16_000;
const WARNINGS_PER_MINUTE = 4;

export class Presence {
  readonly peers = new Peers();
  /** Returns whether this server's cluster has ever had jobs, or undefined if that is not known yet. */
  hadJobs: () => boolean | undefined = () => this.#identity.hadJobs;
  /** Until the state is open, `hadJobs` returns a cached value that is too unreliable to stop a server for. */
  isStateOpen = false;
  // Changes to these are sent with the next announcement.
  natsPeer: string | undefined;
  links: LinkReport | undefined;
  newAddress: () => string | undefined = () => undefined;
  readonly #options: PresenceOptions;
  readonly #log: Log;
  /** The nodes that have asked since the last announcement, by incarnation. */
  readonly #askers = new Map<string, Answer>();
  #identity: Identity;
  #stage: Stage = 'starting';
  #servers: ServerList | undefined;
  #knownBoot = 0;
  #announcedMs = Number.NEGATIVE_INFINITY;
  #answerDueMs = Number.POSITIVE_INFINITY;
  #echoMs = Number.NEGATIVE_INFINITY;
  #heartbeatTimer: Timer | undefined;
  #onBeat: (() => void) | undefined;
  #answerTimer: Timer | undefined;
  #isReplaced = false;
  #isClosed = false;

  constructor(options: PresenceOptions) {
    this.#options = options;
    this.#identity = options.identity;
    this.natsPeer = options.natsPeer;
    this.#log = rateLimited(options.log, options.clock, WARNINGS_PER_MINUTE);
    options.discovery.onMessage((message) => this.#onMessage(message));
    this.#sendHeartbeat();
  }

  get identity(): Identity {
    return this.#identity;
  }

  get standing(): LocalIncarnation {
    const { isServer, life } = this.#options;
    const own = { identity: this.#identity, isServer, life, stage: this.#stage, knownBoot: this.#knownBoot };
    return { ...own, isEmpty: this.isStateOpen && this.hadJobs() === false };
  }

  /** When this incarnation last received its own announcement (monotonic), which proves a round trip. */
  get echoMs(): number {
    return this.#echoMs;
  }

  /** Applies the change and announces it immediately. */
  update(change: { readonly identity?: Identity; readonly stage?: Stage }): void {
    this.#identity = change.identity ?? this.#identity;
    this.#stage = change.stage ?? this.#stage;
    this.#sendHeartbeat();
  }

  /** Sets the membership from this server's log and announces it immediately. */
  setServers(servers: ServerList): void {
    this.#servers = servers;
    this.#sendHeartbeat();
  }

  /** Returns a description of each current conflict with another node. */
  conflicts(): readonly string[] {
    const nowMs = this.#options.clock.monotonic();
    const messages = this.peers
      .incarnationsWithin(AGENT_SILENT_MS, nowMs)
      .filter(({ here, heardMs }) => !here.isServer || nowMs - heardMs <= SERVER_SILENT_MS)
      .flatMap((peer) => checkRunning(this.standing, peer)?.message ?? []);
    return [...new Set(messages)];
  }

  /** The recently heard running servers of this node's cluster. */
  get peerServers(): readonly Peer[] {
    const { clusterUuid } = this.#identity;
    return this.peers
      .heardWithin(PEER_SERVER_MS, this.#options.clock.monotonic())
      .filter(({ here }) => here.isServer && here.stage === 'running' && here.clusterUuid === clusterUuid);
  }

  /** The learners in this server's own log. */
  get learners(): readonly string[] {
    return this.#servers?.learners ?? [];
  }

  /** The voters and learners in the newest membership that this node or a recently heard server has. */
  get members(): readonly string[] | undefined {
    const heard = this.peerServers.map(({ here }) => ({ ...here, index: here.membershipIndex }));
    const lists = [...heard, ...(this.#servers === undefined ? [] : [this.#servers])];
    const [newest] = lists.sort((left, right) => right.index - left.index);
    return newest === undefined ? undefined : [...(newest.voters ?? []), ...newest.learners];
  }

  /** Sets the one listener that is called on each heartbeat while the node is running. */
  onBeat(listener: () => void): void {
    this.#onBeat = listener;
  }

  /** Stops sending and receiving, but leaves discovery open. */
  close(): void {
    this.#isClosed = true;
    this.#heartbeatTimer?.cancel();
    this.#answerTimer?.cancel();
  }

  #sendHeartbeat(): void {
    if (this.#isClosed) return;
    this.#heartbeatTimer?.cancel();
    const isRunning = this.#stage === 'running';
    this.#announce(this.#mustAsk());
    if (isRunning) this.#onBeat?.();
    const pauseMs = isRunning ? (this.#options.isServer ? SERVER_HEARTBEAT_MS : AGENT_HEARTBEAT_MS) : ASK_MS;
    this.#heartbeatTimer = this.#options.clock.after(
      pauseMs,
      () => this.#sendHeartbeat(),
      isRunning ? HEARTBEAT_LOOSE_MS : 0,
    );
  }

  /**
   * An agent that waits for its cluster asks only while some running server has not answered it yet. Every agent
   * receives every answer, so a thousand agents that asked constantly would flood the network.
   */
  #mustAsk(): boolean {
    const { isServer, clock } = this.#options;
    if (isServer || this.#stage !== 'forming') return this.#stage !== 'running';
    return this.peers
      .heardWithin(SERVER_SILENT_MS, clock.monotonic())
      .some(({ here, isProven }) => here.isServer && here.stage === 'running' && !isProven);
  }

  #announce(asks: boolean): void {
    const { discovery, isServer, knownLevel, heldLevel, life, expect, encryption, isExposed, clock } = this.#options;
    const { natsPeer, links } = this;
    const newAddress = this.newAddress();
    this.#answerTimer?.cancel();
    this.#answerDueMs = Number.POSITIVE_INFINITY;
    const answers = [...this.#askers.values()];
    this.#askers.clear();
    const { nodeName: name, clusterUuid, promise } = this.#identity;
    const { voters, learners, index } = this.#servers ?? { voters: this.#identity.voters, learners: [], index: 0 };
    const voterNames = (voters ?? []).map((nodeId) => this.#nameOf(nodeId));
    const hadJobs = this.hadJobs();
    const here: Announcement = {
      life,
      name,
      isServer,
      knownLevel,
      stage: this.#stage,
      asks,
      clusterUuid,
      voters,
      learners,
      membershipIndex: index,
      voterNames,
      expect: isServer ? expect : null,
      promise,
      answers,
      wallMs: clock.now(),
      ...(heldLevel === undefined ? {} : { heldLevel }),
      ...(natsPeer === undefined ? {} : { natsPeer }),
      ...(encryption === undefined ? {} : { encryption }),
      ...(isExposed ? { isExposed } : {}),
      ...(hadJobs === undefined ? {} : { hadJobs }),
      ...(links === undefined ? {} : { links }),
      ...(newAddress === undefined ? {} : { newAddress }),
    };
    this.#announcedMs = clock.monotonic();
    discovery.broadcast(encodeAnnouncement(here));
  }

  #nameOf(nodeId: string): string {
    return nodeId === this.#identity.nodeId ? this.#identity.nodeName : (this.peers.get(nodeId)?.here.name ?? '');
  }

  #onMessage({ from, fromBoot, body }: DiscoveryMessage): void {
    if (this.#isClosed) return;
    const { clock, life } = this.#options;
    const here = decodeAnnouncement(body);
    if (here === undefined) {
      this.#log.warn('ignoring an invalid discovery message from another node', { peer: from });
      return;
    }
    const nowMs = clock.monotonic();
    if (here.life === life) {
      this.#echoMs = nowMs;
      return;
    }
    const answer = here.answers.find((entry) => entry.life === life);
    this.#knownBoot = Math.max(this.#knownBoot, answer?.known ?? 0);
    const peer: Peer = { nodeId: from, boot: fromBoot, here, heardMs: nowMs, isProven: answer !== undefined };
    // Answer before recording the peer: the answer must contain the boot that was known before this message.
    if (this.#mustAnswer(peer)) this.#answerSoon(peer, nowMs);
    const known = this.peers.record(peer);
    if (here.stage !== 'starting') this.#options.onPeerBoot?.(from, fromBoot);
    const isPeerServer = here.isServer && here.clusterUuid !== null && here.clusterUuid === this.#identity.clusterUuid;
    if (isPeerServer && here.stage === 'running') this.#options.bootHistory?.record(from, fromBoot);
    if (this.#stage === 'running') this.#checkConflict(known);
  }

  /** Agents leave answering to the servers, unless the peer has their own ID or name. */
  #mustAnswer({ nodeId, boot, here }: Peer): boolean {
    const { nodeId: own, nodeName } = this.#identity;
    // A stalled earlier incarnation of this node must learn that it has been replaced.
    if (!here.asks) return nodeId === own && boot < this.#identity.boot && this.#stage === 'running';
    return this.#options.isServer || nodeId === own || here.name === nodeName;
  }

  #answerSoon(peer: Peer, nowMs: number): void {
    const { nodeId, here } = peer;
    const isUrgent = this.#isUrgent(peer);
    // A node whose answer does not fit into the announcement, or is displaced, will ask again.
    if (!isUrgent && this.#askers.size >= ANSWERS_MAX && !this.#askers.has(here.life)) return;
    lruSet(this.#askers, here.life, { nodeId, life: here.life, known: this.#bootOf(nodeId) }, ANSWERS_MAX);
    const pauseMs = Math.max(ANSWER_PAUSE_MS, isUrgent ? 0 : ANSWER_PAUSE_PER_PEER_MS * this.peers.size);
    const dueMs = Math.max(nowMs, this.#announcedMs + pauseMs);
    if (dueMs >= this.#answerDueMs) return;
    this.#answerDueMs = dueMs;
    this.#answerTimer?.cancel();
    this.#answerTimer = this.#options.clock.after(dueMs - nowMs, () => this.#announce(false));
  }

  /** An answer that may reject a starting node, or move it to another cluster, must arrive while it still listens. */
  #isUrgent({ nodeId, boot, here }: Peer): boolean {
    const own = this.#identity;
    if (here.isServer || nodeId === own.nodeId || here.name === own.nodeName) return true;
    if (here.clusterUuid !== null && here.clusterUuid !== own.clusterUuid) return true;
    return here.stage === 'starting' && this.#bootOf(nodeId) >= boot;
  }

  #bootOf(nodeId: string): number {
    const { boot = 0, laterBoot = 0 } = this.peers.get(nodeId) ?? {};
    const heard = Math.max(boot, laterBoot, this.#options.bootHistory?.of(nodeId) ?? 0);
    const isOwn = nodeId === this.#identity.nodeId && this.#stage !== 'starting';
    return isOwn ? Math.max(heard, this.#identity.boot) : heard;
  }

  #checkConflict(peer: Peer): void {
    const collision = checkRunning(this.standing, peer);
    if (collision === undefined) return;
    if (collision.type === 'conflict') {
      this.#log.warn(collision.message, { peer: peer.here.name });
      return;
    }
    if (this.#isReplaced) return;
    this.#isReplaced = true;
    this.#log.error(collision.message);
    this.#options.onMustStop(new CodedError('foreign-directory', collision.message));
  }
}
