/** Everything that stops working on a known date, and when to warn about it. */

import { DAY_MS } from '../../base/time-units.ts';
import { ENDING_DAYS } from '../../jobs/schedule/calendar-end.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';

export interface Expiry {
  readonly kind: ExpiryKind;
  /** The name of a token or calendar, the ID of a join token, or the name of the node that has the file. */
  readonly name: string;
  readonly expiresMs: number;
  readonly warnFromMs: number;
}

interface KindRules {
  /** Precedes the name. */
  readonly title: string;
  readonly advice: string;
  /** The shortest notice, however short the lifetime. */
  readonly noticeMsMin?: number;
}

const YEAR_10000_MS = 253_402_300_800_000;
const NOTICE_MS = 14 * DAY_MS;
/** Renewal tools act when a third of the lifetime is left, so short-lived certificates cause no warning. */
const NOTICE_SHARE = 1 / 5;

/** The keys are values of a metric label. */
export const EXPIRY_KINDS = {
  token: {
    title: 'the token',
    advice: 'It is in use: give its clients a new one from carillon token create, then revoke it.',
    noticeMsMin: DAY_MS,
  },
  'join-token': {
    title: 'the join token',
    advice: 'If more agents will join, give them a new join token. Then revoke this one.',
  },
  calendar: {
    title: 'the calendar',
    advice: "Add later dates, or the line '# ends: never' if none will follow.",
    noticeMsMin: ENDING_DAYS * DAY_MS,
  },
  'cluster-certificate': {
    title: 'the cluster certificate of',
    advice: "Its daily renewal is failing: that server's log has the error.",
    noticeMsMin: 80 * DAY_MS,
  },
  'http-certificate': { title: 'the HTTPS certificate of', advice: 'Renew the file in http-tls-cert.' },
  'nats-certificate': { title: 'the NATS certificate of', advice: 'Renew the file in nats-tls-cert.' },
  'nats-ca': { title: 'the NATS CA of', advice: 'Add a new CA to nats-tls-ca, then reissue the certificates.' },
  'nats-credentials': { title: 'the NATS user JWT of', advice: 'Renew the file in nats-creds.' },
  'jetstream-credentials': { title: 'the JetStream user JWT of', advice: 'Renew the file in jetstream-creds.' },
} as const satisfies Record<string, KindRules>;

export type ExpiryKind = keyof typeof EXPIRY_KINDS;

export interface Validity {
  /** 0 if unknown. */
  readonly issuedMs: number;
  readonly expiresMs: number;
}

export function expiryOf(kind: ExpiryKind, name: string, { issuedMs, expiresMs }: Validity): Expiry {
  const { noticeMsMin = 0 }: KindRules = EXPIRY_KINDS[kind];
  const noticeMs = Math.max(noticeMsMin, Math.min(NOTICE_MS, (expiresMs - issuedMs) * NOTICE_SHARE));
  return { kind, name, expiresMs, warnFromMs: expiresMs - noticeMs };
}

/** An expiry within its notice period, or past it. Nodes of other versions read it. */
export interface DueExpiry extends Pick<Expiry, 'kind' | 'name' | 'expiresMs'> {
  readonly hasExpired: boolean;
}

export function expiryText({ kind, name, expiresMs, hasExpired }: DueExpiry): string {
  const at = writeInstant(Math.floor(expiresMs / 1_000) * 1_000);
  return `${EXPIRY_KINDS[kind].title} ${name} ${hasExpired ? 'expired' : 'expires'} at ${at}`;
}

/** Reads another node's list, and skips invalid items and the kinds of later versions. */
export function readDueExpiries(value: unknown): readonly DueExpiry[] {
  return (Array.isArray(value) ? value : []).filter((item: unknown) => {
    const { kind, name, expiresMs }: Readonly<Record<string, unknown>> = Object(item);
    const isTime = typeof expiresMs === 'number' && expiresMs >= 0 && expiresMs < YEAR_10000_MS;
    return isTime && typeof name === 'string' && typeof kind === 'string' && Object.hasOwn(EXPIRY_KINDS, kind);
  });
}
