/** What the nodes are told with the next flush: what they are to execute, and which of their finishes are in the log. */
import type { ParentRun } from '../executors/executor.ts';
import type { ExecuteItem, ToNode } from '../executors/protocol.ts';
import { parseExecutionId, parseRunId, partsOfRun } from '../jobs/ids.ts';
import { JOB_DEFAULTS } from '../jobs/job-fields.ts';
import { configWithLimits } from '../jobs/options/job-limits.ts';
import { isRetriedAfterStop, isTriedWhenLost } from '../jobs/retry.ts';
import { withRunChange } from '../jobs/run.ts';
import { SECRETS_MAX, secretNames } from '../jobs/secrets/references.ts';
import type { Arrival } from '../scheduler/state/arrivals.ts';
import { isAtLevel } from '../scheduler/state/feature-level.ts';
import type { RecordRow } from '../scheduler/state/records.ts';
import { keys } from '../scheduler/state/row-keys.ts';
import type { ExecutionRow, JobRow, NodeRow, RunRow } from '../scheduler/state/rows.ts';
import type { State } from '../scheduler/state/state.ts';
import { ACKNOWLEDGES_PER_MESSAGE, add, chunks, executeBatches } from './batches.ts';

export interface OutgoingOptions {
  /** The leader. */
  readonly node: string;
  readonly state: State;
  readonly orders: Orders;
  /** May get lost. `onUnheard` as in `Transport`. */
  readonly toNode: (node: string, message: ToNode, onUnheard?: () => void) => void;
}

export class Outgoing {
  readonly #options: OutgoingOptions;
  /** Executions by node. */
  readonly #executes = new Map<string, string[]>();
  readonly #cancels = new Map<string, string[]>();
  readonly #acknowledges = new Map<string, string[]>();

  constructor(options: OutgoingOptions) {
    this.#options = options;
  }

