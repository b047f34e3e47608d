/**
 * Idempotency keys for write requests. An identical request reuses its key until one second after the server has
 * responded, so that double clicks and retries take effect only once.
 */

/** The server forgets a key after ten minutes. */
const KNOWN_MS = 540_000;
const REPEATED_MS = 1_000;
const SUBJECTS_MAX = 100;

export interface OrderKey {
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
const newest = new Map<string, OrderKey>();

/** `order` is a fingerprint that is equal for identical requests. */
export function keyOf(path: string, order: string): OrderKey {
  const nowMs = performance.now();
  const subject = subjectOf(path);
  const last = newest.get(subject);
  if (last?.order === order && isKnown(last) && nowMs - last.answeredMs < REPEATED_MS) return last;
  const made = { key: makeKey(), order, madeMs: nowMs, answeredMs: Number.POSITIVE_INFINITY };
  newest.delete(subject);
  newest.set(subject, made);
  const [oldest] = newest.keys();
  if (newest.size > SUBJECTS_MAX && oldest !== undefined) newest.delete(oldest);
  return made;
}

export function isKnown({ madeMs }: OrderKey): boolean {
  return performance.now() - madeMs < KNOWN_MS;
}

export function noteAnswer(key: OrderKey): void {
  key.answeredMs = performance.now();
}

/** Returns the resource, such as `jobs/report`, or '' for global requests such as pausing all jobs. */
function subjectOf(path: string): string {
  return /^\/v1\/([^/?]+\/[^/?]+)/.exec(path)?.[1] ?? '';
}

/** `crypto.randomUUID` is available only in secure contexts. */
function makeKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
