/** Reads a webhook delivery as its sender writes it: the proof of the secret, the event's name, its ID and its payload. */
import { createHmac } from 'node:crypto';
import { tryParseJson } from '../../base/json/try-parse.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { standardSignature } from '../../messages/webhook-signature.ts';
import { isSameToken } from '../access/token-format.ts';
import type { ApiRequest, HookHeaders } from '../request.ts';

/** How far the signed time of a Standard Webhooks delivery may be from ours, as in that scheme's libraries. */
const TOLERANCE_MS = 300_000;
const EVENT_LENGTH_MAX = 100;
const FORM_FIELD = 'payload=';

export interface Delivery {
  /** The sender presented the secret itself, so the query string is as trustworthy as the body. */
  readonly hasSecret: boolean;
  readonly payload: Uint8Array;
  readonly event: string | undefined;
  /** Stays the same when the sender retries. */
  readonly id: string | undefined;
  /** The signature covers the ID, so a retry is recognised even if the sender has updated the body. */
  readonly isIdSigned?: true;
}

/** Returns why the delivery is not authentic, as a string. That reason is for operators, never for the sender. */
export function readDelivery(call: ApiRequest, secret: string | null, nowMs: number): Delivery | string {
  const { query, body, hook = {} } = call;
  const { signature, standard } = hook;
  // Do the same work for a job without a webhook.
  const own = secret ?? 'none';
  const payload = hook.isForge === true ? (formPayload(body) ?? body) : body;
  const secrets = [query['key'], hook.secret].filter((given) => typeof given === 'string');
  const hasSecret = secrets.map((given) => isSameToken(given, own)).includes(true);
  // GitHub signs the form, and Gitea the JSON in it.
  const isSigned =
    signature !== undefined &&
    [...new Set([body, payload])].map((signed) => isSameToken(signature, hubSignature(own, signed))).includes(true);
  const isStandard = standard !== undefined && hasStandardSignature(standard, own, body);
  const isTimely = isStandard && Math.abs(Number(standard.timestamp) * 1_000 - nowMs) <= TOLERANCE_MS;
  if (secret === null) return 'the stored secret in webhook_secret is missing or cannot be decrypted';
  if (hasSecret || isSigned || isTimely) {
    // Prefer what the signature covers.
    if (isTimely)
      return {
        hasSecret,
        payload,
        event: eventName(eventInBody(body) ?? hook.event),
        id: standard.id,
        isIdSigned: true,
      };
    return { hasSecret, payload, event: eventName(hook.event), id: hook.delivery };
  }
  if (isStandard) return 'its signed timestamp is more than 5 minutes from the server time: check both clocks';
  if (signature !== undefined || standard !== undefined) return 'its signature does not match webhook_secret';
  return secrets.length > 0 ? 'its secret does not match webhook_secret' : 'it has neither a secret nor a signature';
}

function hubSignature(secret: string, body: Uint8Array): string {
  return `sha256=${createHmac('sha256', secret).update(body).digest('hex')}`;
}

/** The header lists several signatures while the sender rotates its key. */
function hasStandardSignature(
  { id, timestamp, signatures }: NonNullable<HookHeaders['standard']>,
  secret: string,
  body: Uint8Array,
): boolean {
  const expected = standardSignature(secret, `${id}.${timestamp}`, body);
  return signatures.split(' ').some((given) => isSameToken(given, expected));
}

/** Returns the field `payload` of a form-encoded body, or undefined for any other body. */
function formPayload(body: Uint8Array): Uint8Array | undefined {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  if (bytes.toString('latin1', 0, FORM_FIELD.length) !== FORM_FIELD) return undefined;
  const end = bytes.indexOf('&');
  try {
    const value = bytes.toString('utf8', FORM_FIELD.length, end === -1 ? undefined : end);
    return Buffer.from(decodeURIComponent(value.replaceAll('+', ' ')));
  } catch {
    return undefined;
  }
}

/** Standard Webhooks put the name in `type`, and Carillon's notifications in `happening`. */
function eventInBody(body: Uint8Array): string | undefined {
  const sent = tryParseJson(Buffer.from(body).toString()) ?? null;
  const name = isJsonMap(sent) ? (sent['type'] ?? sent['happening']) : undefined;
  return typeof name === 'string' ? name : undefined;
}

/** The name becomes an environment variable and is shown in terminals, so it must have no control characters. */
function eventName(given: string | undefined): string | undefined {
  return (
    given
      ?.replace(/\p{Cc}/gu, '')
      .trim()
      .slice(0, EVENT_LENGTH_MAX) || undefined
  );
}
