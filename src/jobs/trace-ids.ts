/** Trace ids are derived from run ids, so that the leader, the node and any later leader compute the same ones. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { parseExecutionId } from './ids.ts';

/** Returns 32 hex characters. Trace and span ids are derived from run ids, so that all nodes compute the same ones. */
export function traceIdOf(run: string): string {
  return hash('sha256', `trace ${run}`).slice(0, 32);
}

/** Returns 16 hex characters for a run id or an execution id. */
export function spanIdOf(id: string): string {
  return hash('sha256', `span ${id}`).slice(0, 16);
}

/** Returns the W3C `traceparent` that makes the spans of user code children of the attempt's span. */
export function traceparentOf(execution: string): string {
  const run = parseExecutionId(execution)?.run;
  assert(run !== undefined, `not an execution: ${execution}`);
  return `00-${traceIdOf(run)}-${spanIdOf(execution)}-01`;
}
