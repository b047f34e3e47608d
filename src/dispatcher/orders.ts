/** Builds and tracks the leader's orders. An "order" is an `execute` item: it starts one attempt. */

import { peerHas } from '../base/peer-features.ts';
import { orderedPayload, passesAsText } from '../executors/ordered-payload.ts';
import type { AttemptOrder } from '../executors/protocol.ts';
import { lostFinish, refusedFinish } from '../executors/results/finishes.ts';
import type { Finish } from '../jobs/execution.ts';
import { configWithLimits } from '../jobs/executor-kinds/job-limits.ts';
import { isHarmlessExecutor } from '../jobs/exposure.ts';
import { parseAttemptId, partsOfRun } from '../jobs/ids.ts';
import type { Job } from '../jobs/job.ts';
import { JOB_DEFAULTS } from '../jobs/job-fields.ts';
import type { ExecutorConfig } from '../jobs/options/option-reader.ts';
import { DEFAULT_STATUS_CLASS } from '../jobs/options/status-codes.ts';
import { RUN_OVERRIDES_BYTES_MAX } from '../jobs/run.ts';
import { withRunOverrides } from '../jobs/runs/payload-options.ts';
import { isLastAttempt, isRetriedAfterStop, isSuspect } from '../jobs/runs/retry.ts';
import { withRunOptions } from '../jobs/runs/run-options.ts';
import { overridesMentionSecrets, withLiteralKeys } from '../jobs/secrets/payload-references.ts';
import { resolveOptions, SECRETS_MAX, secretNames } from '../jobs/secrets/references.ts';
import { jobRow } from '../scheduler/state/core/apply-context.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { payloadParts } from '../scheduler/state/events/payload-store.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { AttemptRow, JobRow, NodeRow } from '../scheduler/state/model/rows.ts';
import { expiryOf } from '../scheduler/state/model/run-expiry.ts';
import { checkpointOf, findAttempt } from '../scheduler/state/model/run-lookup.ts';
import { numberOfAttempt, type RunRow } from '../scheduler/state/model/run-row.ts';
import { contextOfRun } from './context-of-run.ts';
import { withoutIgnoredLists } from './ignored-exit-codes.ts';

/** Minimum time for an order to reach its node and start, even if its start deadline is about to pass. */
const START_WINDOW_MS_MIN = 1_000;

/** Builds an attempt's order. Returns undefined if it has finished, or its run is cancelled or its job deleted. */
export function attemptOrder(state: State, execution: string): AttemptOrder | undefined {
  const found = rowsOf(state, execution);
  if (found === undefined || found.run.isStopped === true) return undefined;
  const { row, run, job, attempt } = found;
  const input = payloadAsText(found);
  // A retry or a queued run uses the job's current definition, plus the run's own overrides.
  const overrides = input === undefined ? run.change : { ...run.change, payload: '{}' };
  const wanted = withRunOptions(withRunOverrides(withoutIgnoredLists(job), overrides), run.options);
  const stored = overrides && orderedPayload(wanted, overrides);
  const options = withLiteralKeys(configWithLimits(stored?.job ?? wanted));
  const config = wanted.executor === 'http' ? httpConfigFor(state.get(keys.node(row.node)), options) : options;
  const expiryMs = expiryOf(run, state.meta.loggedMs);
  const readsSecrets = job.readsSecrets === true || (overrides !== undefined && overridesMentionSecrets(overrides));
  const named = readsSecrets ? secretNames(wanted.executor, config) : [];
  const checkpoint = wanted.executor === 'worker' ? checkpointFor(state, run, execution) : undefined;
  return {
    execution,
    run: run.id,
    job: job.job.name,
    attempt,
    fence: row.fence,
    scheduledAtMs: run.scheduledAtMs,
    executor: wanted.executor,
    // Without secrets to decrypt, the node takes the options literally, so escapes are removed here.
    config: readsSecrets && named.length === 0 ? resolveOptions(wanted.executor, config, () => '') : config,
    ...(stored === undefined ? {} : { payload: stored.payload }),
    ...(input === undefined ? {} : { input }),
    ...(checkpoint === undefined ? {} : { checkpoint }),
    ...(named.length > 0 ? { secrets: sealedSecrets(state, named.slice(0, SECRETS_MAX)) } : {}),
    graceMs: job.job.graceMs,
    ...contextOfRun(state, run),
    ...(row.isTriedAgain === true ? { isTriedAgain: true } : {}),
    ...(row.leaseMs === undefined ? {} : { leaseMs: row.leaseMs }),
    ...(isSuspect(run) ? { isSuspect: true } : {}),
    ...(row.tries < wanted.retries && isRetriedAfterStop(wanted, row.tries + 1) ? { isRetried: true } : {}),
    ...(wanted.executor === 'worker' ? workerContext(wanted, found) : {}),
    ...(job.job.keepOutputBytes === JOB_DEFAULTS.keepOutputBytes ? {} : { keepOutputBytes: job.job.keepOutputBytes }),
    ...(job.job.streams === 'split' ? { isSplit: true } : {}),
    ...(job.job.background === 'end' ? { endsBackground: true } : {}),
    ...(job.job.background === 'wait' ? { waitsForOutput: true } : {}),
    ...((job.isByOperator ?? overrides?.isByOperator) &&
      !isHarmlessExecutor(wanted.executor) && { isByOperator: true }),
    session: row.session,
    startByMs: startByMsOf(row, expiryMs),
    ...(expiryMs === undefined ? {} : { expires: true }),
  };
}

