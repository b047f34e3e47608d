/** Finds the parts of a request that a redirect must not take to another origin, or show in an attempt's reason. */
import { percentDecoded } from '../../base/net/percent-decode.ts';
import { MASK, MASKED_CHARACTERS_MIN, Mask } from '../../base/text/mask.ts';
import { type Headers, parseHeaders } from '../../jobs/options/http-options.ts';
import { isSecretName } from '../../jobs/secrets/plain-secrets.ts';

/** Whether the header is named like a credential, contains a secret, or is a line of a secret. */
export function isSecretHeader([name, value]: Headers[number], secrets: readonly string[]): boolean {
  const isNamed = (isSecretName(name) || CREDENTIAL_NAME.test(name)) && name.toLowerCase() !== 'idempotency-key';
  const isLineOf = (secret: string): boolean => parseHeaders(secret.trim())?.some(([own]) => own === name) === true;
  return isNamed || containsSecret(value, secrets) || secrets.some(isLineOf);
}

/** Also finds the secrets that are too short to be masked, and those that are escaped for nested JSON. */
export function containsSecret(text: string, secrets: readonly string[]): boolean {
  if (secrets.length === 0) return false;
  const withoutEscapes = (own: string): string => own.replaceAll('\\', '');
  const bare = withoutEscapes(text);
  const isFound = (secret: string): boolean =>
    text.includes(secret) ||
    text.includes(encodeURIComponent(secret.toWellFormed())) ||
    bare.includes(withoutEscapes(JSON.stringify(secret).slice(1, -1)));
  // Options and header values are trimmed.
  const trimmed = secrets.map((secret) => secret.trim()).filter((secret) => secret !== '');
  return trimmed.some(isFound) || new Mask(secrets).text(text) !== text;
}

/** Whether a redirect's location repeats a secret, or a part of the job's URL (`first`) that came from a secret. */
export function repeatsSecret(location: URL, first: URL, secrets: readonly string[]): boolean {
  const sent = `${location.username}:${location.password}@${location.pathname}${location.search}`;
  const isSecretPart = (part: string): boolean => secrets.some((secret) => normalise(secret).includes(part));
  return (
    containsSecret(percentDecoded(sent), secrets) ||
    partsOf(first).some((part) => isSecretPart(part) && normalise(sent).includes(part))
  );
}

/**
 * Omits the credentials and the query, and masks path segments that repeat a part of the job's URL. That URL may be a
 * secret as a whole, which the attempt's mask no longer recognises once a redirect has changed it.
 */
export function locationText({ origin, pathname, search }: URL, first: URL): string {
  if (pathname.length > PATH_CHARACTERS_MAX) return `${origin}/…`;
  const parts = partsOf(first);
  const isRepeated = (segment: string): boolean => parts.some((part) => normalise(segment).includes(part));
  const path = pathname.replace(/[^/]+/g, (segment) => (isRepeated(segment) ? MASK : segment));
  return origin + path + (search === '' ? '' : '?…');
}

/** Returns the parts of a URL that are long enough to be recognised elsewhere. */
function partsOf({ username, password, pathname, search }: URL): readonly string[] {
  return [username, password, ...(pathname + search).split(/[/?&=]/)]
    .filter((part) => part.length >= MASKED_CHARACTERS_MIN)
    .map(normalise)
    .filter((part) => part !== '');
}

/** The server may have changed the letter case or the encoding. */
function normalise(text: string): string {
  return percentDecoded(text)
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, '');
}

/** Leaves room for the remedies in an attempt's reason. */
const PATH_CHARACTERS_MAX = 100;
const CREDENTIAL_NAME = /auth|session|signature/i;
