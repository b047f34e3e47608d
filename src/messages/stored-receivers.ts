/** Turns the receivers that are stored in the cluster into ordinary receivers and rules, like those of the rules file. */

import type { ValidationError } from '../base/errors.ts';
import { INCIDENT_EVENTS } from '../jobs/happening.ts';
import { parseHeaders } from '../jobs/options/http-options.ts';
import { withMaskedErrors } from './masked-errors.ts';
import { EMAIL, mailServerOf } from './receivers/email.ts';
import { HEARTBEAT } from './receivers/heartbeat.ts';
import type { Opened } from './receivers/receiver.ts';
import { SLACK, WEBHOOK } from './receivers/receivers.ts';
import { destinationOf, type Rule, type RuleEvent } from './routing.ts';
import type { NotificationConfig, Receiver } from './sender.ts';

/** None of these types has an option that refers to a file, an environment variable or a program. */
export const STORED_TYPES = { slack: SLACK, webhook: WEBHOOK, email: EMAIL, heartbeat: HEARTBEAT } as const;

export type StoredType = keyof typeof STORED_TYPES;
export type ReceiverOptions = Readonly<Record<string, string>>;

/** The part of a stored receiver that is not secret. */
export interface ReceiverRoute {
  readonly type: Exclude<StoredType, 'heartbeat'>;
  /** The host of the URL, or the email address. */
  readonly target: string;
  readonly on: readonly RuleEvent[];
  readonly labels: Rule['labels'];
  /** With an empty `on`: the jobs that refer to it send it all their problems. Absent in rows stored before level 15. */
  readonly getsIncidents?: true;
  /** With an empty `on`: they send it the event type `incident` instead. */
  readonly getsReports?: true;
  /** A webhook that gets a ping every minute, and no events. */
  readonly isHeartbeat?: true;
  /** Its SMTP server replaces a missing `mail-host`, and sends job owners their problems. */
  readonly mailsOwners?: true;
}

export interface StoredReceiver extends ReceiverRoute {
  readonly name: string;
  /** Undefined if this server cannot decrypt them. */
  readonly options: ReceiverOptions | undefined;
}

export const UNKNOWN_KEY = 'it is encrypted with a cluster key that this server lacks: add it again';

/** The name under which the options are encrypted. No secret can have it. */
export function sealedName(name: string): string {
  return `receiver/${name}`;
}

/** A receiver from the server's settings takes precedence over a stored one with the same name. */
export function withStoredReceivers(config: NotificationConfig, all: readonly StoredReceiver[]): NotificationConfig {
  const usable = all.filter(({ name }) => !config.receivers.has(name));
  const stored = usable.filter(({ isHeartbeat }) => !isHeartbeat);
  const relay = config.mail === null ? stored.find(({ mailsOwners }) => mailsOwners) : undefined;
  return {
    ...config,
    ...(relay && {
      mail: mailServerOf(relay.options ?? {}) ?? null,
      ownersOn: prefersReports(relay) ? ['incident'] : INCIDENT_EVENTS,
    }),
    heartbeats: new Map(usable.filter(({ isHeartbeat }) => isHeartbeat).map((one) => [one.name, receiverOf(one)])),
    receivers: new Map([...config.receivers, ...stored.map((one) => [one.name, receiverOf(one)] as const)]),
    rules: [...config.rules, ...stored.map(({ name, on, labels }): Rule => ({ labels, on, to: [name] }))],
  };
}

/** Whether the receiver gets incidents in place of the events of single runs. */
export function prefersReports({ on, getsReports }: ReceiverRoute): boolean {
  return getsReports === true || (on.includes('incident') && !on.includes('failed'));
}

/** Validation errors quote nothing of the options. */
export function openStored(type: StoredType, options: ReceiverOptions): Opened {
  const opened = STORED_TYPES[type].open(options, type);
  if (typeof opened === 'function') return (...given) => withMaskedErrors(opened(...given), credentialsIn(options));
  return opened.map(({ field: path, allowed, message }): ValidationError => {
    const field = path.slice(type.length + 1);
    const mayQuote = (field === 'url' || field === 'headers') && field in options;
    return { field, value: undefined, allowed, message: mayQuote ? 'is not valid' : message };
  });
}

/** An unusable receiver keeps its rule, so that its notifications are retried and listed as undelivered. */
function receiverOf({ type, on, getsIncidents, getsReports, isHeartbeat, options }: StoredReceiver): Receiver {
  const { readers } = STORED_TYPES[type];
  // These apply to the jobs that list it in `notify.to`.
  const happenings = getsIncidents || on.includes('problem') ? INCIDENT_EVENTS : STORED_TYPES[type].happenings;
  const opened = options && openStored(isHeartbeat ? 'heartbeat' : type, options);
  const why = opened === undefined ? UNKNOWN_KEY : 'this server does not accept its options: add it again';
  return {
    readers,
    happenings: getsReports ? ['incident'] : happenings,
    ...(options && { destination: destinationOf(options) }),
    send: typeof opened === 'function' ? opened : () => Promise.reject(new Error(why)),
  };
}

function credentialsIn(options: ReceiverOptions): readonly string[] {
  const { url = '', headers = '', secret = '', mail_password: mailPassword = '' } = options;
  const { username, password, pathname, searchParams } = new URL(URL.canParse(url) ? url : 'about:');
  const inHeaders = (parseHeaders(headers) ?? []).flatMap(([, value]) => value.split(' '));
  return [secret, mailPassword, username, password, ...pathname.split('/'), ...searchParams.values(), ...inHeaders];
}
