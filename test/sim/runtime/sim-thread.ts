/**
 * The consensus thread of a simulated node. As in production, the threads communicate only through a `ThreadLink`, here
 * over a virtual port that delays batches and keeps their order. The main thread learns of the thread's death after all
 * earlier messages, and the process must then exit.
 */
import { ActorSystem } from '../../../src/actors/system.ts';
import { type LinkBatch, type LinkPort, ThreadLink } from '../../../src/actors/thread-link.ts';
import { CodedError } from '../../../src/base/errors.ts';
import type { Random } from '../../../src/base/random.ts';
import { type Log, noMetrics } from '../../../src/base/telemetry.ts';
import type { Arrival, Channel, Transport } from '../../../src/cluster/transport/transport.ts';
import type { Zones } from '../../../src/jobs/schedule/time/zone.ts';
import { type ConsensusProbes, startConsensus } from '../../../src/node/consensus.ts';
import { routeFrames } from '../../../src/node/frame-router.ts';
import { type ConsensusHandle, type Platform, transferLeadership } from '../../../src/node/platform.ts';
import type { Disk } from '../../../src/store/disk.ts';
import type { Incarnation, Thread } from './incarnation.ts';

export interface SimThreadOptions {
  readonly incarnation: Incarnation;
  readonly random: Random;
  readonly log: Log;
  readonly disk: Disk;
  readonly zones: Zones;
  readonly probes: ConsensusProbes;
  /** The transport of the node's current incarnation. */
  readonly transport: () => SharedTransport;
  /** How long the next batch takes from one thread to the other. */
  readonly hopMs: () => number;
  readonly onSystem: (system: ActorSystem) => void;
  readonly onStopProcess: (error: unknown, actor: string) => void;
}

export function placeOnThread(options: SimThreadOptions): NonNullable<Platform['placeConsensus']> {
  const { incarnation, random, log, disk, zones, probes, hopMs, onStopProcess } = options;
  return async ({ self, timing, minFreeBytes, system: mainSystem }) => {
    const mainPort = new VirtualPort(incarnation.main, hopMs);
    const consensusPort = new VirtualPort(incarnation.consensus, hopMs);
    mainPort.other = consensusPort;
    consensusPort.other = mainPort;
    const mainLink = new ThreadLink({ system: mainSystem, peer: THREAD, port: mainPort });
    mainLink.listen();
    /** Reports the thread's death to the main thread, after its pending messages. */
    const die = (error: unknown, actor: string): void => {
      incarnation.consensus.end();
      mainPort.deliver(() => {
        mainLink.end('the thread ended');
        onStopProcess(error, actor);
      });
    };
    const system = new ActorSystem({
      thread: THREAD,
      clock: incarnation.consensus.clock,
      random,
      log: log.with({ node: self.name }),
      metrics: noMetrics,
      turns: incarnation.consensus,
      onStopProcess: die,
    });
    options.onSystem(system);
    incarnation.killThread = () => die(new CodedError('thread-died', 'the consensus thread was killed'), THREAD);
    const link = new ThreadLink({ system, peer: mainSystem.thread, port: consensusPort });
    const transport = options.transport().ofConsensus;
    const consensus = await startConsensus({
      self,
      timing,
      minFreeBytes,
      system,
      disk,
      zones,
      transport,
      executor: link.ref('executor'),
      backend: link.ref('backend'),
      messenger: link.ref('messenger'),
      probes,
    });
    const { state } = consensus;
    routeFrames(transport, { consensus, work: null }, system);
    link.listen();
    return {
      here: null,
      state,
      stateActor: mainLink.ref('state'),
      calls: mainLink.ref('calls'),
      damage: mainLink.ref('damage'),
      raft: mainLink.ref('raft'),
      scheduler: mainLink.ref('scheduler'),
      reader: () => state.storage,
      follow: () => {},
      transfer: (timeoutMs) => transferLeadership(mainLink.ref('raft'), timeoutMs),
      async stop() {
        system.stopAll();
        await consensus.stop();
        mainLink.end('the thread has stopped');
      },
    } satisfies ConsensusHandle;
  };
}

/** One transport for both threads. Each receives the same channels as in production. */
export class SharedTransport {
  readonly ofMain: Transport;
  readonly ofConsensus: Transport;
  #mainListener: ((arrival: Arrival) => void) | undefined;
  #consensusListener: ((arrival: Arrival) => void) | undefined;

  constructor(transport: Transport) {
    transport.onArrival((arrival) => {
      if (CONSENSUS_CHANNELS.has(arrival.channel)) this.#consensusListener?.(arrival);
      else this.#mainListener?.(arrival);
    });
    const shared = {
      send: transport.send.bind(transport),
      recordBoot: transport.recordBoot.bind(transport),
      broadcast: transport.broadcast.bind(transport),
      close: () => transport.close(),
    };
    this.ofMain = {
      ...shared,
      onArrival: (listener) => {
        this.#mainListener = listener;
      },
      onUnreachable: () => {},
    };
    this.ofConsensus = {
      ...shared,
      onArrival: (listener) => {
        this.#consensusListener = listener;
      },
      onUnreachable: (listener) => transport.onUnreachable(listener),
    };
  }
}

/** One end of an ordered message channel. */
class VirtualPort implements LinkPort {
  other: VirtualPort | undefined;
  readonly #thread: Thread;
  readonly #hopMs: () => number;
  #listener: ((batch: LinkBatch) => void) | undefined;
  /** Batches that arrived before a listener was registered. */
  #waiting: LinkBatch[] = [];
  /** Deliveries in flight to this end. */
  readonly #inFlight: (() => void)[] = [];
  #lastDueMs = 0;
  #isClosed = false;

  /** `thread` owns this end of the channel. */
  constructor(thread: Thread, hopMs: () => number) {
    this.#thread = thread;
    this.#hopMs = hopMs;
  }

  postMessage(batch: LinkBatch): void {
    if (this.#isClosed) return;
    const { other } = this;
    other?.deliver(() => other.#receive(batch));
  }

  on(_event: 'message', listener: (batch: LinkBatch) => void): void {
    this.#listener = listener;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const batch of waiting) listener(batch);
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Runs the function on this end's thread, after all deliveries in flight. */
  deliver(run: () => void): void {
    const nowMs = this.#thread.clock.monotonic();
    this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + this.#hopMs());
    this.#inFlight.push(run);
    // Always deliver the oldest batch: rounding errors can reorder timers that are due together.
    this.#thread.clock.after(this.#lastDueMs - nowMs, () => this.#inFlight.shift()?.());
  }

  #receive(batch: LinkBatch): void {
    if (this.#isClosed) return;
    if (this.#listener === undefined) this.#waiting.push(batch);
    else this.#listener(batch);
  }
}

const THREAD = 'consensus';
const CONSENSUS_CHANNELS: ReadonlySet<Channel> = new Set<Channel>(['raft', 'bulk', 'report', 'forward']);
