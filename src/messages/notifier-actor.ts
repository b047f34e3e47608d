/** The actor through which the leader reaches its server's notifier, which runs on the main thread. */
import type { Actor, ActorRef, Reply } from '../actors/actor.ts';
import { messageOf } from '../base/errors.ts';
import { ERROR_CHARACTERS } from './delivery-attempt.ts';
import type { JobNotification, Notifier, OutputDue, Undelivered } from './notification.ts';
import type { NotificationSubscription } from './subscriptions.ts';

/** `recordsIndex` is the leader's latest record change, in a cluster that has used stored receivers. */
export type NotifierMessage = NotifierRequest & { readonly recordsIndex?: number };

type NotifierRequest =
  | { readonly type: 'wishes' }
  /** Selects the recipients of each notification; null needs none. */
  | { readonly type: 'route'; readonly messages: readonly (JobNotification | null)[] }
  | DeliveryRequest;

export type DeliveryRequest =
  | { readonly type: 'send'; readonly message: JobNotification; readonly only: readonly string[] | null }
  | { readonly type: 'process'; readonly output: OutputDue; readonly only: readonly string[] | null };

export type NotifierAnswer =
  | { readonly type: 'wishes'; readonly wishes: readonly NotificationSubscription[] }
  | { readonly type: 'routed'; readonly recipients: readonly (readonly string[] | null)[] }
  | { readonly type: 'sent'; readonly undelivered: readonly Undelivered[] };

export type NotifierRef = ActorRef<NotifierMessage, NotifierAnswer>;

export const NOOP_NOTIFIER: Notifier = {
  onSubscriptions: (listener) => listener([]),
  recipients: () => [''],
  send: () => Promise.resolve([]),
  process: () => Promise.resolve([]),
};

export function createNotifierActor(notifier: Notifier): () => Actor<NotifierMessage, NotifierAnswer> {
  return () => new NotifierActor(notifier);
}

class NotifierActor implements Actor<NotifierMessage, NotifierAnswer> {
  readonly #notifier: Notifier;
  #subscriptions: readonly NotificationSubscription[] = [];

  constructor(notifier: Notifier) {
    this.#notifier = notifier;
    notifier.onSubscriptions((wishes) => {
      this.#subscriptions = wishes;
    });
  }

  receive(message: NotifierMessage, reply: Reply<NotifierAnswer>): void {
    // With outdated receivers, a notification could find no recipient, and would count as delivered.
    const loading = message.recordsIndex === undefined ? undefined : this.#notifier.load?.(message.recordsIndex);
    if (loading === undefined) return this.#handle(message, reply);
    void loading.then(
      () => this.#handle(message, reply),
      (error: unknown) => reply({ type: 'sent', undelivered: failuresOf(message, error) }),
    );
  }

  #handle(message: NotifierRequest, reply: Reply<NotifierAnswer>): void {
    if (message.type === 'wishes') return reply({ type: 'wishes', wishes: this.#subscriptions });
    if (message.type === 'route')
      return reply({ type: 'routed', recipients: message.messages.map((one) => one && this.#recipients(one)) });
    const { only } = message;
    const sending =
      message.type === 'send'
        ? this.#notifier.send(message.message, only)
        : this.#notifier.process(message.output, only);
    void sending
      .catch((error: unknown) => failuresOf(message, error))
      .then((undelivered) => reply({ type: 'sent', undelivered }));
  }

  #recipients(message: JobNotification): readonly string[] | null {
    try {
      return this.#notifier.recipients(message);
    } catch {
      // The attempt to send it to all subscribers then reports the error.
      return null;
    }
  }
}

/** A notification that fails to render must not crash the server. A retry keeps its recipients; '' means all. */
function failuresOf(request: NotifierRequest, cause: unknown): readonly Undelivered[] {
  if (request.type === 'wishes' || request.type === 'route') return [];
  const { mayBeRepeated } = request.type === 'send' ? request.message : request.output;
  const error = messageOf(cause).slice(0, ERROR_CHARACTERS);
  return (request.only ?? ['']).map((receiver) => ({
    receiver,
    error,
    ...(mayBeRepeated && { mayHaveIt: true as const }),
  }));
}
