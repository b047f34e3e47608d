/** Copies the trace context of an HTTP or NATS request into the headers of the runs that it enqueues. */
import { type EnqueueOptions, TRACE_HEADER, withTraceHeaders } from '../../jobs/runs/enqueue-options.ts';
import { readSequencedKey } from '../../jobs/runs/sequenced-key.ts';
import type { WithOptions } from '../../jobs/runs/stored-names.ts';
import { readTraceparent, TRACESTATE, writeTraceparent } from '../../jobs/runs/trace-context.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import type { ApiRequest } from '../request.ts';
import { PART_BYTES_MAX } from './split-runs.ts';

/**
 * Ignores an unsampled context, which a service mesh adds to every request. Also ignores that of a request in which a
 * library has gathered calls, because it belongs to at most one of them.
 */
export function traceHeadersOf({
  traceparent,
  tracestate = '',
  requestId = '',
}: Pick<ApiRequest, 'traceparent' | 'tracestate' | 'requestId'>): EnqueueOptions['headers'] {
  const caller = traceparent === undefined ? undefined : readTraceparent(traceparent);
  if (caller?.isSampled !== true || readSequencedKey(requestId) !== undefined) return undefined;
  return { traceparent: writeTraceparent(caller), ...(TRACESTATE.test(tracestate) ? { tracestate } : {}) };
}

export function withTrace<Run extends WithOptions>(run: Run, trace: EnqueueOptions['headers']): Run {
  if (trace === undefined) return run;
  return { ...run, terms: { ...run.terms, headers: withTraceHeaders(run.terms?.headers ?? {}, trace) } };
}

/** A list is split by its text alone, so a full part may have no room for the context. */
export function tracedPart<Run extends WithOptions>(request: ApiRequest, runs: readonly Run[]): readonly Run[] {
  const trace = traceHeadersOf(request);
  if (trace === undefined) return runs;
  const traced = runs.map((run) => withTrace(run, trace));
  return Buffer.byteLength(JSON.stringify(traced)) <= PART_BYTES_MAX ? traced : runs;
}

/** A run as it is hashed for idempotency: a retry of the request comes from another span. */
export function withoutTrace<Run extends Json>(run: Run): Run {
  if (!isJsonMap(run) || run['headers'] === undefined || !isJsonMap(run['headers'])) return run;
  const { headers: _traced, ...others }: JsonMap = run;
  const own = Object.entries(run['headers']).filter(([name]) => !TRACE_HEADER.test(name));
  return (own.length === 0 ? others : { ...others, headers: Object.fromEntries(own) }) as Run;
}
