import type { Command } from 'commander';
import type { Queue } from '../../../api/queues/schemas.ts';
import { estimateDrain } from '../../../jobs/runs/drain-estimate.ts';
import { duration, table } from '../common/output.ts';
import { answerOf, type ClientFlags, definedFields, requestAction } from '../common/session.ts';

export function addQueueList(queue: Command): void {
  requestAction(
    queue
      .command('list')
      .description('list queues with their depth, throughput and workers')
      .option('--search <text>', 'only queues whose name or display name contains the text'),
    ({ search }: ClientFlags & { readonly search?: string }) => ({
      operation: 'queues',
      query: definedFields({ q: search }),
    }),
    (reply, { note }) => {
      const { items, total } = answerOf(reply);
      if (total > items.length) note(`showing ${items.length} of ${total} queues: narrow the list with --search`);
      const nowMs = Date.now();
      const rows = items.map((item) => rowOf(item, nowMs));
      return table(HEADER, rows, 'there are no queues: carillon queue create NAME creates one');
    },
  );
}

const HEADER: readonly string[] = [
  ...['NAME', 'WAITING', 'DELAYED', 'RUNNING', 'RETRYING', 'FAILED'],
  ...['OLDEST', 'IN/MIN', 'OUT/MIN', 'DRAIN', 'WORKERS', 'BLOCKED BY'],
];

function rowOf(queue: Queue, nowMs: number): readonly string[] {
  return [
    queue.name,
    ...[queue.waiting, queue.delayed, queue.running, queue.retrying, queue.failed].map(String),
    ageText(queue, nowMs),
    rateText(queue.in_per_minute),
    rateText(queue.out_per_minute),
    drainText(queue, nowMs),
    queue.executor === 'worker' ? String(queue.workers) : '-',
    blockerText(queue),
  ];
}

function blockerText({ paused, paused_types: types = [], blocked_by: blocker }: Queue): string {
  if (paused === null && types.length === 0) return blocker ?? '-';
  const ofTypes = `${types.length === 1 ? `type ${types[0]?.type}` : `${types.length} types`} paused`;
  const pause = paused === null ? ofTypes : paused.reason === '' ? 'paused' : `paused: ${paused.reason}`;
  return blocker === undefined || blocker === 'paused' ? pause : `${blocker}, ${pause}`;
}

export function ageText({ waiting_since: since }: Queue, nowMs: number): string {
  return since === null ? '-' : duration(Math.max(0, nowMs - Date.parse(since)));
}

export function rateText(perMinute: number | null): string {
  return perMinute === null ? '-' : String(perMinute < 10 ? perMinute : Math.round(perMinute));
}

export function drainText(queue: Queue, nowMs: number): string {
  const { waiting_since: since } = queue;
  const estimate = estimateDrain(queue, since === null ? 0 : nowMs - Date.parse(since));
  return typeof estimate === 'number' ? duration(estimate) : (estimate ?? '-');
}
