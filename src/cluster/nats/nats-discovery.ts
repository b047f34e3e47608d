/** Implements discovery, the broadcast channel on which nodes announce themselves, over NATS. */
import { strict as assert } from 'node:assert';
import {
  type Discovery,
  type DiscoveryMessage,
  decodeDiscoveryMessage,
  encodeDiscoveryMessage,
  type LocalParticipant,
} from '../discovery/discovery.ts';
import { createRejectionReporter, type RejectedFramesOptions } from '../transport/frame-codec.ts';
import type { NatsConnection } from './nats-connection.ts';
import { Subjects } from './nats-transport.ts';

export interface NatsDiscoveryOptions extends RejectedFramesOptions {
  readonly speaker: LocalParticipant;
  readonly clusterName: string;
  /** The caller must close the connection. */
  readonly connection: NatsConnection;
}

export function openNatsDiscovery(options: NatsDiscoveryOptions): Discovery {
  const { speaker, clusterName, connection } = options;
  const subjects = new Subjects(clusterName);
  const subject = subjects.discoverySubjectOf(speaker);
  const refuse = createRejectionReporter(options);
  let listener: ((word: DiscoveryMessage) => void) | undefined;
  let isClosed = false;
  const onFrame = ({ data }: { readonly data: Uint8Array }): void => {
    const heard = decodeDiscoveryMessage(speaker, data);
    if (heard.type === 'refused') return refuse(heard.reason, 'alive');
    listener?.(heard.word);
  };
  const subscriptions = subjects.discoverySubjectsFor(speaker).map((heard) => connection.subscribe(heard, onFrame));
  return {
    get isOpen() {
      return !isClosed && connection.status === 'connected';
    },
    broadcast(body) {
      if (!isClosed) connection.publish(subject, encodeDiscoveryMessage(speaker, body));
    },
    onMessage(wanted) {
      assert(listener === undefined, 'discovery has one listener');
      listener = wanted;
    },
    close() {
      isClosed = true;
      for (const unsubscribe of subscriptions) unsubscribe();
      return Promise.resolve();
    },
  };
}
