/** The comparisons by which all routes select runs. An absent filter matches every run. `apply` uses them too. */

import { unescapeKey } from './repeat-key.ts';

type Key = string | undefined;

export interface Period {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** Both ends are inclusive. */
export function isInPeriod(atMs: number, { sinceMs = atMs, untilMs = atMs }: Period): boolean {
  return atMs >= sinceMs && atMs <= untilMs;
}

/** On the routes of a queue, `key` is a deduplication key or a concurrency key. */
export function matchesEitherKey(wanted: Key, storedKey: Key, concurrencyKey: Key): boolean {
  return wanted === undefined || unescapeKey(storedKey ?? '') === wanted || concurrencyKey === wanted;
}
