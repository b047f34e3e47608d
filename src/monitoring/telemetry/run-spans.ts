/**
 * Converts a run to an OpenTelemetry trace in OTLP JSON: a root span for the run, and a child span per attempt. In a
 * caller's trace, the run's span is a child of the caller's, and a further child covers the wait for the first attempt.
 *
 *   backup    due ├──── placed ─ started ─────────────────────────┤ ended
 *   attempt 1     │       ├─── started ───┤ failed
 *   attempt 2     │                               ├─ started ─────┤ succeeded
 */

import { spanIdOf, traceIdOf } from '../../jobs/ids.ts';
import { nameOfCause } from '../../jobs/run.ts';
import { renamedAttributes } from '../../jobs/runs/run-attributes.ts';
import { callerTraceOf } from '../../jobs/runs/trace-context.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import type { AttemptView } from '../../scheduler/state/model/views.ts';

export interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly Attribute[];
  readonly events: readonly { readonly name: string; readonly timeUnixNano: string }[];
  readonly status: { readonly code: number; readonly message?: string };
}

export interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue: string } | { readonly intValue: string };
}

const INTERNAL = 1;
const UNSET = 0;
const OK = 1;
const ERROR = 2;

export function spansOf({ run, executions }: Pick<FinishedRun, 'run' | 'executions'>): Span[] {
  const caller = callerTraceOf(run.options?.headers);
  if (caller?.isSampled === false) return [];
  const ofRun = renamedAttributes(run.options, (name) => `carillon.${name}`);
  const traceId = caller?.traceId ?? traceIdOf(run.id);
  // A backfill's scheduled time may be months ago, so its span starts when it was created.
  const dueMs = run.cause === 's' ? (run.scheduledAtMs ?? run.createdMs) : run.createdMs;
  const assigned = executions.map(({ assignedMs }) => assignedMs);
  const started = executions.flatMap(({ startedMs }) => startedMs ?? []);
  const whole: Span = {
    traceId,
    spanId: spanIdOf(run.id),
    ...(caller && { parentSpanId: caller.spanId }),
    name: run.job,
    kind: INTERNAL,
    ...timesOf(dueMs, run.finishedMs),
    attributes: attributesOf({
      'carillon.job': run.job,
      'carillon.run': run.id,
      ...ofRun,
      'carillon.cause': nameOfCause(run.cause),
      'carillon.outcome': run.state,
    }),
    events: [...firstOf('placed', assigned), ...firstOf('started', started)],
    status: statusOf(run.state, run.reason),
  };
  const attempts = executions.map((attempt) => attemptSpan(attempt, whole, ofRun));
  if (caller === undefined) return [whole, ...attempts];
  const wait: Span = {
    ...whole,
    spanId: spanIdOf(`${run.id} wait`),
    parentSpanId: whole.spanId,
    name: `${run.job}: wait`,
    ...timesOf(dueMs, earliest(started) ?? run.finishedMs),
    attributes: attributesOf({ 'carillon.job': run.job, 'carillon.run': run.id, ...ofRun }),
    events: [],
    status: { code: UNSET },
  };
  return [whole, wait, ...attempts];
}

/** Nodes use their own clocks, so an attempt may appear to end before it started. */
function attemptSpan(execution: AttemptView, { traceId, spanId }: Span, ofRun: Readonly<Record<string, string>>): Span {
  const { id, job, attempt, nodeName, assignedMs, startedMs, finishedMs, state, reason, exitCode, signal } = execution;
  return {
    traceId,
    spanId: spanIdOf(id),
    parentSpanId: spanId,
    name: `${job}: attempt ${attempt} on ${nodeName}`,
    kind: INTERNAL,
    ...timesOf(assignedMs, finishedMs),
    attributes: attributesOf({
      'carillon.execution': id,
      ...ofRun,
      'carillon.node': nodeName,
      'carillon.attempt': attempt,
      'carillon.outcome': state,
      'process.exit.code': exitCode,
      'carillon.signal': signal,
    }),
    events: firstOf('started', startedMs === null ? [] : [startedMs]),
    status: statusOf(state, reason),
  };
}

function timesOf(startMs: number, endMs: number | null): Pick<Span, 'startTimeUnixNano' | 'endTimeUnixNano'> {
  return { startTimeUnixNano: nanos(startMs), endTimeUnixNano: nanos(Math.max(startMs, endMs ?? startMs)) };
}

function firstOf(name: string, times: readonly number[]): Span['events'] {
  const firstMs = earliest(times);
  return firstMs === undefined ? [] : [{ name, timeUnixNano: nanos(firstMs) }];
}

function earliest(times: readonly number[]): number | undefined {
  return times.length === 0 ? undefined : times.reduce((left, right) => Math.min(left, right));
}

function statusOf(outcome: string, reason: string): Span['status'] {
  return outcome === 'succeeded' ? { code: OK } : { code: ERROR, message: reason === '' ? outcome : reason };
}

/** Omits null and undefined values. */
export function attributesOf(values: Readonly<Record<string, string | number | null | undefined>>): Attribute[] {
  return Object.entries(values).flatMap(([key, value]) => {
    if (value === null || value === undefined) return [];
    return [{ key, value: typeof value === 'number' ? { intValue: String(value) } : { stringValue: value } }];
  });
}

/** A string, because the value exceeds 2^53. */
function nanos(ms: number): string {
  return `${Math.round(ms)}000000`;
}
