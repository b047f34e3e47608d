/** A restored cluster must show what the idle cluster showed when its backup was taken. */
import type { Finding } from './ledger.ts';

export interface Reading {
  readonly operation: string;
  readonly path: string;
  readonly status: number;
  readonly body: unknown;
}

/** The values that may differ, as `operation.field.field`, without list positions. See "After a restore" in docs/reference/nodes.md. */
const DIFFERENCES: readonly RegExp[] = [
  // The nodes and workers are those of the new cluster.
  /^members$/,
  /^(queue|queues\.items)\.(workers|slots|worker_list)$/,
  // Each server measures these itself.
  /^(queue|queues\.items)\.(in_per_minute|out_per_minute|history)$/,
  // The restore adds audit records.
  /^audit\.newest$/,
  // Two requests to one cluster differ too: these depend on the current time, and a search stops after a fixed time.
  /^run-find\.next$/,
  /^failures\.items\.interval_ms$/,
  /^run-search$/,
];

/** `restored` has the responses to the same requests. */
export function* checkRestoredView(original: readonly Reading[], restored: readonly Reading[]): Iterable<Finding> {
  const byPath = new Map(restored.map((reading) => [reading.path, reading]));
  for (const { operation, path, status, body } of original) {
    const other = byPath.get(path);
    const mayExpire = operation === 'attention' && mayHaveFullQueue(body);
    const comparable = (value: unknown): unknown =>
      mayExpire ? withoutFullQueues(value) : inStableOrder(operation, value);
    const texts =
      other?.status === status
        ? differences(operation, comparable(body), comparable(other.body))
        : [`status ${status} became ${other?.status}`];
    for (const text of texts) yield { rule: 'restore', text: `${text} (${path})`, circumstances: [] };
  }
}

/** `full-queue` is listed for only two minutes after a refusal. The totals also include problems beyond the page. */
function mayHaveFullQueue(body: unknown): boolean {
  const { items, total } = Object(body);
  return Array.isArray(items) && (items.length < total || items.some(({ kind }) => kind === 'full-queue'));
}

function withoutFullQueues(body: unknown): unknown {
  if (!isObject(body) || !Array.isArray(body['items'])) return body;
  const { total: _total, jobs: _jobs, acknowledged: _acknowledged, ...rest } = body;
  return { ...rest, items: body['items'].filter(({ kind }) => kind !== 'full-queue') };
}

/** Failures are sorted by `interval_ms`, so two jobs can swap places as time passes. */
function inStableOrder(operation: string, body: unknown): unknown {
  if (operation !== 'failures' || !isObject(body) || !Array.isArray(body['items'])) return body;
  return { ...body, items: body['items'].toSorted((left, right) => left.job.localeCompare(right.job)) };
}

function* differences(field: string, before: unknown, after: unknown): Iterable<string> {
  if (before === after || DIFFERENCES.some((pattern) => pattern.test(field))) return;
  if (!isObject(before) || !isObject(after)) yield `${field} was ${excerpt(before)}, and is ${excerpt(after)}`;
  else if (Array.isArray(before) && before.length !== after['length'])
    yield `${field} had ${before.length} entries, and has ${after['length']}`;
  else
    for (const key of Object.keys({ ...before, ...after }))
      yield* differences(Array.isArray(before) ? field : `${field}.${key}`, before[key], after[key]);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}

function excerpt(value: unknown): string {
  return JSON.stringify(value)?.slice(0, 150) ?? 'absent';
}
