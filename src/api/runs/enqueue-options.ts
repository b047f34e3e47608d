/** Parses a run's enqueue options: start time, deduplication key, concurrency key and priority. */

import type { Job, Json } from '../../jobs/job.ts';
import type { EnqueueOptions } from '../../jobs/runs/enqueue-options.ts';
import { storedKey } from '../../jobs/runs/repeat-key.ts';
import { CATCH_UP_WINDOW_MS } from '../../jobs/schedule/catch-up.ts';
import type { WallClock } from '../../jobs/schedule/time/instant.ts';
import { ENQUEUE_PARAMS } from '../operation-definition.ts';
import { invalidField, readFields, readFutureTime } from '../query.ts';

type RequestFields = Readonly<Record<string, Json>>;

/** Returns the non-empty options unparsed, for the body hash: a time of day would resolve differently on a retry. */
export function rawEnqueueOptions(wanted: RequestFields): RequestFields {
  const isTerm = ([name, value]: readonly [string, Json]) =>
    Object.hasOwn(ENQUEUE_PARAMS, name) && value !== null && value !== '';
  return Object.fromEntries(Object.entries(wanted).filter(isTerm));
}

export function readEnqueueOptions(
  wanted: RequestFields,
  clock: WallClock,
  { key: ownKey }: Pick<Job, 'key'>,
): EnqueueOptions {
  const {
    at,
    delay: delayMs,
    key,
    key_for: keyForMs,
    on_same_key: onSameKey,
    concurrency_key: concurrencyKey,
    priority,
  } = readFields(ENQUEUE_PARAMS, wanted);
  if (at !== undefined && delayMs !== undefined)
    throw invalidField('delay', wanted['delay'], 'at or delay', 'cannot be used together with at');
  const needsKey = keyForMs === undefined ? 'on_same_key' : 'key_for';
  if ((key ?? ownKey) === '' && (keyForMs !== undefined || onSameKey !== undefined))
    throw invalidField(needsKey, wanted[needsKey], 'this field together with key', 'requires a key');
  return {
    // A time that has just passed starts immediately, to allow for clock skew.
    ...(at === undefined ? {} : { atMs: readFutureTime('at', at, clock, CATCH_UP_WINDOW_MS) }),
    ...(delayMs === undefined ? {} : { delayMs }),
    ...(key === undefined ? {} : { key: storedKey(key) }),
    ...(keyForMs === undefined ? {} : { keyForMs }),
    ...(onSameKey === undefined ? {} : { onSameKey }),
    ...(concurrencyKey === undefined ? {} : { concurrencyKey }),
    ...(priority === undefined ? {} : { priority }),
  };
}
