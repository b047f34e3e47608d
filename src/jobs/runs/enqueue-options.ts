/**
 * The options of an enqueue request: when the run starts, how duplicates are handled, and its own limits. The type,
 * the API's fields and validation, the flags of `job run` and the reference are all derived from `ENQUEUE_OPTIONS`.
 */
import { RETRIES_MADE_MAX, type RetryPolicy } from './retry.ts';
import { type AttributeName, mapAttributes, type RunAttribute } from './run-attributes.ts';

export const RUN_KEY_BYTES_MAX = 255;
export const PRIORITY_MAX = 9;
/** Ten years. */
export const ENQUEUE_DELAY_MS_MAX = 10 * 366 * 86_400_000;
export const ON_SAME_KEY = ['keep', 'update', 'postpone', 'replace'] as const;

export type OptionKind =
  | { readonly type: 'time' | 'key' | 'name' }
  | { readonly type: 'duration'; readonly isPositive?: true }
  /** Strings by name. `flag` sets one entry, and `bytesMax` limits the JSON text. */
  | { readonly type: 'map'; readonly flag: string; readonly entriesMax: number; readonly bytesMax: number }
  /** Some parts of a retry policy. Its flag sets one part. */
  | { readonly type: 'retry' }
  | { readonly type: 'number'; readonly max: number }
  | { readonly type: 'word'; readonly words: readonly string[] };

export interface EnqueueOption {
  /** The field's name in a request. With hyphens, it is the flag's name. */
  readonly json: string;
  readonly kind: OptionKind;
  /** The description in the manual and in `--help`. */
  readonly meaning: string;
  /** The `json` name of an option that cannot be combined with this one. */
  readonly excludes?: string;
  /** The option requires a deduplication key, from the request or the job. */
  readonly needsKey?: true;
  /** The run keeps the option in `options` until it ends, and the API shows it under the same name. */
  readonly isKept?: true;
}

const { type: TYPE_OPTION, ...LATER_ATTRIBUTE_OPTIONS } = mapAttributes(({ kind, meaning }, json) => ({
  json,
  kind,
  meaning,
  isKept: true,
})) as {
  readonly [Name in AttributeName]: Pick<RunAttribute, 'kind' | 'meaning'> & {
    readonly json: Name;
    readonly isKept: true;
  };
};

/** Add new options at the end: the order is part of the hash by which any build recognises a retried request. */
export const ENQUEUE_OPTIONS = {
  atMs: {
    json: 'at',
    kind: { type: 'time' },
    meaning: 'a future start time, such as `2027-01-31T09:30:00Z`, `18:00` or `Monday 06:00`',
  },
  delayMs: {
    json: 'delay',
    kind: { type: 'duration' },
    excludes: 'at',
    meaning: 'how long to delay the run, such as `10m`. Default: the `delay` of the job, or none',
  },
  key: {
    json: 'key',
    kind: { type: 'key' },
    meaning: 'deduplication key: a job has at most one active run per key and type. Default: the `key` of the job',
  },
  concurrencyKey: {
    json: 'concurrency_key',
    kind: { type: 'key' },
    meaning:
      'runs of the job with the same concurrency key start in order (FIFO): one at a time, unless the job sets `key_concurrency`',
  },
  priority: {
    json: 'priority',
    kind: { type: 'number', max: PRIORITY_MAX },
    meaning:
      'priority among the waiting runs of the job; higher goes first, as its `priority_order` defines. Default: the `priority` of the job, or `0`',
  },
  onSameKey: {
    json: 'on_same_key',
    kind: { type: 'word', words: ON_SAME_KEY },
    needsKey: true,
    meaning:
      'what to do if an active run has the key: `keep` it; `update` a run that has not started with the payload, inputs, priority and other overrides of this request, keeping the rest; `postpone`, which updates it and moves it to the new `at` or `delay`; or `replace` it with a new run. Default: `keep`',
  },
  keyForMs: {
    json: 'key_for',
    kind: { type: 'duration' },
    needsKey: true,
    meaning: 'the minimum time for which the key stays reserved, even after its run has finished',
  },
  timeoutMs: {
    // In a NATS request and on the command line, `timeout` is how long the caller waits.
    json: 'attempt_timeout',
    kind: { type: 'duration', isPositive: true },
    isKept: true,
    meaning:
      'time limit for each attempt, in place of the `timeout` of the job. A longer one needs the role `operator`',
  },
  retries: {
    json: 'retries',
    kind: { type: 'number', max: RETRIES_MADE_MAX },
    isKept: true,
    meaning: 'how many times to retry the run, in place of the `retries` of the job',
  },
  headers: {
    json: 'headers',
    kind: { type: 'map', flag: 'header', entriesMax: 32, bytesMax: 4_096 },
    isKept: true,
    meaning: 'metadata for the handler, such as a tenant or trace ID: at most 32 strings by name, in 4 KiB',
  },
  type: TYPE_OPTION,
  retry: {
    json: 'retry',
    kind: { type: 'retry' },
    isKept: true,
    meaning:
      'retry policy: each of `delay`, `factor`, `max_delay`, `jitter`, `on` and `node` replaces that part of the `retry` of the job',
  },
  startWithinMs: {
    json: 'start_within',
    kind: { type: 'duration', isPositive: true },
    isKept: true,
    meaning:
      'the run expires if its first attempt has not started this long after it fell due. It is then `missed`, and is not kept as a failure',
  },
  ...LATER_ATTRIBUTE_OPTIONS,
  expiresInMs: {
    json: 'expires_in',
    kind: { type: 'duration', isPositive: true },
    isKept: true,
    meaning:
      'no attempt starts later than this after the run fell due, not even a retry. The run is then `missed`, and is not kept as a failure',
  },
} as const satisfies Readonly<Record<string, EnqueueOption>>;

