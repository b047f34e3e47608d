/** Describes queues in words and figures. */
import type { Queue } from '../../src/api/queues/schemas.ts';
import { estimateDrain } from '../../src/jobs/runs/drain-estimate.ts';
import { duration } from '../format/time.ts';

export function queuePath(name: string): string {
  return `/queues/${encodeURIComponent(name)}`;
}

/** How long the oldest run has waited, in whole seconds, or null if none is waiting. */
function oldestMs({ waiting_since: since }: Pick<Queue, 'waiting_since'>, nowMs: number): number | null {
  return since === null ? null : Math.max(0, Math.floor((nowMs - Date.parse(since)) / 1_000) * 1_000);
}

/** Shown for a figure that does not apply or is not known yet. */
export const NO_FIGURE = '–';

/** `1,200`, or `0.4` for a small rate. */
export function figure(value: number | null): string {
  return value === null ? NO_FIGURE : value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 });
}

export function ageText(queue: Queue, nowMs: number): string {
  const ms = oldestMs(queue, nowMs);
  return ms === null ? NO_FIGURE : ms === 0 ? '< 1 s' : duration(ms);
}

export function drainText(queue: Queue, nowMs: number): string {
  const estimate = estimateDrain(queue, oldestMs(queue, nowMs) ?? 0);
  if (estimate === null) return NO_FIGURE;
  if (estimate !== 'never') return duration(Math.ceil(estimate / 1_000) * 1_000);
  return (queue.in_per_minute ?? 0) > (queue.out_per_minute ?? 0) ? 'growing' : 'not draining';
}

/** For example, `6,000 waiting and 20 delayed runs`. Undefined if there are none. */
export function backlogText(queues: readonly Pick<Queue, 'waiting' | 'retrying' | 'delayed'>[]): string | undefined {
  const counts = (['waiting', 'retrying', 'delayed'] as const)
    .map((state) => [state, queues.reduce((sum, queue) => sum + queue[state], 0)] as const)
    .filter(([, runs]) => runs > 0);
  if (counts.length === 0) return undefined;
  const parts = new Intl.ListFormat('en-GB').format(counts.map(([state, runs]) => `${figure(runs)} ${state}`));
  return `${parts} ${counts.length === 1 && counts[0]?.[1] === 1 ? 'run' : 'runs'}`;
}
