/** Describes queues in words and figures. */
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { AttentionKind } from '../../src/jobs/attention.ts';
import { type Status, waitReasonOf } from '../format/status.ts';
import { count, LONG_WAIT_MS } from '../format/text.ts';
import { duration } from '../format/time.ts';

export function queuePath(name: string): string {
  return `/queues/${encodeURIComponent(name)}`;
}

/** Whether an operator has stopped the queue, so that a backlog is expected. */
function isSuspended({ blocked_by: blocker }: Pick<Queue, 'blocked_by'>): boolean {
  return blocker === 'paused' || blocker === 'disabled';
}

/** How long the oldest run has waited, in whole seconds, or null if none is waiting. */
function oldestMs({ waiting_since: since }: Pick<Queue, 'waiting_since'>, nowMs: number): number | null {
  return since === null ? null : Math.max(0, Math.floor((nowMs - Date.parse(since)) / 1_000) * 1_000);
}

function hasWaitedLong(queue: Queue, nowMs: number): boolean {
  return (oldestMs(queue, nowMs) ?? 0) >= LONG_WAIT_MS;
}

export function isBehind(queue: Queue, nowMs: number): boolean {
  return hasWaitedLong(queue, nowMs) && !isSuspended(queue);
}

function lacksWorkers({ executor, workers }: Pick<Queue, 'executor' | 'workers'>): boolean {
  return executor === 'worker' && workers === 0;
}

interface QueueState {
  readonly kind: Status;
  readonly text: string;
}

const PROBLEMS: Readonly<Record<AttentionKind, QueueState>> = {
  quarantined: { kind: 'bad', text: 'quarantined' },
  'broken-source': { kind: 'bad', text: 'not receiving' },
  'failing-attempts': { kind: 'bad', text: 'failing' },
  'unattended-backlog': { kind: 'bad', text: 'unattended' },
  'full-queue': { kind: 'bad', text: 'full' },
  'snoozed-runs': { kind: 'late', text: 'snoozing' },
  'slow-run': { kind: 'late', text: 'slow run' },
  'missed-deadline': { kind: 'late', text: 'missed deadline' },
  'failed-workflow': { kind: 'bad', text: 'workflow failed' },
  'failed-run': { kind: 'bad', text: 'has failures' },
  missed: { kind: 'late', text: 'missed runs' },
  'incomplete-backfill': { kind: 'late', text: 'incomplete backfill' },
  'missed-messages': { kind: 'late', text: 'missed messages' },
  'growing-backlog': { kind: 'late', text: 'behind' },
  'paused-backlog': { kind: 'skip', text: 'paused' },
  'unretried-failures': { kind: 'bad', text: 'has failures' },
  'pending-approval': { kind: 'wait', text: 'awaiting approval' },
};

/** `problem` is the most urgent one that the server reports. */
export function stateOf(queue: Queue, nowMs: number, problem?: AttentionKind): QueueState {
  if (queue.disabled) return { kind: 'skip', text: 'disabled' };
  if (queue.paused !== null) return { kind: 'skip', text: 'paused' };
  if (lacksWorkers(queue) && queue.waiting > 0) return { kind: 'bad', text: 'no workers' };
  if (problem !== undefined && problem !== 'unretried-failures') return PROBLEMS[problem];
  if (isBehind(queue, nowMs)) return { kind: 'late', text: 'behind' };
  if (queue.failed > 0) return PROBLEMS['unretried-failures'];
  if (lacksWorkers(queue)) return { kind: 'next', text: 'no workers' };
  const isActive = queue.waiting + queue.running + queue.retrying + (queue.out_per_minute ?? 0) > 0;
  return isActive ? { kind: 'run', text: 'active' } : { kind: 'ok', text: 'idle' };
}

/** What the oldest run is waiting for, without the runs that hold a limit: in a busy queue they change constantly. */
export function queueReasonOf(queue: Pick<Queue, 'why'>, zone: string): string {
  return waitReasonOf(queue, zone).replace(/, held by run .*$/, '');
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

export function drainText({ waiting, drain_ms: ms, in_per_minute: incoming, out_per_minute: outgoing }: Queue): string {
  if (waiting === 0 || incoming === null || outgoing === null) return NO_FIGURE;
  if (ms !== null) return duration(Math.ceil(ms / 1_000) * 1_000);
  return incoming > outgoing ? 'growing' : 'not draining';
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

export function queuesHeadline(
  queues: readonly Queue[],
  nowMs: number,
  problems?: ReadonlyMap<string, unknown>,
): string {
  const troubled = queues.filter(({ name }) => problems?.has(name)).map(({ name }) => name);
  if (troubled.length > 0)
    return `${troubled.length === 1 ? `${troubled[0]} needs` : `${troubled.length} queues need`} attention.`;
  const behind = queues.filter((queue) => isBehind(queue, nowMs));
  const [first] = behind;
  if (first !== undefined) return `${behind.length === 1 ? `${first.name} is` : `${behind.length} queues are`} behind.`;
  const waiting = queues.reduce((sum, queue) => sum + queue.waiting, 0);
  return waiting === 0 ? 'No runs are waiting.' : `${count(waiting, 'run is', 'runs are')} waiting.`;
}
