import { strict as assert } from 'node:assert';
import { type Hall, openWord, type Speaker, sealWord, type Word } from './hall.ts';
import type { NatsConnection } from './nats-connection.ts';
import { Subjects } from './nats-transport.ts';
import { noteRefused, type RefusedFramesOptions } from './refused-frames.ts';

export interface NatsHallOptions extends RefusedFramesOptions {
  readonly speaker: Speaker;
  readonly clusterName: string;
  /** The caller closes it. */
  readonly connection: NatsConnection;
}

/** The discovery port over NATS. */
export function openNatsHall(options: NatsHallOptions): Hall {
  const { speaker, clusterName, connection } = options;
  const subjects = new Subjects(clusterName);
  const subject = subjects.discoverySubjectOf(speaker);
  const refuse = noteRefused(options);
  let listener: ((word: Word) => void) | undefined;
  let isClosed = false;
  const hear = ({ data }: { readonly data: Uint8Array }): void => {
    const heard = openWord(speaker, data);
    if (heard.type === 'refused') return refuse(heard.reason, 'alive');
    listener?.(heard.word);
  };
  const subscriptions = subjects.discoverySubjectsFor(speaker).map((heard) => connection.subscribe(heard, hear));
  return {
    get isOpen() {
      return !isClosed && connection.status === 'connected';
    },
    broadcast(body) {
      if (!isClosed) connection.publish(subject, sealWord(speaker, body));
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
