/**
 * Signs outgoing webhooks with the Standard Webhooks scheme (HMAC-SHA-256 of ID, time and body), which has libraries in
 * most languages. Receivers can then detect forged, altered and replayed requests.
 */
import { createHmac } from 'node:crypto';
import type { OptionValues } from '../jobs/options/option.ts';
import type { REQUEST_OPTIONS, Variables } from '../jobs/options/templates.ts';
import type { PostRequest } from './system-webhook.ts';

export interface SignatureParts {
  /** Stable across retries. */
  readonly id: string;
  readonly atMs: number;
  /** '' disables signing. */
  readonly secret: string;
}

/** `event` produces the body if the options have no payload template. */
export function signedPost(
  { url, method, headers, payload }: OptionValues<typeof REQUEST_OPTIONS>,
  variables: Variables,
  event: () => string,
  signed: SignatureParts,
): PostRequest {
  const body = payload?.write(variables) ?? event();
  const all = [
    ['Content-Type', payload?.type ?? 'application/json'],
    ...headers,
    ...signatureHeaders(signed, body),
  ] as const;
  return { method, url: url(variables), headers: all, body };
}

function signatureHeaders({ id, atMs, secret }: SignatureParts, body: string): PostRequest['headers'] {
  const seconds = String(Math.floor(atMs / 1_000));
  const headers = [
    ['webhook-id', id],
    ['webhook-timestamp', seconds],
  ] as const;
  if (secret === '') return headers;
  return [...headers, ['webhook-signature', standardSignature(secret, `${id}.${seconds}`, body)]];
}

/** `stamp` is `<id>.<seconds>`. */
export function standardSignature(secret: string, stamp: string, body: string | Uint8Array): string {
  return `v1,${createHmac('sha256', keyOf(secret)).update(`${stamp}.`).update(body).digest('base64')}`;
}

/** The scheme writes a secret as `whsec_` plus base64. Any other string is used as the key directly. */
function keyOf(secret: string): Buffer {
  const decoded = secret.startsWith('whsec_') ? Buffer.from(secret.slice(6), 'base64') : undefined;
  // Text that is not base64 decodes to nothing, and anyone can sign with an empty key.
  return decoded?.length ? decoded : Buffer.from(secret);
}