function workerContext(job: Job, { run, row: { tries } }: AttemptRows): Partial<AttemptOrder> {
  const limits = { retries: job.retries, isLastAttempt: isLastAttempt(job, tries + 1) };
  return Object.assign(limits, { enqueuedMs: run.createdMs }, tries > 0 ? { retriesUsed: tries } : null);
}

function checkpointFor(state: State, run: RunRow, execution: string): string | undefined {
  return run.checkpoints ? checkpointOf(state, run, parseAttemptId(execution)?.ordinal ?? 0)?.data : undefined;
}

/** Returns the run's payload if no input or secret has to be put into it. */
function payloadAsText({ run: { change: overrides = {} }, job: { job } }: AttemptRows): string | undefined {
  const { payload = '', acceptedFor, inputValues, executorConfig } = overrides;
  if (acceptedFor !== job.executor || !passesAsText(job.executor, payload)) return undefined;
  if ((job.inputs ?? inputValues ?? executorConfig) !== undefined || overridesMentionSecrets(overrides))
    return undefined;
  return Buffer.byteLength(payload) <= RUN_OVERRIDES_BYTES_MAX ? payload : undefined;
}

/** A node without the corrected defaults would accept any status, and let a redirect drop the body. */
function httpConfigFor(node: NodeRow | undefined, config: ExecutorConfig): ExecutorConfig {
  if (peerHas(node, 'corrected-defaults')) return config;
  const given = (option: string): string => String(config[option] ?? '').trim();
  const expectCode = given('expectCode') || DEFAULT_STATUS_CLASS;
  return { ...config, expectCode, redirectToGet: given('redirectToGet') || 'false' };
}

export function startByMsOf({ startByMs, assignedMs }: AttemptRow, expiryMs = startByMs): number {
  return Math.max(Math.min(startByMs, expiryMs), assignedMs + START_WINDOW_MS_MIN);
}

export function orderWithPayload(state: State, execution: string): AttemptOrder | undefined {
  const order = attemptOrder(state, execution);
  if (order?.payload === undefined) return undefined;
  const parts = payloadParts(state, partsOfRun(order.run)[0], order.payload.id);
  return { ...order, payload: { ...order.payload, parts } };
}

/** Returns the encrypted secrets. The node decrypts them and reports any that are missing. */
function sealedSecrets(state: State, names: readonly string[]): Readonly<Record<string, string>> {
  const found = names.flatMap((name) => {
    const row = state.get(keys.record('secret', name));
    return row === undefined ? [] : [[name, row.value.sealed] as const];
  });
  return Object.fromEntries(found);
}

/**
 * Whether the attempt may be retried as soon as its node's lease has expired. The node received the same flag with
 * the order and will have terminated the attempt by then, so later edits to the job must not affect the answer.
 */
export function isTriedAgain(state: State, execution: string): boolean {
  const found = rowsOf(state, execution);
  return found?.row.isTriedAgain === true;
}

export interface AttemptRows {
  readonly row: AttemptRow;
  readonly run: RunRow;
  readonly job: JobRow;
  readonly attempt: number;
}

/** Returns the rows of an active attempt, or undefined if it has finished or its job is deleted. */
export function rowsOf(state: State, execution: string): AttemptRows | undefined {
  const found = findAttempt(state, execution);
  if (found?.row.state !== 'assigned') return undefined;
  const { run, row } = found;
  const job = jobRow(state, partsOfRun(run.id)[0]);
  return job && { row, run, job, attempt: numberOfAttempt(row) };
}

type DeliveryState = 'new' | 'sent' | 'undelivered';

