/** Credentials for the `nats-server` that a server manages. All are derived from the cluster key. */
import { createHmac } from 'node:crypto';

export interface Account {
  readonly user: string;
  readonly password: string;
}

export const DEFAULT_PUBLISHER = 'default';
/**
 * A publisher is an application that sends NATS messages to trigger jobs. Its name becomes part of its inbox subject,
 * and is kept shorter than the 22 random characters in other clients' inboxes so that it cannot collide with them.
 */
export const PUBLISHER_NAME = /^[a-z0-9][a-z0-9_-]{0,19}$/;
export const PUBLISHER_NAMES = 'up to 20 lower-case letters, digits, - and _';

/** Each key has its own user: NATS allows one password per user, and two keys are valid during a rotation. */
export function account(
  purpose: 'node' | 'route' | 'inbound' | 'outbound' | `publisher-${string}`,
  clusterKey: Uint8Array,
): Account {
  const derived = (text: string) => createHmac('sha256', clusterKey).update(`nats ${text}`).digest('hex');
  return { user: `${purpose}-${derived(`user ${purpose}`).slice(0, 8)}`, password: derived(purpose) };
}

/** A publisher can subscribe only below its `inboxPrefix`, so it cannot read the responses to other clients. */
export function publisherLogin(name: string, clusterKey: Uint8Array): Account & { readonly inboxPrefix: string } {
  return { ...account(`publisher-${name}`, clusterKey), inboxPrefix: `_INBOX.${name}` };
}
