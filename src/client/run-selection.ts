/** The handle that `Connection.runs` returns: finds, counts and repairs any number of runs, in short requests. */
import type { ListedRun } from '../api/runs/schemas.ts';
import type { ListOrder } from '../api/selection/definitions.ts';
import { CodedError } from '../base/errors.ts';
import type { AttributeName } from '../jobs/runs/run-attributes.ts';
import { SELECTOR_FIELDS } from '../jobs/runs/selector-fields.ts';
import { checkOptions } from './check-options.ts';
import { type ClientCall, parseReply, type SendRequest } from './client.ts';
import type { CallOptions } from './options.ts';
import { everyItem } from './pagination.ts';
import { type BulkOperation, type BulkResult, changeRuns, countRuns, type RunCount } from './scans.ts';
import { serializeCall } from './typed-call.ts';

/** A run must match all fields. `type` may be a list, `metadata` holds job labels, and `header` is `name=value`. */
export type RunSelector = {
  readonly [Field in Exclude<keyof typeof SELECTOR_FIELDS, 'metadata' | TimeField | AttributeName>]?: string;
} & {
  readonly metadata?: Readonly<Record<string, string>>;
} & { readonly [Field in TimeField]?: Date | string } & {
  readonly [Field in AttributeName]?: string | readonly string[];
};

type TimeField = 'since' | 'until' | 'due_since' | 'due_until';

export interface FindOptions extends CallOptions {
  /** Includes each run's whole `payload` and its `headers`. */
  readonly payloads?: boolean | undefined;
}

export interface PageOptions extends FindOptions {
  /** How many runs to skip, at most 100,000. */
  readonly offset?: number | undefined;
  /** At most 1,000. Default: 100. */
  readonly limit?: number | undefined;
  /** Default: `queue`, which lists running, waiting, delayed and then finished runs. The others go by creation time. */
  readonly order?: ListOrder | undefined;
}

export interface RunPage {
  readonly items: readonly ListedRun[];
  /** The number of matching runs on all pages. */
  readonly total: number;
}

export interface CountOptions extends CallOptions {
  /** The field to group by, such as `concurrency_key`, `node` or `header:tenant`. */
  readonly by?: string | undefined;
  /** Called after each request with the totals so far. */
  readonly onProgress?: (total: Omit<RunCount, 'groups'>) => void;
}

export interface BulkOptions extends CallOptions {
  /** Counts and samples the runs, and changes nothing. */
  readonly preview?: boolean | undefined;
  /** Required if the selector is empty. */
  readonly all?: boolean | undefined;
  /** Only for `retry`: keeps due times in the future, and the job's `concurrency`. */
  readonly asScheduled?: boolean | undefined;
  /** Called after each request with the totals so far. */
  readonly onProgress?: (total: BulkResult) => void;
}

export class RunSelection {
  readonly #ask: SendRequest;
  readonly #selector: RunSelector;

  constructor(ask: SendRequest, selector: RunSelector) {
    checkOptions('runs(selector)', selector, Object.keys(SELECTOR_FIELDS));
    // Ignoring a missing customer ID would select every customer.
    for (const [field, value] of Object.entries(selector))
      if ((value ?? '') === '' || ['{}', '[]', '[""]'].includes(JSON.stringify(value)))
        throw new CodedError('invalid', `${field} is empty: give it a value, or omit it`);
    this.#ask = ask;
    this.#selector = { ...selector };
  }

  /** Iterates over the runs, job by job: newest first, or in queue order if `phase` is `waiting`. */
  find(options: FindOptions = {}): AsyncGenerator<ListedRun> {
    const call = this.#call('run-find', { consistent: true, ...(options.payloads && { payloads: true }) }, options);
    return everyItem({ ask: this.#ask }, call) as AsyncGenerator<ListedRun>;
  }

  /** Returns one numbered page of the runs, and their total, in a single request. */
  async page(options: PageOptions = {}): Promise<RunPage> {
    checkOptions('page(options)', options, ['offset', 'limit', 'order', 'payloads', 'signal']);
    const { offset, limit, order, payloads } = options;
    const call = this.#call('run-page', { offset, limit, order, payloads, consistent: true }, options);
    const { items, total } = parseReply(await this.#ask(call)) as unknown as RunPage;
    return { items, total };
  }

  async count(options: CountOptions = {}): Promise<RunCount> {
    checkOptions('count(options)', options, ['by', 'onProgress', 'signal']);
    return countRuns(
      this.#ask,
      this.#call('run-count', { by: options.by, consistent: true }, options),
      options.onProgress,
    );
  }

  /** Cancels the active runs, without waiting for running attempts to stop. */
  cancel(options?: BulkOptions): Promise<BulkResult> {
    return this.#change('runs-cancel', options);
  }

  /** Retries the failed runs, each at most once. */
  retry(options?: BulkOptions): Promise<BulkResult> {
    return this.#change('runs-retry', options);
  }

  /** Ends the delay or backoff of the runs. */
  runNow(options?: BulkOptions): Promise<BulkResult> {
    return this.#change('runs-now', options);
  }

  /** Discards the kept failures, so that they are not retried. */
  discard(options?: BulkOptions): Promise<BulkResult> {
    return this.#change('runs-discard', options);
  }

  /** Deletes the finished runs, with their payloads, results, checkpoints and output. This cannot be undone. */
  delete(options?: BulkOptions): Promise<BulkResult> {
    return this.#change('runs-delete', options);
  }

  async #change(operation: BulkOperation, options: BulkOptions = {}): Promise<BulkResult> {
    // A misspelt `preview` must not become a write.
    checkOptions(operation, options, ['preview', 'all', 'asScheduled', 'onProgress', 'signal']);
    const { preview, all, asScheduled, onProgress } = options;
    return changeRuns(
      this.#ask,
      this.#call(operation, { preview, all, ...(asScheduled && { as_scheduled: true }) }, options),
      onProgress,
    );
  }

  #call(
    operation: BulkOperation | 'run-find' | 'run-page' | 'run-count',
    fields: object,
    { signal }: CallOptions,
  ): ClientCall {
    const query: object = { ...this.#selector, ...fields };
    return serializeCall(operation, { query, signal });
  }
}
