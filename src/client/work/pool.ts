/** Combines the queues that share one worker's slots. */

import { isWeight, WEIGHT_MAX, WORKER_QUEUES_MAX } from '../../jobs/placement/queue-shares.ts';
import { isRunType, RUN_TYPE_SYNTAX } from '../../jobs/runs/run-type.ts';
import type { Handler } from './handler.ts';
import type { Identity } from './port.ts';

export interface QueueHandler {
  /** The queue's name, or its handle. */
  readonly queue: string | { readonly name: string };
  /** Annotate its payload, which cannot be inferred. */
  readonly handler: Handler<never>;
  /** The handler receives only runs of these types; `''` stands for runs without one. Default: all runs. */
  readonly types?: readonly string[] | undefined;
  /** Its share of the free slots, from 1 (the default) to 1,000. If no queue has one, earlier queues go first. */
  readonly weight?: number | undefined;
}

export type PoolQueues = Pick<Identity, 'jobs' | 'ordered' | 'weights' | 'types'>;

/** The key of a handler that receives all runs of its queue. No type has this name. */
const EVERY_TYPE = '*';

/** Throws a `TypeError` if the list is invalid. A queue can be listed several times, with different types. */
export function poolOf(list: readonly QueueHandler[]): { readonly queues: PoolQueues; readonly work: Handler } {
  const limit = `a worker needs a list of 1 to ${WORKER_QUEUES_MAX} queues, each as { queue, handler }`;
  if (!Array.isArray(list as unknown) || list.length === 0) throw new TypeError(limit);
  /** By queue, and then by type. */
  const handlers = new Map<string, Map<string, Handler>>();
  const weights = new Map<string, number>();
  for (const { queue, handler, weight, types, ...others } of list) {
    const name = typeof queue === 'string' ? queue : queue?.name;
    const [unknown] = Object.keys(others);
    if (typeof name !== 'string' || (handler === undefined && 'queueHandler' in Object(queue)))
      throw new TypeError(
        'each queue of a worker must be given as { queue, handler }, or as the result of queueHandler()',
      );
    if (unknown !== undefined)
      throw new TypeError(`queue ${name}: unknown option ${unknown}; allowed: handler, weight, types`);
    const byType = handlers.get(name) ?? new Map<string, Handler>();
    if (byType.has(EVERY_TYPE) || (byType.size > 0 && types === undefined))
      throw new TypeError(`queue ${name} is listed twice`);
    if (typeof handler !== 'function') throw new TypeError(`queue ${name}: the handler must be a function`);
    if (weight !== undefined && !isWeight(weight))
      throw new TypeError(`queue ${name}: weight must be a whole number from 1 to ${WEIGHT_MAX}`);
    if (weight !== undefined && weight !== (weights.get(name) ?? weight))
      throw new TypeError(`queue ${name} is listed with two weights`);
    for (const type of types === undefined ? [EVERY_TYPE] : checkedTypes(name, types)) {
      if (byType.has(type)) throw new TypeError(`queue ${name}: the type '${type}' has two handlers`);
      byType.set(type, handler as Handler);
    }
    handlers.set(name, byType);
    if (weight !== undefined) weights.set(name, weight);
  }
  if (handlers.size > WORKER_QUEUES_MAX) throw new TypeError(limit);
  const sharing = weights.size === 0 ? { ordered: true } : { weights: Object.fromEntries(weights) };
  const typed = [...handlers].flatMap(([name, byType]) => (byType.has(EVERY_TYPE) ? [] : [[name, [...byType.keys()]]]));
  return {
    queues: {
      jobs: [...handlers.keys()],
      ...(handlers.size > 1 && sharing),
      ...(typed.length > 0 && { types: Object.fromEntries(typed) }),
    },
    work: (payload, context) => {
      const byType = handlers.get(context.job);
      const handler = byType?.get(EVERY_TYPE) ?? byType?.get(context.type ?? '');
      return (handler ?? context.fail(`the worker has no handler for ${context.job}`))(payload, context);
    },
  };
}

/** For a worker of one queue. */
export function queuesOf(queue: string, types: readonly string[] | undefined): PoolQueues {
  return { jobs: [queue], ...(types !== undefined && { types: { [queue]: checkedTypes(queue, types) } }) };
}

function checkedTypes(queue: string, types: readonly string[]): readonly string[] {
  if (!Array.isArray(types as unknown) || types.length === 0)
    throw new TypeError(`queue ${queue}: types must be a list of at least one name; omit it to receive all runs`);
  for (const type of types)
    if (type !== '' && !isRunType(type))
      throw new TypeError(`queue ${queue}: the type '${type}' is not ${RUN_TYPE_SYNTAX}`);
  return [...new Set(types)];
}
