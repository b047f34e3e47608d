/**
 * One receiver's delivery queue (a lane). Lanes share nothing, so a dead receiver delays only itself.
 *
 * 1. Order. The notifications of one subject (a job, or a cluster problem) are sent one at a time, oldest first. Subjects
 *    take turns. Only in a long backlog do routine events of different runs overlap.
 * 2. Pace. `Retry-After` pauses the whole lane. After that, and while the receiver is overloaded, requests are a second
 *    apart; each success halves the gap. A notification that keeps causing pauses while others are accepted only backs off.
 * 3. Retries back off, and use at most one slot.
 * 4. Overtaking. When a notification has kept failing and fails again, a later one is tried at once. If the receiver
 *    accepts that, the earlier ones are set aside: they are still retried, but block nothing.
 * 5. A problem that was set aside is outdated once a later recovery on its topic is delivered, and vice versa.
 */

import { HOUR_MS, MINUTE_MS } from '../base/time-units.ts';
import type { DeliveryFailure } from './notification.ts';

export interface Ordered {
  readonly subject: string;
  /** Rises with each notification. */
  readonly sequence: number;
  readonly kind: 'problem' | 'recovery' | 'routine';
  /** Tells a subject's independent problems apart. */
  readonly topic?: string;
  readonly run: string;
  /** It is retried as often as a notification that blocks others. */
  readonly isUrgent?: boolean;
}

const SLOTS = 4;
const PAUSE_MS_MAX = 10 * MINUTE_MS;
const PAUSES_PER_ENTRY = 2;
const TOO_MANY_REQUESTS = 429;
const GAP_MS = { min: 100, first: 1_000, max: 10_000 };
const BACKOFF_MS = { first: 2_000, maxIfBlocking: MINUTE_MS, max: HOUR_MS };
/** How long a failing notification blocks its subject. Without a response, an outage is the likelier cause. */
const BLOCKING_MS = { refused: MINUTE_MS, unanswered: 15 * MINUTE_MS };
/** One request at a time could not keep up with a busy queue. */
const OVERLAP = { backlog: 100, window: 2 * SLOTS };
/** A receiver counts as failing after more consecutive failures than one round of requests can cause. */
const FAILING_AFTER = SLOTS + 1;

interface Subject<Item> {
  readonly queue: Entry<Item>[];
  readonly aside: Set<Entry<Item>>;
  overtaking: Entry<Item> | null;
}

interface Entry<Item> {
  readonly item: Item;
  readonly subject: Subject<Item>;
  readonly queuedMs: number;
  failures: number;
  /** How often it has paused the lane, and the lane's successes before the first time. */
  pauses?: { count: number; readonly successes: number };
  /** Excludes attempts to overtake, which must not delay the entry's own turn. */
  failedMs: { readonly first: number; readonly last: number } | null;
}

/** All times are monotonic. */
export class DeliveryLane<Item extends Ordered> {
  readonly #entries = new Map<Item, Entry<Item>>();
  readonly #subjects = new Map<string, Subject<Item>>();
  /** The entries whose turn it is. */
  readonly #fresh = new Set<Entry<Item>>();
  readonly #retries = new Set<Entry<Item>>();
  readonly #overtaking = new Set<Entry<Item>>();
  readonly #sending = new Map<Item, Entry<Item>>();
  #pausedUntilMs = 0;
  #startedMs = 0;
  #gapMs = 0;
  #successes = 0;
  #failuresInRow = 0;
  #lastError = '';
  #retryGap = { lengthMs: 0, untilMs: 0 };
  /** No retry is due earlier. */
  #earliestRetryMs = Number.POSITIVE_INFINITY;

  /** The latest error, if the receiver accepts nothing at present. */
  get error(): string | undefined {
    return this.#failuresInRow >= FAILING_AFTER ? this.#lastError : undefined;
  }

  get size(): number {
    return this.#entries.size;
  }

  get isSlowed(): boolean {
    return this.#gapMs > 0;
  }

