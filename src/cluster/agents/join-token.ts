/**
 * The join token format, `carillon_join_ID_SECRET_PIN`, all in hex. The prefix lets secret scanners spot a leaked token.
 * The pin is the SHA-256 of the public key of the cluster's CA. It is absent if the operator supplies the certificates.
 */
import { randomBytes } from 'node:crypto';
import { sha256Hex } from '../../base/hash.ts';

export interface JoinToken {
  readonly id: string;
  readonly secret: string;
  readonly pin?: string;
}

export function createJoinToken(pin: string | undefined): JoinToken {
  const token = { id: randomBytes(6).toString('hex'), secret: randomBytes(24).toString('hex') };
  return pin === undefined ? token : { ...token, pin };
}

export function formatJoinToken({ id, secret, pin }: JoinToken): string {
  return `carillon_join_${id}_${secret}${pin === undefined ? '' : `_${pin}`}`;
}

/** Returns undefined if the text is not a join token. */
export function parseJoinToken(text: string): JoinToken | undefined {
  const [, id, secret, pin] = FORM.exec(text.trim().toLowerCase()) ?? [];
  if (id === undefined || secret === undefined) return undefined;
  return pin === undefined ? { id, secret } : { id, secret, pin };
}

/** The hash that the state stores. It is also the token's NATS password, which by itself does not suffice to join. */
export function hashOfJoinSecret(secret: string): string {
  return sha256Hex(secret);
}

const FORM = /^carillon_join_([0-9a-f]{12})_([0-9a-f]{48})(?:_([0-9a-f]{64}))?$/;
