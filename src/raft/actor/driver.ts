import type { ActorContext, ActorRef } from '../../actors/actor.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { Raft } from '../core/raft.ts';
import { DEFAULT_LIMITS, type RaftLimits } from '../core/state.ts';
import type { LogStore } from '../log/log-store.ts';
import type { RaftAnswer, RaftEvent, RaftRequest, SnapshotPort } from '../model/raft-protocol.ts';
import { LagWatch } from './lag-watch.ts';

export interface RaftActorOptions {
  readonly nodeId: string;
  /** Already opened, and at or ahead of the state. */
  readonly logStore: LogStore;
  /** The state machine's durable applied index, as passed to `openLogStore`. */
  readonly appliedIndex: number;
  readonly send: (to: string, channel: 'raft' | 'bulk', body: Uint8Array) => void;
  readonly listener: ActorRef<RaftEvent, unknown>;
  readonly snapshotPort: SnapshotPort;
  readonly metrics: Metrics;
  readonly log: Log;
  /** Returns a node's name for log messages, or its ID if the name is unknown. */
  readonly nameOf: (node: string) => string;
  /** Entries kept below the state's durable index, for lagging followers. Default 8,192. */
  readonly keepEntries?: number;
  /** How large the log may grow for an active follower before it gets a snapshot instead. Default 128 MiB. */
  readonly logBytesMax?: number;
  /** Whether the cluster is low on disk space. The log then keeps less for unreachable followers. */
  readonly isDiskLow?: () => boolean;
  readonly limits?: Partial<RaftLimits>;
}

export type RaftMessage =
  | RaftRequest
  | { readonly type: 'tick' }
  | { readonly type: 'flush' }
  /** Wakes the actor to run queued I/O callbacks. */
  | { readonly type: 'wake' };

/** The raft actor's base class. It gives the actor's components the core and a way to run I/O callbacks. */
export class RaftDriver {
  readonly options: RaftActorOptions;
  readonly raft: Raft;
  readonly limits: RaftLimits;
  readonly lag = new LagWatch();
  protected readonly context: ActorContext<RaftMessage, RaftAnswer>;
  /** Queued I/O callbacks. Kept outside the mailbox, so that a full mailbox can delay them but not drop them. */
  #callbacks: (() => void)[] = [];
  #isStopped = false;
  #isFlushDue = false;

  constructor(options: RaftActorOptions, context: ActorContext<RaftMessage, RaftAnswer>) {
    const { nodeId, logStore, appliedIndex } = options;
    this.options = options;
    this.context = context;
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.raft = new Raft({
      id: nodeId,
      log: logStore,
      hardState: logStore.hardState,
      appliedIndex,
      random: context.random,
      limits: this.limits,
      isWounded: logStore.isWounded,
      peerIndexes: logStore.peerIndexes,
    });
  }

  scheduleFlush(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.context.self.send({ type: 'flush' });
  }

  /** Queues an I/O callback to run inside the actor's message handler, where an exception fails the actor. */
  later(run: () => void): void {
    if (this.#isStopped) return;
    this.#callbacks.push(run);
    if (this.#callbacks.length === 1) this.context.self.send({ type: 'wake' });
  }

  /** Like `later`, for an operation that can fail. An error fails the actor. */
  whenDone(run: () => void): (error: Error | null) => void {
    return (error) =>
      this.later(() => {
        if (error !== null) throw error;
        run();
      });
  }

  protected flushBegins(): void {
    this.#isFlushDue = false;
  }

  protected runFinished(): void {
    if (this.#callbacks.length === 0) return;
    const runs = this.#callbacks;
    this.#callbacks = [];
    for (const run of runs) run();
  }

  protected end(): void {
    this.#isStopped = true;
  }
}
