export const RUN_KEY_BYTES_MAX = 255;
export const PRIORITY_MAX = 9;
/** Ten years. */
export const ENQUEUE_DELAY_MS_MAX = 10 * 366 * 86_400_000;

/** The options of an enqueue request: when the run starts, its priority, and how duplicates are handled. */
export interface EnqueueOptions {
  /** The start time. Default: immediately. */
  readonly atMs?: number;
  readonly delayMs?: number;
  /** Deduplication key: a job has at most one active run with this key. */
  readonly key?: string;
  /** Keeps the key reserved for this long after the run was created, even if the run has finished. */
  readonly keyForMs?: number;
  /** Runs of a job that share this key run serially. */
  readonly concurrencyKey?: string;
  /** Priority among the job's waiting runs, from 0 (the default) to 9. Each step is worth one minute of waiting. */
  readonly priority?: number;
  /** What to do if an active run already has the key. Default: `keep`. */
  readonly onSameKey?: OnSameKey;
}

/**
 * `keep` returns the existing run. `update` also gives it the new payload if it has not started, and `postpone` also
 * delays it. `replace` cancels it and creates a new run.
 */
export const ON_SAME_KEY = ['keep', 'update', 'postpone', 'replace'] as const;
export type OnSameKey = (typeof ON_SAME_KEY)[number];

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
