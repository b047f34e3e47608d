/** Sends and decodes Raft frames, and sends the periodic probes. */
import type { Shell } from './shell.ts';
import type { Message } from './types.ts';
import { decodeMessage, encodeMessage } from './wire.ts';

export class PeerWire {
  readonly #shell: Shell;
  /** In ticks. */
  #untilGreeting = 0;
  #greetings = 0;
  /** Whether clients are, or may be, waiting on this server. */
  #isAttended = true;
  #ticksAlone = 0;

  constructor(shell: Shell) {
    this.#shell = shell;
  }

  send(message: Message): void {
    const { send, logStore } = this.#shell.options;
    send(message.to, 'raft', encodeMessage(message, logStore.encoder));
  }

  /** Logs a warning and returns undefined if the frame is malformed. */
  read(from: string, body: Uint8Array): Message | undefined {
    const { nodeId, logStore, log } = this.#shell.options;
    const message = decodeMessage(body, from, nodeId, logStore.encoder);
    if (message === undefined) log.warn('raft: dropped a malformed frame', { peer: from });
    return message;
  }

  attend(isAttended: boolean): void {
    this.#isAttended = isAttended;
    this.recordClientActivity();
  }

  /** Records client activity. If this server had reported itself idle, notifies the leader immediately. */
  recordClientActivity(): void {
    this.#ticksAlone = 0;
    const { state } = this.#shell.raft;
    if (!state.isIdle) return;
    state.isIdle = false;
    if (state.role === 'follower' && state.leader !== null) this.send(this.#shell.raft.probe(state.leader));
  }

  tick(ticks: number): void {
    this.#ticksAlone = this.#isAttended ? 0 : this.#ticksAlone + ticks;
    this.#probeLeader();
    this.#untilGreeting -= ticks;
    if (this.#untilGreeting <= 0) this.#greetPeers();
  }

  /** Followers normally only respond. Probing a silent leader lets the transport detect that it is gone. */
  #probeLeader(): void {
    const { raft } = this.#shell;
    if (raft.silentLeader !== null) this.send(raft.probe(raft.silentLeader));
  }

  /**
   * Followers send each other nothing else, but must know each other's current incarnation before an election: the
   * transport drops frames from an unknown incarnation and frames addressed to an old one.
   */
  #greetPeers(): void {
    this.#greetings += 1;
    this.#untilGreeting = this.#greetings <= FIRST_GREETINGS ? GREETING_TICKS : CALM_GREETING_TICKS;
    const { raft } = this.#shell;
    raft.state.isIdle = this.#ticksAlone >= CALM_TICKS;
    for (const to of raft.state.log.configurations.members) if (to !== raft.state.id) this.send(raft.probe(to));
  }
}

const GREETING_TICKS = 10;
/** Probe often after a start, while peers may not know this incarnation. Later probes only make up for lost ones. */
const FIRST_GREETINGS = 10;
const CALM_GREETING_TICKS = 50;
/** Ticks without clients before a server reports itself idle. Shorter gaps cost no extra message. */
const CALM_TICKS = 100;
