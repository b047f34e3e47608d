/**
 * What a run tells the code that performs it. The leader builds the context once, and orders, specs and calls carry its
 * fields unchanged. They are flat in these types, because that is their form between nodes.
 */
import type { RunState } from '../jobs/run.ts';
import type { EndedBatch } from '../jobs/runs/ended-batch.ts';
import { mapAttributes, type RunAttributes } from '../jobs/runs/run-attributes.ts';
import type { InputValues } from '../jobs/values/inputs.ts';

export interface RunContext extends RunAttributes {
  /** The name of the webhook event that triggered the run. */
  readonly event?: string;
  /** The parent runs that triggered this run, in the order in which they finished. */
  readonly parents?: readonly ParentRun[];
  readonly workflow?: AttemptWorkflow;
  /** The batch whose end started this run. */
  readonly batch?: EndedBatch;
  /** The key of the queue schedule that enqueued the run. */
  readonly scheduleKey?: string;
  /** The headers that the run was enqueued with. */
  readonly headers?: Readonly<Record<string, string>>;
  /** W3C Trace Context parent for the attempt's own spans. The node adds it if the cluster or the caller traces. */
  readonly traceparent?: string;
}

export interface AttemptContext extends RunContext {
  readonly execution: string;
  readonly run: string;
  readonly job: string;
  readonly attempt: number;
  readonly fence: number;
  /** Scheduled time; null for a manual run or one triggered by a parent. */
  readonly scheduledAtMs: number | null;
}

export interface ParentRun {
  readonly job: string;
  readonly run: string;
  readonly state: RunState;
  /** The result as JSON text; null if there is none or it is too large to send. */
  readonly result: string | null;
  /** There was a result, but `result` is null. Spelt as job code sees it. */
  readonly result_omitted?: true;
}

/** The workflow run that an attempt belongs to. */
export interface AttemptWorkflow {
  readonly id: string;
  /** ISO 8601, in UTC. */
  readonly logicalTime: string;
  /** Such as `2026-12-01`, in the root job's time zone. */
  readonly logicalDate: string;
  readonly inputs: InputValues;
  /** The number of inputs that were too large to pass on. */
  readonly omittedInputs?: number;
}

/** The compiler requires every field of the type, so that none is lost on the way. */
const CONTEXT_FIELDS = Object.keys({
  ...mapAttributes(() => true),
  event: true,
  parents: true,
  workflow: true,
  batch: true,
  scheduleKey: true,
  headers: true,
  traceparent: true,
} satisfies Record<keyof RunContext, unknown>) as readonly (keyof RunContext)[];

/** Takes the context out of an order or a spec. */
export function contextOf(source: RunContext): RunContext {
  const context: Record<string, unknown> = {};
  for (const name of CONTEXT_FIELDS) if (source[name] !== undefined) context[name] = source[name];
  return context;
}