  /** When to call `take` again. Infinity means after the next change. */
  get nextMs(): number {
    if (this.#sending.size >= SLOTS) return Number.POSITIVE_INFINITY;
    return Math.max(this.#openMs, this.#fresh.size > 0 ? 0 : this.#retryMs);
  }

  isIdle(nowMs: number): boolean {
    return this.#entries.size + this.#sending.size === 0 && nowMs >= this.#openMs;
  }

  /** The earliest time of the item's next attempt. */
  dueMs(item: Item): number {
    const entry = this.#entries.get(item);
    const first = entry?.subject.aside.has(entry) ? entry : entry?.subject.queue[0];
    return Math.max(this.#openMs, first === undefined ? 0 : backoffEndMs(first));
  }

  /** The subject's newest item, unless it is in flight. */
  lastWaiting(subject: string): Item | undefined {
    const item = this.#subjects.get(subject)?.queue.at(-1)?.item;
    return item !== undefined && this.#sending.has(item) ? undefined : item;
  }

  add(item: Item, nowMs: number): void {
    const subject = this.#subjects.get(item.subject) ?? { queue: [], aside: new Set(), overtaking: null };
    const entry: Entry<Item> = { item, subject, queuedMs: nowMs, failures: 0, failedMs: null };
    this.#subjects.set(item.subject, subject);
    this.#entries.set(item, entry);
    subject.queue.push(entry);
    this.#advance(subject);
  }

  /** An item in flight keeps its slot until its result is reported. */
  remove(item: Item): void {
    const entry = this.#entries.get(item);
    if (entry === undefined) return;
    const { subject } = entry;
    this.#entries.delete(item);
    for (const ready of [this.#fresh, this.#retries, this.#overtaking]) ready.delete(entry);
    if (!subject.aside.delete(entry)) subject.queue.splice(subject.queue.indexOf(entry), 1);
    if (subject.overtaking === entry) subject.overtaking = null;
    if (subject.queue.length + subject.aside.size === 0) this.#subjects.delete(item.subject);
    this.#advance(subject);
  }

  /** Returns an item to send now. Report its result with `succeed` or `fail`. */
  take(nowMs: number): Item | undefined {
    if (this.#sending.size >= SLOTS) return undefined;
    // Overtaking ignores the gap, in which an outage might end.
    let entry = firstOf(this.#overtaking);
    if (nowMs >= this.#openMs) entry ??= this.#dueRetry(nowMs) ?? firstOf(this.#fresh);
    if (entry === undefined) return undefined;
    for (const ready of [this.#fresh, this.#retries, this.#overtaking]) ready.delete(entry);
    this.#sending.set(entry.item, entry);
    this.#startedMs = nowMs;
    return entry.item;
  }

  /** Removes the item, and returns the earlier ones that are now outdated. */
  succeed(item: Item): readonly Item[] {
    this.#sending.delete(item);
    this.#successes += 1;
    this.#failuresInRow = 0;
    this.#gapMs = this.#gapMs / 2 < GAP_MS.min ? 0 : this.#gapMs / 2;
    const entry = this.#entries.get(item);
    if (entry === undefined) return [];
    const { queue, aside, overtaking } = entry.subject;
    if (entry.failedMs !== null || entry === overtaking) this.#retryGap = { lengthMs: 0, untilMs: 0 };
    for (const passed of entry === overtaking ? queue.splice(0, queue.indexOf(entry)) : []) {
      aside.add(passed);
      this.#offer(passed);
    }
    this.remove(item);
    if (item.kind === 'routine') return [];
    return [...aside]
      .map((passed) => passed.item)
      .filter(({ topic }) => topic === item.topic)
      .filter(({ kind, sequence }) => sequence < item.sequence && kind !== 'routine' && kind !== item.kind);
  }

  /** Returns false if the receiver only asked for a short pause, which is not worth reporting. */
  fail(item: Item, failure: DeliveryFailure, nowMs: number): boolean {
    const { isFinal } = failure;
    const pauseMs = this.#admitPause(item, failure);
    this.#sending.delete(item);
    if (!isFinal) this.#failuresInRow += 1;
    this.#lastError = failure.error;
    if (pauseMs !== undefined || (isOverloaded(failure) && this.#failuresInRow > 1)) this.#gapMs = GAP_MS.first;
    if (pauseMs !== undefined) {
      const leastMs = Math.min(GAP_MS.max, GAP_MS.first * (this.#failuresInRow - SLOTS));
      this.#pausedUntilMs = Math.max(this.#pausedUntilMs, nowMs + Math.min(PAUSE_MS_MAX, Math.max(leastMs, pauseMs)));
    }
    const entry = this.#entries.get(item);
    if (entry === undefined) return false;
    const { subject } = entry;
    const wasOvertaking = subject.overtaking === entry;
    if (wasOvertaking) subject.overtaking = null;
    if (pauseMs === undefined && !isFinal) {
      entry.failures += 1;
      if (!wasOvertaking) this.#backOff(entry, nowMs);
      const mayOvertake = wasOvertaking ? isClientError(failure) : hasBlockedEnough(entry, failure, nowMs);
      if (mayOvertake && nowMs >= this.#pausedUntilMs) this.#overtake(subject, wasOvertaking);
    }
    if (subject.aside.has(entry)) this.#offer(entry);
    this.#advance(subject);
    return pauseMs === undefined || pauseMs > GAP_MS.max || this.error !== undefined;
  }

  /** Returns the pause for the whole lane, unless the failure seems to concern only this item. A rate limit never does. */
  #admitPause(item: Item, { pauseMs, status }: DeliveryFailure): number | undefined {
    const entry = this.#entries.get(item);
    if (entry === undefined || pauseMs === undefined || status === TOO_MANY_REQUESTS) return pauseMs;
    entry.pauses ??= { count: 0, successes: this.#successes };
    entry.pauses.count += 1;
    return entry.pauses.count > PAUSES_PER_ENTRY && this.#successes > entry.pauses.successes ? undefined : pauseMs;
  }

  get #openMs(): number {
    return Math.max(this.#pausedUntilMs, this.#startedMs + this.#gapMs);
  }

  get #retryMs(): number {
    const isRetrying = [...this.#sending.values()].some(({ failedMs }) => failedMs !== null);
    return isRetrying ? Number.POSITIVE_INFINITY : Math.max(this.#retryGap.untilMs, this.#earliestRetryMs);
  }

  /** Prefers the fewest failures, then the latest, so that hopeless notifications do not delay one that just failed. */
  #dueRetry(nowMs: number): Entry<Item> | undefined {
    if (nowMs < this.#retryMs) return undefined;
    const retries = [...this.#retries];
    this.#earliestRetryMs = retries.reduce((ms, entry) => Math.min(ms, backoffEndMs(entry)), Number.POSITIVE_INFINITY);
    return leastFailed(retries.filter((entry) => backoffEndMs(entry) <= nowMs).reverse());
  }

  #backOff(entry: Entry<Item>, nowMs: number): void {
    if (entry.failedMs !== null) {
      const lengthMs = Math.min(GAP_MS.max, this.#retryGap.lengthMs + GAP_MS.min);
      this.#retryGap = { lengthMs, untilMs: nowMs + lengthMs };
    }
    entry.failedMs = { first: entry.failedMs?.first ?? nowMs, last: nowMs };
  }

  /** All entries before the chosen one have failed. */
  #overtake(subject: Subject<Item>, onlyUntried: boolean): void {
    const later = subject.queue.slice(1);
    const next = leastFailed(later);
    const isOverlapping = later
      .slice(0, OVERLAP.window)
      .some((entry) => this.#sending.has(entry.item) || this.#fresh.has(entry));
    if (next === undefined || isOverlapping || (onlyUntried && next.failures > 0)) return;
    subject.overtaking = next;
    this.#overtaking.add(next);
  }

  #advance({ queue, overtaking }: Subject<Item>): void {
    if (overtaking !== null || queue[0] === undefined) return;
    this.#offer(queue[0]);
    if (queue.length <= OVERLAP.backlog) return;
    const runs = new Set<string>();
    for (const entry of queue.slice(0, OVERLAP.window)) {
      if (entry.item.kind !== 'routine' || entry.failedMs !== null) return;
      if (!runs.has(entry.item.run)) this.#offer(entry);
      runs.add(entry.item.run);
    }
  }

  #offer(entry: Entry<Item>): void {
    if (this.#sending.has(entry.item)) return;
    if (entry.failedMs === null) return void this.#fresh.add(entry);
    this.#retries.add(entry);
    this.#earliestRetryMs = Math.min(this.#earliestRetryMs, backoffEndMs(entry));
  }
}

function backoffEndMs(entry: Entry<Ordered>): number {
  const { failedMs, failures, subject } = entry;
  if (failedMs === null) return 0;
  const isBlocking = subject.queue[0] === entry && subject.queue.length > 1;
  const maxMs = isBlocking || entry.item.isUrgent ? BACKOFF_MS.maxIfBlocking : BACKOFF_MS.max;
  return failedMs.last + Math.min(maxMs, BACKOFF_MS.first * 2 ** (failures - 1));
}

function hasBlockedEnough(entry: Entry<Ordered>, failure: DeliveryFailure, nowMs: number): boolean {
  if (entry.subject.queue[0] !== entry) return false;
  // Where little is at risk, time in the queue counts too, so that the delays of many refusals do not add up.
  const isLowRisk = isClientError(failure) || (entry.item.kind === 'routine' && failure.status === 500);
  const sinceMs = isLowRisk ? entry.queuedMs : (entry.failedMs?.first ?? nowMs);
  return nowMs - sinceMs >= (failure.status === undefined ? BLOCKING_MS.unanswered : BLOCKING_MS.refused);
}

function isClientError({ status = 0 }: DeliveryFailure): boolean {
  return status >= 400 && status < 500;
}

function isOverloaded({ status = 0 }: DeliveryFailure): boolean {
  return status >= 502 && status <= 504;
}

function leastFailed<Item>(entries: readonly Entry<Item>[]): Entry<Item> | undefined {
  let least = entries[0];
  for (const entry of entries) if (entry.failures < (least?.failures ?? 0)) least = entry;
  return least;
}

function firstOf<Value>([first]: ReadonlySet<Value>): Value | undefined {
  return first;
}