/**
 * Tracks the attempts that certainly never started because their order reached no subscriber, which the transport
 * reports when a node's process has just died. They are reassigned at once instead of being lost with the node.
 *
 * That is certain only for an order sent exactly once. So this leader must have made the assignment itself, and Raft
 * accepts the resulting `finish` command only in the same term; otherwise another leader might have resent the order.
 * An undelivered order is never sent again: its `finish` is already proposed, or the next periodic review proposes it.
 */
export class Orders {
  readonly #orders = new Map<string, DeliveryState>();

  /** Records an assignment made in this leader's own term. */
  assigned(execution: string): void {
    this.#orders.set(execution, 'new');
  }

  /** Returns the attempts whose orders may be sent, and marks them as sent. */
  send(executions: readonly string[]): readonly string[] {
    return executions.filter((execution) => {
      const order = this.#orders.get(execution);
      if (order === 'undelivered') return false;
      // Stop tracking an order that is sent twice, since either copy may have arrived.
      if (order === 'new') this.#orders.set(execution, 'sent');
      else this.#orders.delete(execution);
      return true;
    });
  }

  /** Records that an order reached no subscriber. Returns the attempts that certainly did not start. */
  undelivered(executions: readonly string[]): readonly string[] {
    return executions.filter((execution) => {
      if (this.#orders.get(execution) !== 'sent') return false;
      this.#orders.set(execution, 'undelivered');
      return true;
    });
  }

  isUndelivered(execution: string): boolean {
    return this.#orders.get(execution) === 'undelivered';
  }

  ended(execution: string): void {
    this.#orders.delete(execution);
  }

  /** Drops attempts that are no longer active. Those of a deleted job produce no finish event. */
  keep(open: { has(execution: string): boolean }): void {
    for (const execution of this.#orders.keys()) if (!open.has(execution)) this.#orders.delete(execution);
  }

  clear(): void {
    this.#orders.clear();
  }
}

/**
 * How long to wait before declaring an attempt lost if it would not be retried. A partitioned or restarted node is
 * usually back by then, with its attempts still running. Giving up sooner would discard their results and, with
 * `concurrency: forbid`, let the next run overlap them.
 */
const RETURN_WAIT_MS = 60_000;

/**
 * Returns the finish to record for an active attempt whose session was closed, or null while the node may still
 * report one. `node` is its current row, or undefined if it has been forgotten.
 *
 * If the node left the session gracefully, the attempt never started and can be reassigned. Suppose it did start:
 * - Only the incarnation that owned the session can have started it, because a node rejects work assigned to other
 *   sessions. That incarnation is the one that left.
 * - A node sends `leave` only when it has no running attempts and an empty outbox, and can start nothing more. So the
 *   execution had finished, and its result had been removed from the outbox, which takes an acknowledgement.
 * - A leader acknowledges a finish only after its entry is committed and applied. The node received that
 *   acknowledgement before it sent `leave`, so the resulting `close-session` follows the finish in every log in which
 *   it can be committed.
 * - So any server that sees the session closed by that entry has applied the finish, and the attempt is not active.
 * This does not cover the node's earlier sessions, whose active attempts are lost.
 */
export function abandonedFinish(
  state: State,
  {
    execution,
    session,
    node,
    present,
  }: {
    readonly execution: string;
    /** The session that the attempt was assigned to. */
    readonly session: number;
    readonly node: NodeRow | undefined;
    /** Names of the nodes with an open session. */
    readonly present: Pick<ReadonlySet<string>, 'has'>;
  },
  nowMs: number,
): Finish | null {
  if (node?.isOpen === true) return null;
  if (node?.hasLeft === true && node.session === session) return refusedFinish(execution, 'node-gone', nowMs);
  // A worker may continue the attempt for its whole lease, also if the server that hosted it has died, or a later
  // host has closed its session because it was silent.
  const leaseMs = rowsOf(state, execution)?.row.leaseMs;
  if (leaseMs !== undefined && node !== undefined && nowMs - (node.closedMs ?? 0) < leaseMs) return null;
  const returnWaitMs = Math.max(RETURN_WAIT_MS, node?.outlivedMs ?? 0);
  const isLate = node === undefined || node.hasLeft || nowMs - (node.closedMs ?? 0) >= returnWaitMs;
  // The node may return: it has not been replaced, and giving up would not start a retry any sooner.
  if (!isLate && !present.has(node.name) && !isTriedAgain(state, execution)) return null;
  return lostFinish({ execution, startedAtMs: null }, 'the node was silent for too long', nowMs);
}
