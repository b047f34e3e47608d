/**
 * Carries a stream between the server that has the worker's connection and the server that holds its lease. Messages
 * are numbered: after a lost one the stream ends, and the worker's next stream restates everything.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type {
  AttachStream,
  ConnectionEvent,
  RelayedStreamMessage,
  StreamOpening,
  StreamReply,
} from './stream-messages.ts';

export interface StreamRelayOptions {
  readonly server: string;
  readonly clock: Clock;
  readonly send: (server: string, message: RelayedStreamMessage, onUnheard?: () => void) => void;
  /** Attaches a stream to a lease on this server. */
  readonly attachHere: AttachStream;
}

type Content = RelayedStreamMessage['content'];

/** One end of a relayed stream. */
interface Link {
  readonly peer: string;
  sent: number;
  received: number;
  onMessage: (content: Content) => void;
  readonly onBroken: () => void;
  timer?: Timer;
}

/** Both ends send more often than this. It also keeps an ended stream's link for the attempts that are taken back. */
const SILENT_MS_MAX = 10_000;

export class StreamRelay {
  readonly #options: StreamRelayOptions;
  /** By stream id. */
  readonly #links = new Map<string, Link>();

  constructor(options: StreamRelayOptions) {
    this.#options = options;
  }

  attach(peer: string, opening: StreamOpening, reply: (reply: StreamReply) => void): (event: ConnectionEvent) => void {
    const onMessage = (content: Content): void => reply(content as StreamReply);
    const onBroken = (): void => reply({ type: 'end', isClean: true });
    const link = this.#keep(opening.id, { peer, sent: 0, received: 0, onMessage, onBroken });
    this.#send(opening.id, link, { type: 'open', opening });
    return (event) => this.#send(opening.id, link, event);
  }

  receive({ server: peer, stream, number, content }: RelayedStreamMessage): void {
    const link = this.#links.get(stream);
    if (link === undefined) return content.type === 'open' ? this.#accept(peer, content.opening) : undefined;
    if (number <= link.received) return;
    if (number > link.received + 1) return link.onBroken();
    link.received = number;
    this.#keep(stream, link).onMessage(content);
  }

  close(): void {
    for (const { timer, onBroken } of this.#links.values()) {
      timer?.cancel();
      onBroken();
    }
    this.#links.clear();
  }

  #accept(peer: string, opening: StreamOpening): void {
    const onBroken = (): void => link.onMessage({ type: 'close' });
    const link = this.#keep(opening.id, { peer, sent: 0, received: 1, onMessage() {}, onBroken });
    const receive = this.#options.attachHere(opening, (reply) => this.#send(opening.id, link, reply));
    link.onMessage = (content) => receive(content as ConnectionEvent);
  }

  #keep(stream: string, link: Link): Link {
    this.#links.set(stream, link);
    link.timer?.cancel();
    link.timer = this.#options.clock.after(SILENT_MS_MAX, () => {
      this.#links.delete(stream);
      link.onBroken();
    });
    return link;
  }

  #send(stream: string, link: Link, content: Content): void {
    const { server, send } = this.#options;
    link.sent += 1;
    send(link.peer, { type: 'worker-stream', server, stream, number: link.sent, content }, link.onBroken);
  }
}
