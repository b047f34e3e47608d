/** Most orders to a worker differ only in their IDs and payloads. One is built in full, and lists the others. */

import type { AlikeOrder, ExecuteItem } from '../executors/protocol.ts';
import { overridesMentionSecrets } from '../jobs/secrets/payload-references.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { type ExecutionRows, rowsOf, startByMsOf } from './orders.ts';

/** Keeps an order with its list far below the size of a message, even if escapes double it. */
const LIST_CHARACTERS_MAX = 60_000;
const CHARACTERS_PER_ORDER = 300;

/** `build` returns the full order, or undefined if there is none to send. */
export function alikeOrders(
  state: State,
  executions: readonly string[],
  build: (execution: string) => ExecuteItem | undefined,
): readonly ExecuteItem[] {
  const items: ExecuteItem[] = [];
  let model: { readonly rows: ExecutionRows; readonly alike: AlikeOrder[]; characters: number } | undefined;
  for (const execution of executions) {
    const rows = rowsOf(state, execution);
    const payload = rows && plainPayload(rows);
    if (rows && payload !== undefined && model && isAlike(model.rows, rows)) {
      model.characters += CHARACTERS_PER_ORDER + payload.length;
      if (model.characters <= LIST_CHARACTERS_MAX) {
        model.alike.push([execution, rows.row.fence, startByMsOf(rows.row), payload]);
        continue;
      }
    }
    const item = build(execution);
    model = item && rows && payload !== undefined ? { rows, alike: [], characters: 0 } : undefined;
    if (item !== undefined) items.push(model === undefined ? item : Object.assign(item, { alike: model.alike }));
  }
  return items;
}

/** Returns the payload if it is all that the run adds to the order for its first attempt. */
function plainPayload({ run, job, attempt }: ExecutionRows): string | undefined {
  const { change, scheduledAtMs, options, parents, workflow, afterBatch, isStopped } = run;
  const hasContext = (scheduledAtMs ?? options ?? parents ?? workflow ?? afterBatch ?? isStopped) !== undefined;
  if (hasContext || attempt > 1 || job.readsSecrets === true || job.job.executor !== 'worker') return undefined;
  for (const field in change) if (field !== 'payload' && field !== 'acceptedFor' && field !== 'scope') return undefined;
  return change?.acceptedFor === 'worker' && !overridesMentionSecrets(change) ? change.payload : undefined;
}

function isAlike({ job, row }: ExecutionRows, other: ExecutionRows): boolean {
  const { session, isTriedAgain, leaseMs } = other.row;
  return job === other.job && row.session === session && row.isTriedAgain === isTriedAgain && row.leaseMs === leaseMs;
}