type Table = typeof ENQUEUE_OPTIONS;
type ValueOf<Kind> = Kind extends { readonly words: readonly (infer Word)[] }
  ? Word
  : Kind extends { readonly type: 'key' | 'name' }
    ? string
    : Kind extends { readonly type: 'map' }
      ? Readonly<Record<string, string>>
      : Kind extends { readonly type: 'retry' }
        ? Partial<RetryPolicy>
        : number;

export type EnqueueOptions = { readonly [Name in keyof Table]?: ValueOf<Table[Name]['kind']> };

/** The name of an option in a request. */
export type EnqueueField<Type = string> = Extract<
  Table[keyof Table],
  { readonly kind: { readonly type: Type } }
>['json'];

export type KeptOption = Extract<Table[keyof Table], { readonly isKept: true }>;
/** The options that a run keeps as they are, for its attempts. The others decide when it starts. */
export type RunOptions = {
  readonly [Name in keyof Table as Table[Name] extends KeptOption ? Name : never]?: ValueOf<Table[Name]['kind']>;
};
export const KEPT_OPTIONS = Object.entries<EnqueueOption>(ENQUEUE_OPTIONS).filter(([, { isKept }]) => isKept) as [
  keyof RunOptions,
  KeptOption,
][];
const KEPT_NAMES = KEPT_OPTIONS.map(([name]) => name);

/** Returns a run's `options` field, with those of a request added to any that it has. */
export function runOptionsOf(requested: EnqueueOptions = {}, before?: RunOptions): { readonly options?: RunOptions } {
  let options: Record<string, unknown> | undefined;
  for (const name of KEPT_NAMES) {
    if (requested[name] === undefined) continue;
    options ??= { ...before };
    options[name] = requested[name];
  }
  if (options === undefined) return {};
  const { headers = {} } = requested;
  // Tracing a request must not change its effect, so a trace context alone does not replace the run's headers.
  if (before?.headers !== undefined && isOnlyTrace(headers))
    options['headers'] = withTraceHeaders(before.headers, headers);
  return { options };
}

type Headers = Readonly<Record<string, string>>;

export function isOnlyTrace(headers: Headers): boolean {
  const names = Object.keys(headers);
  return names.length > 0 && names.every((name) => TRACE_HEADER.test(name));
}

export const TRACE_HEADER = /^(traceparent|tracestate|baggage)$/i;

/** Adds a trace context unless there is one. Omits its headers that do not fit, so that no run is refused for them. */
export function withTraceHeaders(own: Headers, trace: Headers): Headers {
  if (Object.keys(own).some((name) => /^traceparent$/i.test(name))) return own;
  const { entriesMax, bytesMax } = ENQUEUE_OPTIONS.headers.kind;
  let headers = own;
  for (const [name, value] of Object.entries(trace)) {
    const more = { [name]: value, ...headers };
    if (Object.keys(more).length <= entriesMax && new TextEncoder().encode(JSON.stringify(more)).length <= bytesMax)
      headers = more;
  }
  return headers;
}

export function hasExpiry({ startWithinMs, expiresInMs }: RunOptions = {}): boolean {
  return (startWithinMs ?? expiresInMs) !== undefined;
}

export function startsLater({ atMs = 0, delayMs = 0 }: EnqueueOptions, nowMs: number): boolean {
  return atMs > nowMs || delayMs > 0;
}

export function withEnqueueDefaults(
  { delayMs, key, priority }: { readonly delayMs: number | null; readonly key: string; readonly priority: number },
  requested: EnqueueOptions = {},
): EnqueueOptions {
  return {
    ...(delayMs === null || requested.atMs !== undefined ? {} : { delayMs }),
    ...(key === '' ? {} : { key }),
    ...(priority === 0 ? {} : { priority }),
    ...requested,
  };
}
