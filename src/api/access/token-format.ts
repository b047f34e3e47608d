/** The token format: `carillon_` and 32 random bytes in hex. The prefix lets secret scanners spot a leaked token. */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { sha256Hex } from '../../base/hash.ts';

const FORM = /^carillon_[0-9a-f]{64}$/;

/** Starts the token of a signed-in person; see `people.ts`. */
export const SESSION_PREFIX = 'carillon_session_';

export function makeToken(): string {
  return `carillon_${randomBytes(32).toString('hex')}`;
}

/** Returns null if the text is not in the token format. */
export function hashOfToken(text: string | undefined): string | null {
  return text !== undefined && FORM.test(text) ? sha256Hex(text) : null;
}

/** Whether a header was meant to carry a token, even if that is truncated, quoted or lacks its scheme. */
export function mentionsToken(authorization: string): boolean {
  return /carillon_|_[0-9a-f]{64}\b/i.test(authorization);
}

export function bearerToken(authorization: string | undefined): string | undefined {
  return /^Bearer +(\S+) *$/i.exec(authorization ?? '')?.[1];
}

/** Constant-time comparison. Hashing first makes the lengths equal. */
export function isSameToken(left: string, right: string): boolean {
  return timingSafeEqual(digestOf(left), digestOf(right));
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token, 'utf8').digest();
}
