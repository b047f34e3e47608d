/** The handle of one named type of work, which adds the type and its default options to each call. */

import type { Purge } from '../api/queues/purge-definitions.ts';
import type { PurgedKind } from '../jobs/runs/queue-purge.ts';
import type { BatchOptions, FollowUp } from './batches.ts';
import { checkOptions } from './check-options.ts';
import { INHERITED_OPTIONS } from './inherited-options.ts';
import type { CallOptions, Duration, EnqueueOptions, QueueRun, RunOptions } from './options.ts';
import type { ScheduleOptions, ScheduleOutcome } from './schedules.ts';
import type { Warn } from './warnings.ts';
import type { Handler } from './work/handler.ts';
import type { Worker, WorkOptions } from './worker.ts';

type ResultOptions = CallOptions & { readonly timeout?: Duration | undefined };

type OfType = CallOptions & { readonly type: string };

export type TypeCounts = Readonly<Record<'waiting' | 'delayed' | 'retrying' | 'running', number>>;

export interface QueueParts {
  /** The members of `Queue` that types delegate to. */
  readonly queue: {
    readonly name: string;
    enqueue(payload: unknown, options: EnqueueOptions): Promise<string>;
    enqueueMany(runs: readonly QueueRun[], options?: BatchOptions): Promise<readonly string[]>;
    run(payload: unknown, options: EnqueueOptions): Promise<unknown>;
    result(run: string, options?: ResultOptions): Promise<unknown>;
    schedule(key: string, options: ScheduleOptions & CallOptions): Promise<ScheduleOutcome>;
    unschedule(key: string, options: OfType): Promise<boolean>;
    pause(options: OfType): Promise<void>;
    resume(options: OfType): Promise<void>;
    purge(query: { readonly type: string }, options?: CallOptions): Promise<Purge>;
    countType(type: string, options?: CallOptions): Promise<TypeCounts>;
    work(work: Handler, options: WorkOptions): Worker;
  };
  /** Enqueues a run whose options have been checked. */
  readonly start: (run: QueueRun) => Promise<string>;
  readonly warn: Warn;
}

/** One type of a queue. The options of a call take precedence over the type's, and `retry` and `headers` are merged. */
export class TypeHandle<Payload = unknown, Result = unknown> {
  readonly name: string;
  readonly #queue: QueueParts['queue'];
  readonly #start: QueueParts['start'];
  readonly #warn: Warn;
  readonly #defaults: RunOptions;

  constructor({ queue, start, warn }: QueueParts, name: string, defaults: RunOptions) {
    this.name = name;
    this.#queue = queue;
    this.#start = start;
    this.#warn = warn;
    this.#defaults = defaults;
  }

  enqueue(payload: Payload, options?: Omit<EnqueueOptions, 'type'>): Promise<string> {
    // Most calls have nothing to merge or check.
    if (options === undefined) return this.#start({ type: this.name, payload, ...this.#defaults });
    return this.#enqueueWith(payload, options);
  }

  async #enqueueWith(payload: Payload, options: EnqueueOptions): Promise<string> {
    return this.#queue.enqueue(payload, withDefaults(this.#defaults, options, this.name));
  }

  async run(payload: Payload, options: Omit<EnqueueOptions, 'type'> = {}): Promise<Result> {
    return (await this.#queue.run(payload, withDefaults(this.#defaults, options, this.name))) as Result;
  }

  /** Waits for a run of this type; see `Queue.result`. */
  result(run: string, options?: ResultOptions): Promise<Result> {
    return this.#queue.result(run, options) as Promise<Result>;
  }

  async enqueueMany(
    runs: readonly Omit<QueueRun<Payload>, 'type'>[],
    options?: BatchOptions,
  ): Promise<readonly string[]> {
    const complete = runs.map((run) => withDefaults(this.#defaults, run, this.name));
    return this.#queue.enqueueMany(complete, options);
  }

  /** The key identifies the schedule among those of this type. */
  async schedule(key: string, options: Omit<ScheduleOptions<Payload>, 'type'> & CallOptions): Promise<ScheduleOutcome> {
    const defaults = this.#defaultsFor('a schedule', INHERITED_OPTIONS);
    return this.#queue.schedule(
      key,
      typeof options === 'object' ? withDefaults(defaults, options, this.name) : options,
    );
  }

  /** Removes this type's schedule with the key, and returns whether it existed. */
  unschedule(key: string, { signal }: CallOptions = {}): Promise<boolean> {
    return this.#queue.unschedule(key, { type: this.name, signal });
  }

  /** Holds the runs of this type, including new ones, until `resume` or `until`. Other types continue. */
  pause(options: CallOptions & { readonly reason?: string; readonly until?: Date | string } = {}): Promise<void> {
    return this.#queue.pause({ ...options, type: this.name });
  }

  resume({ signal }: CallOptions = {}): Promise<void> {
    return this.#queue.resume({ type: this.name, signal });
  }

  /** Like `Queue.purge`, for the runs of this type. */
  purge(
    query: { readonly only?: PurgedKind; readonly delete_payloads?: boolean } = {},
    options?: CallOptions,
  ): Promise<Purge> {
    return this.#queue.purge({ ...query, type: this.name }, options);
  }

  counts(options?: CallOptions): Promise<TypeCounts> {
    return this.#queue.countType(this.name, options);
  }

  /** Returns a value for a batch's `then`. */
  followUp(payload: Payload, options: Pick<FollowUp, 'only_if'> = {}): FollowUp {
    checkOptions('followUp(payload, options)', options, ['only_if']);
    return {
      ...this.#defaultsFor('a follow-up', [...INHERITED_OPTIONS, 'inputs']),
      ...options,
      job: this.#queue.name,
      type: this.name,
      payload,
    };
  }

  #defaultsFor(what: string, supported: readonly string[]): RunOptions {
    const all = Object.entries(this.#defaults).filter(([, value]) => value !== undefined);
    const lost = all.flatMap(([option]) => (supported.includes(option) ? [] : option)).join(', ');
    const text = `${what} of type ${this.name} does not get these options of the type: ${lost}`;
    if (lost !== '') this.#warn({ kind: text, text });
    return Object.fromEntries(all.filter(([option]) => supported.includes(option)));
  }
}

const MERGED = new Set(['retry', 'headers', 'inputs']);

export function withDefaults<Given extends object>(defaults: RunOptions, given: Given, type: string): Given {
  const options: Record<string, unknown> = { ...defaults, type };
  for (const name in given) {
    const value = given[name];
    if (value === undefined) continue;
    if (name === 'type' && value !== type) throw new TypeError(`a run of type ${type} cannot have the type ${value}`);
    const isMerged = MERGED.has(name) && options[name] !== undefined && typeof value === 'object' && value !== null;
    options[name] = isMerged ? { ...(options[name] as object), ...definedIn(value) } : value;
  }
  // The two exclude each other.
  if (options['at'] !== undefined) options['delay'] = (given as RunOptions).delay;
  return options as Given;
}

function definedIn(parts: object): object {
  return Object.fromEntries(Object.entries(parts).filter(([, value]) => value !== undefined));
}
