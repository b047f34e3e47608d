/**
 * Most orders to a worker differ only in their IDs, payloads, attributes and schedule keys. One is built in full, and
 * lists the others.
 */

import type { Writable } from '../base/defined-fields.ts';
import { type AlikeOrder, appendAttributes, textLengthOf } from '../executors/alike-order.ts';
import type { AttemptOrder } from '../executors/protocol.ts';
import { RUN_ATTRIBUTES } from '../jobs/runs/run-attributes.ts';
import { overridesMentionSecrets } from '../jobs/secrets/payload-references.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { type AttemptRows, rowsOf, startByMsOf } from './orders.ts';

/** Keeps an order with its list far below the size of a message, even if escapes double it. */
const LIST_CHARACTERS_MAX = 60_000;
const CHARACTERS_PER_ORDER = 250;

/** `build` returns the full order, or undefined if there is none to send. */
export function alikeOrders(
  state: State,
  executions: readonly string[],
  build: (execution: string) => AttemptOrder | undefined,
): readonly AttemptOrder[] {
  const orders: AttemptOrder[] = [];
  let model: { readonly rows: AttemptRows; readonly alike: AlikeOrder[]; characters: number } | undefined;
  for (const execution of executions) {
    const rows = rowsOf(state, execution);
    const payload = rows && plainPayload(rows);
    if (rows && payload !== undefined && model && isAlike(model.rows, rows)) {
      const { row, run } = rows;
      const order: Writable<AlikeOrder> = [
        execution,
        row.fence,
        startByMsOf(row),
        payload,
        run.schedule ?? '',
        run.createdMs,
      ];
      if (run.options !== undefined) appendAttributes(order, run.options);
      model.characters += CHARACTERS_PER_ORDER + textLengthOf(order);
      if (model.characters <= LIST_CHARACTERS_MAX) {
        model.alike.push(order);
        continue;
      }
    }
    const full = build(execution);
    model = full && rows && payload !== undefined ? { rows, alike: [], characters: 0 } : undefined;
    if (full !== undefined) orders.push(model === undefined ? full : Object.assign(full, { alike: model.alike }));
  }
  return orders;
}

/** Returns the payload if an `AlikeOrder` can hold all that the run adds to the order for its first attempt. */
function plainPayload({ run, job, attempt }: AttemptRows): string | undefined {
  const { change: overrides, scheduledAtMs, options, parents, workflow, afterBatch, isStopped } = run;
  if (scheduledAtMs !== null && run.schedule === undefined) return undefined;
  const hasContext = (parents ?? workflow ?? afterBatch ?? isStopped ?? run.checkpoints) !== undefined;
  if (hasContext || attempt > 1 || job.readsSecrets === true || job.job.executor !== 'worker') return undefined;
  for (const option in options) if (!(option in RUN_ATTRIBUTES)) return undefined;
  for (const field in overrides)
    if (field !== 'payload' && field !== 'acceptedFor' && field !== 'scope') return undefined;
  return overrides?.acceptedFor === 'worker' && !overridesMentionSecrets(overrides) ? overrides.payload : undefined;
}

function isAlike({ job, run, row }: AttemptRows, other: AttemptRows): boolean {
  if (run.scheduledAtMs !== other.run.scheduledAtMs) return false;
  const { session, isTriedAgain, leaseMs } = other.row;
  return job === other.job && row.session === session && row.isTriedAgain === isTriedAgain && row.leaseMs === leaseMs;
}
