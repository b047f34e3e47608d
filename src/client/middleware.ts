/** Middleware wraps enqueue calls and handlers. The first in a connection's list is the outermost. */

import type { EnqueueOptions } from './options.ts';
import type { Handler, HandlerContext, WorkContext } from './work/handler.ts';

export interface Middleware {
  /** Called for each run, also of `enqueueMany`. `next` sends the request and returns the run's ID. */
  enqueue?(request: EnqueueRequest, next: (request?: EnqueueRequest) => Promise<string>): Promise<string>;
  /** Called for each attempt. `next` returns the handler's result, or rejects with the error that it threw. */
  handle?(run: HandledRun, next: (run?: HandledRun) => Promise<unknown>): unknown;
}

type RequestedOptions = Omit<EnqueueOptions, 'requestId' | 'signal' | 'headers'>;

/** `options` and its `headers` are copies, which middleware may change. */
export interface EnqueueRequest {
  readonly queue: string;
  payload: unknown;
  options: { -readonly [Name in keyof RequestedOptions]: RequestedOptions[Name] } & { headers: Record<string, string> };
}

/** The handler's context, with the payload that it will receive. */
export interface HandledRun extends WorkContext {
  payload: unknown;
}

/** Returns `work` itself if no middleware has `handle`. */
export function wrapHandler(middleware: readonly Middleware[], work: Handler): Handler {
  const layers = middleware.flatMap((one) => one.handle?.bind(one) ?? []);
  if (layers.length === 0) return work;
  const handle = chain<HandledRun, unknown>(layers, (run) => work(run.payload, run as HandledRun & HandlerContext));
  return (payload, context) => handle(Object.assign(context, { payload }));
}

type Layer<Input, Output> = (input: Input, next: (input?: Input) => Promise<Output>) => Output | Promise<Output>;

export function chain<Input, Output>(
  layers: readonly Layer<Input, Output>[],
  innermost: (input: Input) => Output | Promise<Output>,
): (input: Input) => Promise<Output> {
  return layers.reduceRight<(input: Input) => Promise<Output>>(
    (next, layer) => async (input) => layer(input, (changed = input) => next(changed)),
    async (input) => innermost(input),
  );
}
