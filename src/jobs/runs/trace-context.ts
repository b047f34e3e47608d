/** W3C Trace Context. A run keeps its caller's in its headers, and its spans and attempts continue that trace. */
import { spanIdOf, traceparentOf } from '../ids.ts';
import { SUBJECT_HEADER } from '../run.ts';

type Headers = Readonly<Record<string, string>>;
type HeaderList = readonly (readonly [string, string])[];

export interface TraceContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly isSampled: boolean;
}

/** Returns the parent for an attempt's own spans: the attempt's span if the cluster exports it, or else the caller's. */
export function attemptTraceparent(
  execution: string,
  headers: Headers | undefined,
  isTraced: boolean,
): string | undefined {
  const caller = callerTraceOf(headers);
  if (caller === undefined) return isTraced ? traceparentOf(execution) : undefined;
  return writeTraceparent(isTraced && caller.isSampled ? { ...caller, spanId: spanIdOf(execution) } : caller);
}

/** The length that the standard requires to be propagated. */
export const TRACESTATE = /^[ -~]{1,512}$/;

/** Returns the trace context that an attempt passes on. The caller's `tracestate` is valid only in the caller's trace. */
export function outgoingTrace({
  traceparent,
  headers = {},
}: {
  readonly traceparent?: string;
  readonly headers?: Headers;
}): Headers {
  if (traceparent === undefined) return {};
  const tracestate = (callerTraceOf(headers) && headerIn(headers, 'tracestate')) ?? '';
  return TRACESTATE.test(tracestate) ? { traceparent, tracestate } : { traceparent };
}

/** A job's own headers take precedence, and its own `traceparent` replaces the whole context. */
export function withOutgoingTrace(own: HeaderList, trace: Headers): HeaderList {
  const names = own.map(([name]) => name.toLowerCase());
  if (names.includes('traceparent')) return own;
  return [...own, ...Object.entries(trace).filter(([name]) => !names.includes(name))];
}

/** Only a header that was set for the run can exclude it from tracing, not one copied from a NATS message. */
export function callerTraceOf(headers: Headers | undefined): TraceContext | undefined {
  if (headers === undefined) return undefined;
  const caller = readTraceparent(headerIn(headers, 'traceparent'));
  return caller?.isSampled === false && SUBJECT_HEADER in headers ? undefined : caller;
}

/** `name` is in lower case. NATS clients in Go send `Traceparent`. */
function headerIn(headers: Headers, name: string): string | undefined {
  for (const own in headers) if (own.toLowerCase() === name) return headers[own];
  return undefined;
}

const TRACEPARENT = /^(?!ff)([\da-f]{2})-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})(-.*)?$/;

/** Returns undefined for an invalid value, which the standard says to ignore. Later versions may append fields. */
export function readTraceparent(text = ''): TraceContext | undefined {
  const [, version, traceId = '', spanId = '', flags = '', rest] = TRACEPARENT.exec(text.trim().toLowerCase()) ?? [];
  if (version === undefined || (version === '00' && rest !== undefined)) return undefined;
  return { traceId, spanId, isSampled: Number.parseInt(flags, 16) % 2 === 1 };
}

export function writeTraceparent({ traceId, spanId, isSampled }: TraceContext): string {
  return `00-${traceId}-${spanId}-${isSampled ? '01' : '00'}`;
}
