/**
 * Idempotency keys for write requests. An identical request reuses its key until one second after the server has
 * responded, so that double clicks and retries take effect only once.
 */

/** The server forgets a key after ten minutes. */
const KEY_TTL_MS = 540_000;
const REPEATED_MS = 1_000;
const RESOURCES_MAX = 100;

export interface IdempotencyKey {
  readonly key: string;
  readonly order: string;
  readonly madeMs: number;
  /** Infinity until the server has responded. */
  answeredMs: number;
}

/**
 * The latest request for each job, run or node. A different request replaces it, so "disable, enable, disable" uses
 * three keys.
 */
const newest = new Map<string, IdempotencyKey>();

/** `order` is a fingerprint that is equal for identical requests. */
export function keyOf(path: string, order: string): IdempotencyKey {
  const nowMs = performance.now();
  const subject = resourceOf(path);
  const last = newest.get(subject);
  if (last?.order === order && isUnexpired(last) && nowMs - last.answeredMs < REPEATED_MS) return last;
  const made = { key: makeKey(), order, madeMs: nowMs, answeredMs: Number.POSITIVE_INFINITY };
  newest.delete(subject);
  newest.set(subject, made);
  const [oldest] = newest.keys();
  if (newest.size > RESOURCES_MAX && oldest !== undefined) newest.delete(oldest);
  return made;
}

export function isUnexpired({ madeMs }: IdempotencyKey): boolean {
  return performance.now() - madeMs < KEY_TTL_MS;
}

export function markAnswered(key: IdempotencyKey): void {
  key.answeredMs = performance.now();
}

/** Returns the resource, such as `jobs/report`, or '' for global requests such as pausing all jobs. */
function resourceOf(path: string): string {
  return /^\/v1\/([^/?]+\/[^/?]+)/.exec(path)?.[1] ?? '';
}

/** `crypto.randomUUID` is available only in secure contexts. */
function makeKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
