/** Sets up a server's sending of job notifications (email, webhooks, NATS events) and its output processors. */

import type { NatsConnection } from 'nats';
import { ReceiverCache } from '../api/notifications/receiver-cache.ts';
import type { SecretKey } from '../api/request.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import type { NatsEndpoint } from '../cluster/nats/nats-endpoint.ts';
import type { Zones } from '../jobs/schedule/time/zone.ts';
import type { Notifier, NotifierTools } from '../messages/notification.ts';
import { OutputProcessing } from '../messages/output-processing.ts';
import { type NotificationConfig, NotificationSender } from '../messages/sender.ts';
import { type StoredReceiver, withStoredReceivers } from '../messages/stored-receivers.ts';
import { sendMail } from '../messages/system-smtp.ts';
import { sendPost } from '../messages/system-webhook.ts';
import type { ConfigReloader } from './config-reload.ts';

export interface NodeMessengerOptions {
  readonly renewal: ConfigReloader;
  readonly nodeName: string;
  readonly cluster: string;
  /** The advertised HTTP address, used in links unless `public-url` or `link-url` is set. */
  readonly address: string;
  readonly linkUrl: string;
  readonly isExposed?: boolean;
  readonly zones: Zones;
  readonly log: Log;
  readonly secretKey?: SecretKey | undefined;
  /** Resolves to null if the server has no NATS. */
  readonly findNats: () => Promise<NatsEndpoint | null>;
}

export function startMessenger({
  renewal,
  nodeName,
  cluster,
  address,
  linkUrl,
  zones,
  log,
  findNats,
  secretKey,
  isExposed = false,
}: NodeMessengerOptions): {
  readonly sender: NotificationSender;
  readonly receivers: ReceiverCache;
  readonly messenger: (tools: NotifierTools) => Notifier;
  readonly close: () => Promise<void>;
} {
  const events = eventPublisher(findNats, nodeName);
  const scheme = renewal.certificate === null ? 'http' : 'https';
  let stored: readonly StoredReceiver[] = [];
  const linked = (post: NotificationConfig): NotificationConfig => ({
    ...withStoredReceivers(post, stored),
    publicUrl: post.publicUrl || linkUrl || `${scheme}://${address}`,
  });
  const common = { nodeName, zones, clock: new SystemClock({ unref: true }) };
  const tools = { post: sendPost, publish: events.publish, cluster, log };
  const sender = new NotificationSender(linked(renewal.post), { ...common, tools, sendMail });
  renewal.onPost((post) => sender.renew(linked(post)));
  const receivers = new ReceiverCache(secretKey?.box, (loaded) => {
    stored = loaded;
    sender.renew(linked(renewal.post));
  });
  return {
    sender,
    receivers,
    messenger({ outputOf }) {
      const processing = new OutputProcessing({
        ...common,
        sender,
        outputOf,
        isExposed,
        log,
        environment: process.env,
        post: sendPost,
      });
      return {
        load: (recordsIndex) => receivers.load(recordsIndex),
        onSubscriptions: (listener) => sender.onSubscriptions(listener),
        recipients: (message) => sender.recipients(message),
        send: (message, only) => sender.send(message, only),
        process: (output, only) => processing.process(output, only),
      };
    },
    close: events.close,
  };
}

/** Publishes job events to NATS. It connects when the first event is published. */
interface EventPublisher {
  /** Resolves once the NATS server has received the event. */
  publish(subject: string, payload: string, signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}

function eventPublisher(findEndpoint: () => Promise<NatsEndpoint | null>, name: string): EventPublisher {
  const closing = new AbortController();
  let connecting: Promise<NatsConnection> | null = null;
  let connected: NatsConnection | null = null;
  const connect = async (): Promise<NatsConnection> => {
    const endpoint = await findEndpoint();
    if (endpoint === null) throw new Error('this server has no NATS connection');
    const { dialNats } = await import('../cluster/nats/nats-dial.ts');
    const connection = await dialNats(endpoint, `${name}/events`, closing.signal);
    connected = connection;
    void connection.closed().then(() => {
      connecting = null;
    });
    return connection;
  };
  return {
    async publish(subject, payload, signal) {
      connecting ??= connect().catch((error: unknown) => {
        connecting = null;
        throw error;
      });
      const connection = await connecting;
      // Fail while disconnected: the client would buffer the event, and the caller's retry would then duplicate it.
      if (signal.aborted || connection.info === undefined) throw new Error('NATS is unreachable');
      connection.publish(subject, payload);
      await connection.flush();
    },
    async close() {
      // An aborted connection attempt may never settle, so do not await it.
      closing.abort();
      await connected?.close();
    },
  };
}
