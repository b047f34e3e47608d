/**
 * A node's presence in the hall: says who it is, answers who asks, and notices whoever cannot exist beside it.
 *
 *     starting, forming   says `here` every 250 ms and asks (an agent that waits: only where a server runs);
 *                         `formation.ts` reads what was heard and decides
 *     running             says `here` every two seconds (agents: every five) and at once when asked
 *
 * What the words mean is in `presence-rules.ts`, who was heard in `presence-peers.ts`.
 */
import { CodedError } from '../base/errors.ts';
import { rateLimited } from '../base/rate-limited.ts';
import type { Log } from '../base/telemetry.ts';
import type { Clock, Timer } from '../base/time.ts';
import type { Hall, Word } from './hall.ts';
import type { HeardBoots } from './heard-boots.ts';
import type { Identity } from './identity.ts';
import { type Peer, Peers } from './presence-peers.ts';
import { judgeRunning, type Standing } from './presence-rules.ts';
import { ANSWERS_MAX, type Answer, decodeHere, encodeHere, type Here, type Stage } from './presence-word.ts';

export interface PresenceOptions {
  readonly hall: Hall;
  readonly identity: Identity;
  readonly isServer: boolean;
  readonly knownLevel: number;
  readonly expect: number | null;
  /** As in `Here`. */
  readonly natsPeer?: string;
  readonly clock: Clock;
  readonly log: Log;
  /** 32 random hex characters that no other life has. */
  readonly life: string;
  /** A newer life of this node runs: this one must not. Called once. */
  readonly onMustStop: (error: CodedError) => void;
  /** Of a server; absent: this node remembers no boots beyond its own. */
  readonly heardBoots?: HeardBoots;
  /**
   * Somebody was heard in a life that got past its start, so frames may be meant for that boot. A life that starts may
   * be a copy that is about to be refused: whoever believed its boot would no longer hear the node itself.
   */
  readonly onLife?: (nodeId: string, boot: number) => void;
}

/** nodeIds, ascending. */
export interface ServerList {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** Of the log entry that says so. */
  readonly index: number;
}

const ASK_MS = 250;
const SERVER_BEAT_MS = 2_000;
const AGENT_BEAT_MS = 5_000;
/** A beacon of the leader wakes this thread about then. */
const BEAT_LOOSE_MS = 200;
/** Answers are gathered for so long: a herd that starts is answered in a few words. */
const ANSWER_PAUSE_MS = 50;
/** Two words of a server. */
const FELLOW_HEARD_MS = 5_000;
/** Whoever was silent for so long is no conflict any more. */
const SERVER_SILENT_MS = 3_500;
const AGENT_SILENT_MS = 16_000;
const WARNINGS_PER_MINUTE = 4;

export class Presence {
  readonly peers = new Peers();
  /** Whether the cluster of this server has or had jobs; undefined: not known yet. */
  hadJobs: () => boolean | undefined = () => this.#identity.hadJobs;
  /** Until then `hadJobs` tells a note that may lag, and no server stops for that. */
  isStateOpen = false;
  readonly #options: PresenceOptions;
  readonly #log: Log;
  /** By life: who asked since the last word. */
  readonly #askers = new Map<string, Answer>();
  #identity: Identity;
  #stage: Stage = 'starting';
  #servers: ServerList | undefined;
  #knownBoot = 0;
  #saidMs = Number.NEGATIVE_INFINITY;
  #echoMs = Number.NEGATIVE_INFINITY;
  #beat: Timer | undefined;
  #onBeat: (() => void) | undefined;
  #answer: Timer | undefined;
  #isReplaced = false;
  #isClosed = false;

