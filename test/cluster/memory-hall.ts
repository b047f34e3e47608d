import { strict as assert } from 'node:assert';
import type { EnvelopeRefusal } from '../../src/cluster/envelope.ts';
import { type Hall, isHeard, openWord, type Speaker, sealWord, type Word } from '../../src/cluster/hall.ts';
import type { Channel } from '../../src/cluster/transport.ts';

/** What a hall needs of its network. */
export interface HallNetwork {
  say(frame: Uint8Array): void;
  isUp(): boolean;
  leave(): void;
}

/** One life of a node in the hall of a `MemoryNetwork`. */
export class MemoryHall implements Hall {
  readonly #speaker: Speaker;
  readonly #network: HallNetwork;
  #listener: ((word: Word) => void) | undefined;
  #isInside = true;

  constructor(speaker: Speaker, network: HallNetwork) {
    this.#speaker = speaker;
    this.#network = network;
  }

  get nodeId(): string {
    return this.#speaker.nodeId;
  }

  isHeardBy(other: MemoryHall): boolean {
    return isHeard(this.#speaker, other.#speaker);
  }

  get isOpen(): boolean {
    return this.#isInside && this.#network.isUp();
  }

  broadcast(body: Uint8Array): void {
    if (this.#isInside) this.#network.say(sealWord(this.#speaker, body));
  }

  onMessage(listener: (word: Word) => void): void {
    assert(this.#listener === undefined, 'discovery has one listener');
    this.#listener = listener;
  }

  close(): Promise<void> {
    this.leave();
    return Promise.resolve();
  }

  leave(): void {
    this.#isInside = false;
    this.#network.leave();
  }

  hears(channel: Channel): boolean {
    return channel === 'alive';
  }

  arrive(frame: Uint8Array): EnvelopeRefusal | undefined {
    const heard = openWord(this.#speaker, frame);
    if (heard.type === 'refused') return heard.reason;
    this.#listener?.(heard.word);
    return undefined;
  }
}