  execute(node: string, execution: string): void {
    add(this.#executes, node, execution);
  }

  /** It is ended there, or never starts. To be said again until it has ended. */
  cancel(node: string, execution: string): void {
    add(this.#cancels, node, execution);
  }

  acknowledge(node: string, execution: string): void {
    add(this.#acknowledges, node, execution);
  }

  /** `onUnheard` gives what is called where nobody listened there when these were ordered. */
  send(onUnheard: (node: string, executions: readonly string[]) => () => void): void {
    const { node: leader, state, orders, toNode } = this.#options;
    for (const [node, wanted] of this.#executes) {
      const items = orders.send(wanted).flatMap((execution) => executeItem(state, execution) ?? []);
      for (const part of executeBatches(items)) {
        const executions = part.map(({ execution }) => execution);
        toNode(node, { type: 'execute', leader, items: part }, onUnheard(node, executions));
      }
    }
    for (const [node, executions] of this.#cancels) {
      for (const execution of executions) this.#sendCancel(node, execution);
    }
    for (const [node, executions] of this.#acknowledges) {
      for (const part of chunks(executions, ACKNOWLEDGES_PER_MESSAGE)) {
        toNode(node, { type: 'acknowledge', executions: part });
      }
    }
    this.clear();
  }

  clear(): void {
    this.#executes.clear();
    this.#cancels.clear();
    this.#acknowledges.clear();
  }

  /** Asked first: where its order never came the node says so, and refuses it from then on. */
  #sendCancel(node: string, execution: string): void {
    const { state, toNode } = this.#options;
    const found = rowsOf(state, execution);
    if (found === undefined) return;
    toNode(node, { type: 'reconcile', executions: [{ execution, session: found.row.session }] });
    const isBlackout = found.run.isStopped === true ? {} : { isBlackout: true as const };
    toNode(node, { type: 'cancel', executions: [execution], graceMs: found.job.job.graceMs, ...isBlackout });
  }
}

/** What has found its place in time, be it at the last moment, has so long to get there and begin. */
const ORDER_MS = 1_000;

/** Undefined when the execution has ended, its run is stopped or its job is gone: nothing is to be started then. */
export function executeItem(state: State, execution: string): ExecuteItem | undefined {
  const found = rowsOf(state, execution);
  if (found === undefined || found.run.isStopped === true) return undefined;
  const { row, run, job, attempt } = found;
  const { retries, onLost, retry } = job.job;
  // A retry or a waiting run starts what the job says now, beside what the run was given.
  const wanted = run.change === undefined ? job.job : withRunChange(job.job, run.change);
  const config = configWithLimits(wanted);
  const readsSecrets = job.readsSecrets === true || run.readsSecrets === true;
  const named = readsSecrets ? secretNames(wanted.executor, config) : [];
  return {
    execution,
    run: run.id,
    job: job.job.name,
    attempt,
    fence: row.fence,
    scheduledAtMs: run.scheduledAtMs,
    // A node of an earlier build would take the names for the values: so it finds that it has no such executor.
    executor: named.length > 0 && !knowsSecrets(state, row.node) ? `${wanted.executor} with secrets` : wanted.executor,
    config,
    ...(readsSecrets ? { secrets: sealedSecrets(state, named.slice(0, SECRETS_MAX)) } : {}),
    graceMs: job.job.graceMs,
    ...(run.parents === undefined ? {} : { parents: parentRuns(state, run.parents) }),
    ...(isTriedWithoutNode(state, found) ? { isTriedAgain: true } : {}),
    ...(row.tries < retries && isRetriedAfterStop({ retries, onLost, retry }, row.tries + 1)
      ? { isRetried: true }
      : {}),
    // Small as orders are, what is at its default is left out.
    ...(job.job.keepOutputBytes === JOB_DEFAULTS.keepOutputBytes ? {} : { keepOutputBytes: job.job.keepOutputBytes }),
    ...(job.job.streams === 'split' ? { isSplit: true } : {}),
    ...(job.job.background === 'end' ? { endsBackground: true } : {}),
    ...(job.job.background === 'wait' ? { waitsForOutput: true } : {}),
    session: row.session,
    notBeforeMs: 0,
    startByMs: Math.max(row.startByMs, row.assignedMs + ORDER_MS),
  };
}

/** Of all parents of a run: the results of those that ended last come along. */
const RESULT_BYTES_MAX = 64 * 1024;

function parentRuns(state: State, arrivals: readonly Arrival[]): readonly ParentRun[] {
  let left = RESULT_BYTES_MAX;
  return arrivals
    .toSorted((one, other) => other.atMs - one.atMs)
    .map(({ job, run, state: end }) => {
      const result = resultOf(state, run);
      if (result !== null) left -= Buffer.byteLength(result);
      return { job, run, state: end, result: left < 0 ? null : result };
    })
    .toReversed();
}

/** Of a run on one node whose rows are still there. */
function resultOf(state: State, run: string): string | null {
  const [uid, key] = partsOfRun(run);
  const { targets, attempts } = state.get<RunRow>(keys.run(uid, key)) ?? {};
  if (targets !== 1 || attempts === undefined) return null;
  return state.get<ExecutionRow>(keys.execution(uid, key, 0, attempts))?.result ?? null;
}

function knowsSecrets(state: State, node: string): boolean {
  return (state.get<NodeRow>(keys.node(node))?.knownLevel ?? 1) >= 8;
}

/** The node opens them, and tells which one is missing. */
function sealedSecrets(state: State, names: readonly string[]): Readonly<Record<string, string>> {
  const found = names.flatMap((name) => {
    const row = state.get<RecordRow<'secret'>>(keys.record('secret', name));
    return row === undefined ? [] : [[name, row.value.sealed] as const];
  });
  return Object.fromEntries(found);
}

/**
 * Whether another attempt may follow as soon as its node is silent for longer than its lease. The node was told the same when it
 * began, and has ended it by then. So a job that is changed meanwhile changes nothing here.
 */
export function isTriedAgain(state: State, execution: string): boolean {
  const found = rowsOf(state, execution);
  return found !== undefined && isTriedWithoutNode(state, found);
}

function isTriedWithoutNode(state: State, { row, job }: ExecutionRows): boolean {
  return isAtLevel(state, 4) ? row.isTriedAgain === true : isTriedWhenLost(job.job, row.tries + 1);
}

interface ExecutionRows {
  readonly row: ExecutionRow;
  readonly run: RunRow;
  readonly job: JobRow;
  readonly attempt: number;
}

/** Of an execution that is open, and whose job is there. */
export function rowsOf(state: State, execution: string): ExecutionRows | undefined {
  const parts = parseExecutionId(execution);
  const place = parts === undefined ? undefined : parseRunId(parts.run);
  if (parts === undefined || place === undefined) return undefined;
  const { ordinal, attempt } = parts;
  const key = `${place.cause}${place.key}`;
  const row = state.get<ExecutionRow>(keys.execution(place.uid, key, ordinal, attempt));
  const run = state.get<RunRow>(keys.run(place.uid, key));
  const job = state.get<JobRow>(keys.job(place.uid));
  if (row === undefined || run === undefined || job === undefined || row.state !== 'assigned') return undefined;
  return { row, run, job, attempt };
}

type Order = 'new' | 'sent' | 'unheard';

/**
 * Which executions surely never started, because their order reached nobody: the transport says so where a process has just
 * died. They start elsewhere at once, instead of being lost with their node.
 *
 * It holds only for an order that this leader alone has sent, and once. So it must have assigned the execution itself, and
 * raft takes the execution's end in the same term only: else another leader may have sent the same order meanwhile. And once
 * that is said, the order is never sent again: the end is on its way through the log, or comes with the next review.
 */
export class Orders {
  readonly #orders = new Map<string, Order>();

  /** By an entry of this leader's own term. */
  assigned(execution: string): void {
    this.#orders.set(execution, 'new');
  }

  /** Gives those that may be sent, and takes them for sent. */
  send(executions: readonly string[]): readonly string[] {
    return executions.filter((execution) => {
      const order = this.#orders.get(execution);
      if (order === 'unheard') return false;
      // Twice: one of the two may have been heard.
      if (order === 'new') this.#orders.set(execution, 'sent');
      else this.#orders.delete(execution);
      return true;
    });
  }

  /** The message that carried them reached nobody. Gives those that have surely not started. */
  unheard(executions: readonly string[]): readonly string[] {
    return executions.filter((execution) => {
      if (this.#orders.get(execution) !== 'sent') return false;
      this.#orders.set(execution, 'unheard');
      return true;
    });
  }

  isUnheard(execution: string): boolean {
    return this.#orders.get(execution) === 'unheard';
  }

  ended(execution: string): void {
    this.#orders.delete(execution);
  }

  /** Only these are open: of a deleted job nobody hears the end. */
  keep(open: { has(execution: string): boolean }): void {
    for (const execution of this.#orders.keys()) if (!open.has(execution)) this.#orders.delete(execution);
  }

  clear(): void {
    this.#orders.clear();
  }
}