  constructor(options: PresenceOptions) {
    this.#options = options;
    this.#identity = options.identity;
    this.#log = rateLimited(options.log, options.clock, WARNINGS_PER_MINUTE);
    options.hall.onWord((word) => this.#hear(word));
    this.#beatNow();
  }

  get identity(): Identity {
    return this.#identity;
  }

  get standing(): Standing {
    const { isServer, life } = this.#options;
    const own = { identity: this.#identity, isServer, life, stage: this.#stage, knownBoot: this.#knownBoot };
    return { ...own, isEmpty: this.isStateOpen && this.hadJobs() === false };
  }

  /** When this life last heard itself, in monotonic ms: until then a word has been to the hall and back. */
  get echoMs(): number {
    return this.#echoMs;
  }

  /** What changed is said at once. */
  become(change: { readonly identity?: Identity; readonly stage?: Stage }): void {
    this.#identity = change.identity ?? this.#identity;
    this.#stage = change.stage ?? this.#stage;
    this.#beatNow();
  }

  /** Who the servers are, as this server's log says. Said at once. */
  setServers(servers: ServerList): void {
    this.#servers = servers;
    this.#beatNow();
  }

  /** Other nodes that cannot exist beside this one and yet do, for people; empty: all is well. */
  conflicts(): readonly string[] {
    const nowMs = this.#options.clock.monotonic();
    const messages = this.peers
      .livesWithin(AGENT_SILENT_MS, nowMs)
      .filter(({ here, heardMs }) => !here.isServer || nowMs - heardMs <= SERVER_SILENT_MS)
      .flatMap((peer) => judgeRunning(this.standing, peer)?.message ?? []);
    return [...new Set(messages)];
  }

  /** The running servers of this node's cluster that were heard lately, each as it last spoke. */
  get fellowServers(): readonly Peer[] {
    const { clusterUuid } = this.#identity;
    return this.peers
      .heardWithin(FELLOW_HEARD_MS, this.#options.clock.monotonic())
      .filter(({ here }) => here.isServer && here.stage === 'running' && here.clusterUuid === clusterUuid);
  }

  /** One listener, called with each word that is not an answer while the node runs. */
  onBeat(listener: () => void): void {
    this.#onBeat = listener;
  }

  /** Says and hears nothing any more. The hall stays open. */
  close(): void {
    this.#isClosed = true;
    this.#beat?.cancel();
    this.#answer?.cancel();
  }

  #beatNow(): void {
    if (this.#isClosed) return;
    this.#beat?.cancel();
    const isRunning = this.#stage === 'running';
    this.#say(this.#mustAsk());
    if (isRunning) this.#onBeat?.();
    const pauseMs = isRunning ? (this.#options.isServer ? SERVER_BEAT_MS : AGENT_BEAT_MS) : ASK_MS;
    this.#beat = this.#options.clock.after(pauseMs, () => this.#beatNow(), isRunning ? BEAT_LOOSE_MS : 0);
  }

  /**
   * An agent that waits asks only where a server runs that has not proven yet to live: a thousand that asked all the time
   * would have the servers answer all the time, and each answer is heard by all of them.
   */
  #mustAsk(): boolean {
    const { isServer, clock } = this.#options;
    if (isServer || this.#stage !== 'forming') return this.#stage !== 'running';
    return this.peers
      .heardWithin(SERVER_SILENT_MS, clock.monotonic())
      .some(({ here, isProven }) => here.isServer && here.stage === 'running' && !isProven);
  }

  #say(asks: boolean): void {
    const { hall, isServer, knownLevel, life, expect, natsPeer, clock } = this.#options;
    this.#answer?.cancel();
    this.#answer = undefined;
    const answers = [...this.#askers.values()];
    this.#askers.clear();
    const { nodeName: name, clusterUuid, promise } = this.#identity;
    const { voters, learners, index } = this.#servers ?? { voters: this.#identity.voters, learners: [], index: 0 };
    const voterNames = (voters ?? []).map((nodeId) => this.#nameOf(nodeId));
    const hadJobs = this.hadJobs();
    const here: Here = {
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
      ...(natsPeer === undefined ? {} : { natsPeer }),
      ...(hadJobs === undefined ? {} : { hadJobs }),
    };
    this.#saidMs = clock.monotonic();
    hall.say(encodeHere(here));
  }

  #nameOf(nodeId: string): string {
    return nodeId === this.#identity.nodeId ? this.#identity.nodeName : (this.peers.get(nodeId)?.here.name ?? '');
  }

  #hear({ from, fromBoot, body }: Word): void {
    if (this.#isClosed) return;
    const { clock, life } = this.#options;
    const here = decodeHere(body);
    if (here === undefined) {
      this.#log.warn('a word of another node was not understood', { peer: from });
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
    // Before it is remembered: the answer is about what was known without it.
    if (this.#mustAnswer(peer)) this.#answerSoon(peer, nowMs);
    const known = this.peers.hear(peer);
    if (here.stage !== 'starting') this.#options.onLife?.(from, fromBoot);
    const isFellow = here.isServer && here.clusterUuid !== null && here.clusterUuid === this.#identity.clusterUuid;
    if (isFellow && here.stage === 'running') this.#options.heardBoots?.hear(from, fromBoot);
    if (this.#stage === 'running') this.#meet(known);
  }

  /** A thousand agents would all say the same: they leave answers to the servers, but for what only they know. */
  #mustAnswer({ nodeId, boot, here }: Peer): boolean {
    const { nodeId: own, nodeName } = this.#identity;
    // A former life of this node that stood still has to learn that it is over.
    if (!here.asks) return nodeId === own && boot < this.#identity.boot && this.#stage === 'running';
    return this.#options.isServer || nodeId === own || here.name === nodeName;
  }

  #answerSoon({ nodeId, here }: Peer, nowMs: number): void {
    // Who does not fit in asks again.
    if (this.#askers.size >= ANSWERS_MAX && !this.#askers.has(here.life)) return;
    this.#askers.set(here.life, { nodeId, life: here.life, known: this.#bootOf(nodeId) });
    if (this.#answer !== undefined) return;
    const waitMs = Math.max(0, this.#saidMs + ANSWER_PAUSE_MS - nowMs);
    this.#answer = this.#options.clock.after(waitMs, () => this.#say(false));
  }

  #bootOf(nodeId: string): number {
    const { boot = 0, laterBoot = 0 } = this.peers.get(nodeId) ?? {};
    const heard = Math.max(boot, laterBoot, this.#options.heardBoots?.of(nodeId) ?? 0);
    const isOwn = nodeId === this.#identity.nodeId && this.#stage !== 'starting';
    return isOwn ? Math.max(heard, this.#identity.boot) : heard;
  }

  #meet(peer: Peer): void {
    const collision = judgeRunning(this.standing, peer);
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
