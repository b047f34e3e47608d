/**
 * Renders a notification and sends it to receivers or email addresses. Order, pace and retries are up to the leader
 * (`delivery-lane.ts`); tests and notices bypass its queue.
 */

import { once } from 'node:events';
import type { Clock } from '../base/clock.ts';
import { lruSet } from '../base/lru-map.ts';
import { attemptDelivery } from './delivery-attempt.ts';
import { quorumReport } from './incidents/quorum-report.ts';
import { withMaskedErrors } from './masked-errors.ts';
import type { DeliveryFailure, JobNotification, Notifier, Undelivered } from './notification.ts';
import { oneLine } from './plain-text.ts';
import { ReceiverOutcomes } from './receiver-outcomes.ts';
import type { Send, Tools } from './receivers/receiver.ts';
import {
  incidentNotification,
  type RenderedNotification,
  renderHtml,
  renderNotice,
  renderNotification,
  renderPlainText,
  renderTestNotification,
  TEST_EVENT,
} from './render.ts';
import {
  allRecipients,
  clusterRecipients,
  type ReceiverDefaults,
  type Rules,
  recipientsOf,
  storedSubscriptions,
} from './routing.ts';
import { EMAIL_DEFAULTS, type NotificationSubscription } from './subscriptions.ts';
import type { MailServer, SendMail } from './system-smtp.ts';
import type { RenderContext, Sender } from './template-variables.ts';

export interface Receiver extends ReceiverDefaults {
  readonly send: Send;
}

/** A server's notification settings. Replaced on each SIGHUP, and when a stored receiver changes. */
export interface NotificationConfig extends Rules {
  readonly receivers: ReadonlyMap<string, Receiver>;
  /** The stored heartbeat URLs, which get pings and no notifications. */
  readonly heartbeats?: ReadonlyMap<string, Receiver>;
  /** Null if email is disabled. */
  readonly mail: MailServer | null;
  /** The key that signs requests; '' for none. */
  readonly secret: string;
  /** Has no trailing slash. */
  readonly publicUrl: string;
}

export interface NotificationSenderOptions extends Omit<Sender, 'publicUrl'> {
  readonly clock: Clock;
  readonly tools: Omit<Tools, 'now' | 'secret' | 'mail'>;
  readonly sendMail: SendMail;
}

/** The result for one receiver. `error` is null on success. */
export interface DeliveryResult {
  readonly receiver: string;
  readonly error: string | null;
}

/** Concurrent emails for one notification. */
const MAILS_MAX = 4;
/** The longest `Retry-After` that a test or notice waits for, since nothing retries it later. */
const PAUSE_MS_MAX = 10_000;

