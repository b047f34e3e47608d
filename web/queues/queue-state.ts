/**
 * The one rule for queues: a queue needs attention while the server reports a problem for it that nobody has
 * acknowledged. Headlines, warning marks, highlighted figures and the default order all follow from it. The figures of a
 * queue never raise a warning by themselves.
 */
import type { AttentionItem } from '../../src/api/problems/schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import { type AttentionKind, byImpact } from '../../src/jobs/attention.ts';
import type { Status } from '../format/status.ts';
import { count } from '../format/text.ts';
import { appearanceOf, groupByJob } from '../monitoring/problems.ts';

export interface QueueState {
  readonly needsAttention: boolean;
  readonly kind: Status;
  readonly text: string;
  /** The highlights of the figures that show a problem. */
  readonly alerts: { readonly failed?: 'bad'; readonly oldest?: 'late' };
}

/** `problems` may include those of other jobs. */
export function stateOf(queue: Queue, problems: readonly AttentionItem[]): QueueState {
  const own = problems.filter(({ job }) => job === queue.name).sort(byImpact);
  const open = own.filter(isOpen).map(({ kind }) => kind);
  const [first] = own;
  if (first === undefined) return { needsAttention: false, ...activityOf(queue), alerts: {} };
  const isDeserted = first.kind === 'unattended-backlog' && lacksWorkers(queue);
  // During an upgrade, a newer server may report an unknown kind.
  const problem = isDeserted ? 'no workers' : (PROBLEM_TEXTS[first.kind] ?? 'has a problem');
  const text = queue.paused === null || first.kind === 'paused-backlog' ? problem : `paused, ${problem}`;
  if (!isOpen(first)) return { needsAttention: false, kind: 'skip', text: `${text} (acknowledged)`, alerts: {} };
  const alerts = {
    ...(open.includes('unretried-failures') && { failed: 'bad' as const }),
    ...(open.some((kind) => kind.endsWith('-backlog')) && { oldest: 'late' as const }),
  };
  return { needsAttention: true, kind: appearanceOf(first).status, text, alerts };
}

/** The names of all queues that need attention, most urgent first. Scheduled jobs are not queues here. */
export function needingAttention(problems: readonly AttentionItem[]): readonly string[] {
  const ofQueues = problems.filter((problem) => isOpen(problem) && problem.is_queue && !problem.is_scheduled);
  return groupByJob(ofQueues).map(([{ job }]) => job);
}

export function queuesHeadline(problems: readonly AttentionItem[]): string {
  const names = needingAttention(problems);
  if (names.length === 0) return 'No queue needs attention.';
  return `${names.length === 1 ? `${names[0]} needs` : `${count(names.length, 'queue')} need`} attention.`;
}

/** Moves the queues that need attention to the front, and keeps the order of the others. */
export function attentionFirst<Named extends Pick<Queue, 'name'>>(
  queues: readonly Named[],
  problems: readonly AttentionItem[],
): readonly Named[] {
  const ranks = new Map(needingAttention(problems).map((name, rank) => [name, rank]));
  const rankOf = ({ name }: Named): number => ranks.get(name) ?? ranks.size;
  return queues.toSorted((left, right) => rankOf(left) - rankOf(right));
}

export const QUEUES_SHOWN = 5;
const BACKLOGS_SHOWN = 3;

/** For the overview. Problems, the largest backlogs and paused queues each have rows, so that none crowds out the others. */
export function notableQueues<Shown extends Pick<Queue, 'name' | 'waiting' | 'paused'>>(
  queues: readonly Shown[],
  problems: readonly AttentionItem[],
): readonly Shown[] {
  const byName = new Map(queues.map((queue) => [queue.name, queue]));
  const backlogs = queues.filter(({ waiting }) => waiting > 0).sort((left, right) => right.waiting - left.waiting);
  const notable = new Set([
    ...needingAttention(problems)
      .flatMap((name) => byName.get(name) ?? [])
      .slice(0, QUEUES_SHOWN),
    ...backlogs.slice(0, BACKLOGS_SHOWN),
    ...queues.filter(({ paused }) => paused !== null).slice(0, QUEUES_SHOWN),
  ]);
  const shown = [...new Set([...notable, ...queues])].slice(0, Math.max(QUEUES_SHOWN, notable.size));
  return attentionFirst(shown, problems);
}

function isOpen({ taken }: AttentionItem): boolean {
  return taken === undefined;
}

function lacksWorkers({ executor, workers }: Queue): boolean {
  return executor === 'worker' && workers === 0;
}

function activityOf(queue: Queue): Pick<QueueState, 'kind' | 'text'> {
  if (queue.disabled) return { kind: 'skip', text: 'disabled' };
  if (queue.paused !== null) return { kind: 'skip', text: 'paused' };
  if (lacksWorkers(queue)) return { kind: 'next', text: 'no workers' };
  if (queue.paused_types !== undefined) return { kind: 'skip', text: 'partly paused' };
  if (queue.blocked_by === 'limit') return { kind: 'next', text: 'waiting for a limit' };
  const isActive = queue.waiting + queue.running + queue.retrying + (queue.out_per_minute ?? 0) > 0;
  return isActive ? { kind: 'run', text: 'active' } : { kind: 'ok', text: 'idle' };
}

const PROBLEM_TEXTS: Readonly<Record<AttentionKind, string>> = {
  quarantined: 'quarantined',
  'broken-source': 'not receiving',
  'failing-attempts': 'failing',
  'unattended-backlog': 'unattended',
  'full-queue': 'full',
  'snoozed-runs': 'snoozing',
  'slow-run': 'slow run',
  'missed-deadline': 'missed deadline',
  'failed-workflow': 'workflow failed',
  'failed-run': 'has failures',
  missed: 'missed runs',
  'incomplete-backfill': 'incomplete backfill',
  'missed-messages': 'missed messages',
  'growing-backlog': 'behind',
  'paused-backlog': 'paused with a backlog',
  'unretried-failures': 'has failures',
  'pending-approval': 'awaiting approval',
};
