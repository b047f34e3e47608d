/** The actor through which the leader reaches its server's notifier, which runs on the main thread. */
import type { Actor, ActorRef, Reply } from '../actors/actor.ts';
import { messageOf } from '../base/errors.ts';
import { ERROR_CHARACTERS } from './lanes.ts';
import type { Message, Messenger, OutputDue, Undelivered } from './message.ts';
import type { Wish } from './wishes.ts';

export type MessengerMessage =
  | { readonly type: 'wishes' }
  | { readonly type: 'send'; readonly message: Message; readonly only: readonly string[] | null }
  | { readonly type: 'process'; readonly output: OutputDue; readonly only: readonly string[] | null };

export type MessengerAnswer =
  | { readonly type: 'wishes'; readonly wishes: readonly Wish[] }
  | { readonly type: 'sent'; readonly undelivered: readonly Undelivered[] };

export type MessengerRef = ActorRef<MessengerMessage, MessengerAnswer>;

/** A notifier that sends nothing. */
export const SILENT: Messenger = {
  onSubscriptions: (tell) => tell([]),
  send: () => Promise.resolve([]),
  process: () => Promise.resolve([]),
};

export function createMessengerActor(messenger: Messenger): () => Actor<MessengerMessage, MessengerAnswer> {
  return () => new MessengerActor(messenger);
}

class MessengerActor implements Actor<MessengerMessage, MessengerAnswer> {
  readonly #messenger: Messenger;
  #wishes: readonly Wish[] = [];

  constructor(messenger: Messenger) {
    this.#messenger = messenger;
    messenger.onSubscriptions((wishes) => {
      this.#wishes = wishes;
    });
  }

  receive(message: MessengerMessage, reply: Reply<MessengerAnswer>): void {
    if (message.type === 'wishes') return reply({ type: 'wishes', wishes: this.#wishes });
    const only = message.only?.includes('') ? null : message.only;
    const sending =
      message.type === 'send'
        ? this.#messenger.send(message.message, only)
        : this.#messenger.process(message.output, only);
    void sending.catch(notWritten).then((undelivered) => reply({ type: 'sent', undelivered }));
  }
}

/** A notification that fails to render must not crash the server. */
function notWritten(error: unknown): readonly Undelivered[] {
  return [{ receiver: '', error: messageOf(error).slice(0, ERROR_CHARACTERS) }];
}
