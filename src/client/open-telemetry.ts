/** Middleware that traces enqueue calls and handlers, and carries the trace context between them in the run's headers. */
import { messageOf } from '../base/errors.ts';
import type { AttemptFailure } from '../executors/attempt-failure.ts';
import { withTraceHeaders } from '../jobs/runs/enqueue-options.ts';
import type { Middleware } from './middleware.ts';

/** Pass the module: `import * as api from '@opentelemetry/api'`. This library does not depend on it. */
export function openTelemetry({ trace, context, propagation, ROOT_CONTEXT }: OpenTelemetryApi): Middleware {
  const inSpan = async <Value>(
    { type, queue, runType, parent }: SpanFacts,
    act: (span: Span, active: unknown) => Promise<Value>,
  ): Promise<Value> => {
    const attributes = {
      'messaging.system': 'carillon',
      'messaging.destination.name': queue,
      'messaging.operation.type': type,
      ...(runType && { 'carillon.run.type': runType }),
    };
    const name = runType ? `${type} ${queue} ${runType}` : `${type} ${queue}`;
    const span = trace.getTracer('carillon').startSpan(name, { kind: KINDS[type], attributes }, parent);
    const active = trace.setSpan(parent, span);
    try {
      return await context.with(active, () => act(span, active));
    } catch (error) {
      // Not `instanceof`: a CommonJS application has another copy of the class than the worker command.
      if ((error as AttemptFailure | null)?.how === 'snoozed') throw error;
      span.recordException(error instanceof Error ? error : messageOf(error));
      span.setStatus({ code: ERROR, message: messageOf(error) });
      throw error;
    } finally {
      span.end();
    }
  };
  return {
    enqueue: ({ queue, options }, next) =>
      inSpan({ type: 'send', queue, runType: options.type, parent: context.active() }, async (span, active) => {
        const carrier = {};
        propagation.inject(active, carrier);
        options.headers = withTraceHeaders(options.headers, carrier);
        const id = await next();
        span.setAttributes({ 'messaging.message.id': id });
        return id;
      }),
    handle: ({ job, type, run, attempt, headers, traceparent }, next) => {
      const parent = propagation.extract(ROOT_CONTEXT, { ...headers, ...(traceparent && { traceparent }) });
      return inSpan({ type: 'process', queue: job, runType: type, parent }, (span) => {
        span.setAttributes({ 'messaging.message.id': run, 'carillon.attempt': attempt });
        return next();
      });
    },
  };
}

interface SpanFacts {
  readonly type: keyof typeof KINDS;
  readonly queue: string;
  readonly runType: string | undefined;
  readonly parent: unknown;
}

/** `SpanKind.PRODUCER`, `SpanKind.CONSUMER` and `SpanStatusCode.ERROR`. */
const KINDS = { send: 3, process: 4 } as const;
const ERROR = 2;

/** The parts of `@opentelemetry/api` 1.x that the middleware uses. */
export interface OpenTelemetryApi {
  readonly ROOT_CONTEXT: unknown;
  readonly trace: {
    getTracer(name: string): { startSpan(name: string, options: unknown, context: unknown): Span };
    setSpan(context: unknown, span: unknown): unknown;
  };
  readonly context: { active(): unknown; with<Value>(context: unknown, act: () => Value): Value };
  readonly propagation: {
    inject(context: unknown, carrier: unknown): void;
    extract(context: unknown, carrier: unknown): unknown;
  };
}

interface Span {
  setAttributes(attributes: Record<string, string | number>): unknown;
  recordException(exception: Error | string): unknown;
  setStatus(status: { code: number; message: string }): unknown;
  end(): void;
}