export class NotificationSender implements Pick<Notifier, 'onSubscriptions' | 'recipients' | 'send'> {
  readonly outcomes: ReceiverOutcomes = new ReceiverOutcomes(() => this.#config);
  readonly #options: NotificationSenderOptions;
  readonly #sendMail: SendMail;
  readonly #listeners: ((subscriptions: readonly NotificationSubscription[]) => void)[] = [];
  #config: NotificationConfig;

  constructor(config: NotificationConfig, options: NotificationSenderOptions) {
    this.#config = config;
    this.#options = options;
    this.#sendMail = deduplicateRetries(options.sendMail);
  }

  get post(): NotificationConfig {
    return this.#config;
  }

  /** Applies reloaded settings to later deliveries. */
  renew(config: NotificationConfig): void {
    this.#config = config;
    const subscriptions = storedSubscriptions(config);
    for (const listener of this.#listeners) listener(subscriptions);
  }

  onSubscriptions(listener: (subscriptions: readonly NotificationSubscription[]) => void): void {
    this.#listeners.push(listener);
    listener(storedSubscriptions(this.#config));
  }

  recipients(message: JobNotification): readonly string[] {
    return recipientsOf(this.#config, message);
  }

  /** A report about the quorum needs `openIncidents`: the number of each recipient's other incidents. */
  async send(
    message: JobNotification,
    only: readonly string[] | null,
    openIncidents?: ReadonlyMap<string, number>,
  ): Promise<readonly Undelivered[]> {
    const { cluster, mayBeRepeated } = message;
    if (cluster?.problem.kind !== 'no-quorum') return this.#deliver(message, only ?? this.recipients(message));
    const pending = (names: readonly string[]): readonly string[] =>
      names.filter((name) => only?.includes(name) ?? true);
    const subscribers = pending(clusterRecipients(this.#config, 'incident'));
    const othersOf = (name: string): number => openIncidents?.get(name) ?? 0;
    const failures = await Promise.all([
      this.#deliver(message, pending(this.recipients(message))),
      ...[...new Set(subscribers.map(othersOf))].map((others) =>
        this.#deliver(
          incidentNotification(quorumReport(cluster, others), mayBeRepeated),
          subscribers.filter((name) => othersOf(name) === others),
        ),
      ),
    ]);
    return failures.flat();
  }

  async #deliver(message: JobNotification, names: readonly string[]): Promise<readonly Undelivered[]> {
    const rendered = renderNotification(message, this.#sender);
    const sent = await this.#sendTo(names, rendered);
    const earlier = message.mayBeRepeated ? { mayHaveIt: true as const } : {};
    return sent.flatMap(({ receiver, failure }) => (failure === null ? [] : [{ receiver, ...failure, ...earlier }]));
  }

  /** Sends a test to a job's recipients, or to all if `job` is null. It bypasses queued notifications. */
  async test(job: JobNotification['job'] | null, only?: string): Promise<readonly DeliveryResult[]> {
    const { clock } = this.#options;
    const rendered = renderTestNotification(job, clock.now(), this.#sender);
    const all =
      job === null
        ? [...allRecipients(this.#config, null), ...this.#heartbeats]
        : allRecipients(this.#config, rendered.message);
    const names = all.filter((name) => only === undefined || name === only);
    const sent = await this.#sendTo(names, rendered, PAUSE_MS_MAX);
    return sent.map(({ receiver, failure }) => ({ receiver, error: failure?.error ?? null }));
  }

  /** Requests each heartbeat URL once. A ping is never queued, since a late one would hide an outage. */
  async ping(): Promise<readonly DeliveryResult[]> {
    const rendered = renderNotice(
      { title: 'Heartbeat', happening: 'heartbeat' },
      this.#options.clock.now(),
      this.#sender,
    );
    const sent = await this.#sendTo(this.#heartbeats, rendered);
    return sent.map(({ receiver, failure }) => ({ receiver, error: failure?.error ?? null }));
  }

  get #heartbeats(): readonly string[] {
    return [...(this.#config.heartbeats?.keys() ?? [])];
  }

  /** Sends a notice about the cluster to all human readers, unless they get it as a problem. Returns how many were reached. */
  async notify(title: string): Promise<number> {
    const subscribers = [
      ...clusterRecipients(this.#config, 'cluster-problem'),
      ...clusterRecipients(this.#config, 'incident'),
    ];
    const { clock } = this.#options;
    const names = allRecipients(this.#config, null).filter(
      (name) =>
        (this.#config.receivers.get(name) ?? EMAIL_DEFAULTS).readers === 'people' && !subscribers.includes(name),
    );
    const rendered = renderNotice({ title, happening: 'notice' }, clock.now(), this.#sender);
    const sent = await this.#sendTo(names, rendered, PAUSE_MS_MAX);
    return sent.filter(({ failure }) => failure === null).length;
  }

  get #sender(): RenderContext {
    const { nodeName, zones, tools } = this.#options;
    return { nodeName, zones, cluster: tools.cluster, publicUrl: this.#config.publicUrl };
  }

  #sendTo(
    names: readonly string[],
    rendered: RenderedNotification,
    pauseMsMax: number = Number.NEGATIVE_INFINITY,
  ): Promise<readonly { readonly receiver: string; readonly failure: DeliveryFailure | null }[]> {
    const { clock } = this.#options;
    const attempt = async (receiver: string): Promise<DeliveryFailure | null> => {
      const send = (signal: AbortSignal): Promise<void> => this.#sendOne(receiver, rendered, signal);
      const failure = await this.#attempt(receiver, send);
      const pauseMs = failure?.pauseMs;
      if (pauseMs === undefined || pauseMs > pauseMsMax) return failure;
      await new Promise<void>((resolve) => clock.after(pauseMs, resolve));
      return this.#attempt(receiver, send);
    };
    const mails: Promise<DeliveryFailure | null>[] = [];
    return Promise.all(
      names.map(async (receiver) => {
        if (!receiver.includes('@')) return { receiver, failure: await attempt(receiver) };
        // If the SMTP server does not respond, the remaining emails fail without a timeout of their own.
        const queued = mails.at(-MAILS_MAX)?.then((failure) => (failure?.mayHaveIt ? failure : attempt(receiver)));
        const mailed = queued ?? attempt(receiver);
        mails.push(mailed);
        return { receiver, failure: await mailed };
      }),
    );
  }

  async #attempt(receiver: string, send: (signal: AbortSignal) => Promise<void>): Promise<DeliveryFailure | null> {
    const { clock } = this.#options;
    const failure = await attemptDelivery(clock, send);
    this.outcomes.record(receiver, failure, clock.now());
    return failure;
  }

  async #sendOne(name: string, rendered: RenderedNotification, signal: AbortSignal): Promise<void> {
    const { receivers, heartbeats, secret } = this.#config;
    const { clock, tools } = this.#options;
    const isPing = ['heartbeat', TEST_EVENT].includes(rendered.variables.Happening);
    const receiver = receivers.get(name) ?? (isPing ? heartbeats?.get(name) : undefined);
    const mail: Tools['mail'] = (to, server) => this.#mail(server ?? this.#config.mail, to, rendered, signal);
    if (receiver !== undefined)
      return receiver.send(rendered, { ...tools, secret, mail, now: () => clock.now() }, signal);
    if (!name.includes('@'))
      throw new Error(
        'the servers know no receiver of this name: see carillon notification add, or --notifications-file',
      );
    await mail(name);
  }

  async #mail(mail: MailServer | null, to: string, rendered: RenderedNotification, signal: AbortSignal): Promise<void> {
    if (mail === null) throw new Error('the servers send no mails: see --mail-host');
    const subject = oneLine(`${mail.subjectPrefix}${rendered.title}`);
    const own = mail.payload?.(rendered.variables);
    const content = own === undefined ? { text: renderPlainText(rendered), html: renderHtml(rendered) } : { text: own };
    const sending = this.#sendMail(mail, { id: rendered.message.id, to, subject, ...content }, signal);
    await withMaskedErrors(sending, [mail.password]);
  }
}

/** Each email uses its own connection, and many servers limit connections per client. */
const IN_FLIGHT_MAX = 20;
/** Limit on remembered accepted emails. After a change of leader, no retry would ever remove them. */
const ACCEPTED_MAX = 1_000;
/** Ten minutes for the message data and five for the commands before it. */
const MAIL_MS = 15 * 60_000;

/**
 * Avoids duplicate emails from slow SMTP servers. A server may take minutes to accept an email, and delivers it even if
 * the client has stopped waiting (RFC 5321, section 4.5.3.2). So an attempt that times out leaves its email in flight,
 * and the next attempt waits for the same response instead of sending a copy.
 */
function deduplicateRetries(sendMail: SendMail): SendMail {
  const inFlight = new Map<string, Promise<void>>();
  /** Emails that were accepted while no attempt was waiting. */
  const accepted = new Map<string, true>();

  return async (server, mail, signal) => {
    signal.throwIfAborted();
    const key = `${mail.id} ${mail.to} ${server.host} ${server.port}`;
    if (accepted.delete(key)) return;
    if (!inFlight.has(key)) {
      const toServer = [...inFlight.keys()].filter((other) => other.endsWith(` ${server.host} ${server.port}`));
      if (toServer.length >= IN_FLIGHT_MAX) throw new Error('the mail server has not answered other mails yet');
      const answered = sendMail(server, mail, AbortSignal.timeout(MAIL_MS));
      inFlight.set(
        key,
        answered.finally(() => inFlight.delete(key)),
      );
    }
    const answer = inFlight.get(key) as Promise<void>;
    const end = once(signal, 'abort').then(() => {
      answer.then(
        () => lruSet(accepted, key, true, ACCEPTED_MAX),
        () => {},
      );
      throw signal.reason;
    });
    await Promise.race([answer, end]);
  };
}
