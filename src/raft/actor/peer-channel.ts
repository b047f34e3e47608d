/** Sends and decodes Raft messages, and sends probes: periodic messages that change no term or role. */
import type { Message } from '../model/types.ts';
import type { RaftDriver } from './driver.ts';
import { decodeMessage, encodeMessage } from './wire.ts';

export class PeerChannel {
  readonly #driver: RaftDriver;
  #ticksUntilProbe = 0;
  #probeRounds = 0;
  /** Whether clients are, or may be, waiting on this server. */
  #hasClients = true;
  #idleTicks = 0;

  constructor(driver: RaftDriver) {
    this.#driver = driver;
  }

  send(message: Message): void {
    const { send, logStore } = this.#driver.options;
    send(message.to, 'raft', encodeMessage(message, logStore.encoder));
  }

  read(from: string, body: Uint8Array): Message | undefined {
    const { nodeId, logStore, log } = this.#driver.options;
    const message = decodeMessage(body, from, nodeId, logStore.encoder);
    if (message === undefined) log.warn('raft: dropped a malformed frame', { peer: from });
    return message;
  }

  attend(isAttended: boolean): void {
    this.#hasClients = isAttended;
    this.recordClientActivity();
  }

  /** Records client activity. If this server had reported itself idle, notifies the leader immediately. */
  recordClientActivity(): void {
    this.#idleTicks = 0;
    const { state } = this.#driver.raft;
    if (!state.isIdle) return;
    state.isIdle = false;
    if (state.role === 'follower' && state.leader !== null) this.send(this.#driver.raft.probe(state.leader));
  }

  tick(ticks: number): void {
    this.#idleTicks = this.#hasClients ? 0 : this.#idleTicks + ticks;
    this.#probeLeader();
    this.#ticksUntilProbe -= ticks;
    if (this.#ticksUntilProbe <= 0) this.#probePeers();
  }

  /** Followers normally only respond. Probing a silent leader lets the transport detect that it is gone. */
  #probeLeader(): void {
    const { raft } = this.#driver;
    if (raft.silentLeader !== null) this.send(raft.probe(raft.silentLeader));
  }

  /**
   * Probes all peers. Followers send each other nothing else, but must learn of each other's restarts before an
   * election: the transport drops frames from an unknown process, and frames addressed to a peer's previous one.
   */
  #probePeers(): void {
    this.#probeRounds += 1;
    this.#ticksUntilProbe = this.#probeRounds <= STARTUP_PROBES ? STARTUP_PROBE_TICKS : STEADY_PROBE_TICKS;
    const { raft } = this.#driver;
    raft.state.isIdle = this.#idleTicks >= IDLE_TICKS;
    for (const to of raft.state.log.configurations.members) if (to !== raft.state.id) this.send(raft.probe(to));
  }
}

const STARTUP_PROBE_TICKS = 10;
/** Probe often after a start, while peers may not know of the restart. Later probes only replace lost ones. */
const STARTUP_PROBES = 10;
const STEADY_PROBE_TICKS = 50;
/** Ticks without clients before a server reports itself idle. Shorter gaps cost no extra message. */
const IDLE_TICKS = 100;
