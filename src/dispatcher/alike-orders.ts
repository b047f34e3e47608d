/**
 * Most orders to a worker differ only in their IDs, payloads, types and schedule keys. One is built in full, and lists
 * the others.
 */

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
      const { schedule, createdMs, options } = rows.run;
      const type = options?.type;
      model.characters += CHARACTERS_PER_ORDER + payload.length + (schedule?.length ?? 0) + (type?.length ?? 0);
      if (model.characters <= LIST_CHARACTERS_MAX) {
        const order = [execution, rows.row.fence, startByMsOf(rows.row), payload, schedule ?? '', createdMs] as const;
        model.alike.push(type === undefined ? order : [...order, type]);
        continue;
      }
    }
    const item = build(execution);
    model = item && rows && payload !== undefined ? { rows, alike: [], characters: 0 } : undefined;
    if (item !== undefined) items.push(model === undefined ? item : Object.assign(item, { alike: model.alike }));
  }
  return items;
}

/** Returns the payload if it is all that the run adds to the order for its first attempt, apart from its schedule and type. */
function plainPayload({ run, job, attempt }: ExecutionRows): string | undefined {
  const { change, scheduledAtMs, options, parents, workflow, afterBatch, isStopped } = run;
  if (scheduledAtMs !== null && run.schedule === undefined) return undefined;
  const hasContext = (parents ?? workflow ?? afterBatch ?? isStopped ?? run.checkpoints) !== undefined;
  if (hasContext || attempt > 1 || job.readsSecrets === true || job.job.executor !== 'worker') return undefined;
  for (const option in options) if (option !== 'type') return undefined;
  for (const field in change) if (field !== 'payload' && field !== 'acceptedFor' && field !== 'scope') return undefined;
  return change?.acceptedFor === 'worker' && !overridesMentionSecrets(change) ? change.payload : undefined;
}

function isAlike({ job, run, row }: ExecutionRows, other: ExecutionRows): boolean {
  if (run.scheduledAtMs !== other.run.scheduledAtMs) return false;
  const { session, isTriedAgain, leaseMs } = other.row;
  return job === other.job && row.session === session && row.isTriedAgain === isTriedAgain && row.leaseMs === leaseMs;
}
