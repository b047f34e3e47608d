/** Passes runs through the `enqueue` middleware on their way to a request. */
import { CodedError, type ErrorCode, messageOf } from '../base/errors.ts';
import { chain, type EnqueueRequest, type Middleware } from './middleware.ts';
import { serializeRun } from './options.ts';
import { RefusedRunsError } from './refused-runs-error.ts';
import type { BodyOf } from './typed-call.ts';

type Run = BodyOf<'run'>;
type SendMany = (runs: readonly Run[]) => Promise<readonly string[]>;

/** `send` receives serialised runs, and returns their IDs. */
export class EnqueueChain {
  readonly #layers: readonly NonNullable<Middleware['enqueue']>[];

  constructor(middleware: readonly Middleware[]) {
    this.#layers = middleware.flatMap((one) => one.enqueue?.bind(one) ?? []);
  }

  one(queue: string, run: Run, send: (run: Run) => Promise<string>): Promise<string> {
    if (this.#layers.length === 0) return send(serializeRun(run));
    const { payload, ...options } = run;
    const request = { queue, payload, options: { ...options, headers: { ...options.headers } } } as EnqueueRequest;
    return chain<EnqueueRequest, string>(this.#layers, (changed) => send(runOf(changed)))(request);
  }

  /**
   * Sends the runs together and in order, once the middleware of each has called `next` or returned. If any has thrown
   * by then, none is sent. A repeated `next` gets the same outcome.
   */
  async many(queue: string, runs: readonly Run[], send: SendMany): Promise<readonly string[]> {
    if (this.#layers.length === 0) return send(runs.map(serializeRun));
    const ids: Promise<string>[] = [];
    const arrivals = runs.map(
      (given, index) =>
        new Promise<readonly Arrival[]>((arrive, fail) => {
          let id: Promise<string> | undefined;
          ids[index] = this.one(queue, given, (run) => {
            id ??= new Promise((resolve, reject) => arrive([{ run, resolve, reject }]));
            return id;
          });
          ids[index].then(() => arrive([]), fail);
        }),
    );
    const settled = await Promise.allSettled(arrivals);
    const waiting = settled.flatMap((arrival) => (arrival.status === 'fulfilled' ? arrival.value : []));
    try {
      await Promise.all(arrivals);
      const sent = await send(waiting.map(({ run }) => run));
      for (const [index, id] of sent.entries()) waiting[index]?.resolve(id);
    } catch (error) {
      // An empty batch with `then` has no middleware to receive its error.
      if (waiting.length === 0) throw error;
      if (error instanceof RefusedRunsError) return afterRefusal(error, waiting, ids);
      for (const { reject } of waiting) reject(error);
    }
    await Promise.allSettled(ids);
    return Promise.all(ids);
  }
}

/** A run that has passed all middleware. */
interface Arrival {
  readonly run: Run;
  readonly resolve: (id: string) => void;
  readonly reject: (error: unknown) => void;
}

/** Gives each run's middleware its own outcome, and reports what they return by the caller's indexes. */
async function afterRefusal(
  { batch, ids: sent, refused }: RefusedRunsError,
  waiting: readonly Arrival[],
  ids: readonly Promise<string>[],
): Promise<readonly string[]> {
  const problems = new Map<unknown, object>();
  for (const [index, id] of sent.entries()) if (id !== null) waiting[index]?.resolve(id);
  for (const { index, ...problem } of refused) {
    const error = new CodedError(problem.code as ErrorCode, problem.detail ?? '');
    problems.set(error, problem);
    waiting[index]?.reject(error);
  }
  const runs = (await Promise.allSettled(ids)).map((id) =>
    id.status === 'fulfilled'
      ? { id: id.value }
      : { problem: { code: 'invalid', detail: messageOf(id.reason), ...problems.get(id.reason) } },
  );
  if (runs.some((run) => 'problem' in run)) throw new RefusedRunsError({ batch, runs });
  return Promise.all(ids);
}

/** Omits `headers` if no middleware has added any. */
function runOf({ payload, options: { headers, ...options } }: EnqueueRequest): Run {
  return serializeRun({ ...options, ...(Object.keys(headers ?? {}).length > 0 ? { headers } : {}), payload });
}
