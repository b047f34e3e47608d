/** The reasons why a job needs attention, most urgent first. `api/problems/rule.ts` decides when each applies. */
import { type AttentionKind, JOB_PROBLEM_KINDS } from './problems/job-kinds.ts';

export type { AttentionKind };

export const ATTENTION_KINDS = Object.keys(JOB_PROBLEM_KINDS) as readonly AttentionKind[];

export const ATTENTION_TITLES = Object.fromEntries(
  ATTENTION_KINDS.map((kind) => [kind, JOB_PROBLEM_KINDS[kind].title]),
) as Readonly<Record<AttentionKind, string>>;

interface Ranked {
  readonly kind: AttentionKind;
  readonly count: number;
  readonly taken?: unknown;
}

/** The kinds before this one stop a job's work, however small their count. */
const FIRST_RANKED_BY_COUNT = ATTENTION_KINDS.indexOf('failed-workflow');

/** The order for people: outages, then the largest problems, then approvals, and acknowledged problems last. */
export function byImpact(left: Ranked, right: Ranked): number {
  const rankOf = ({ kind }: Ranked): number =>
    kind === 'pending-approval'
      ? ATTENTION_KINDS.length
      : Math.min(ATTENTION_KINDS.indexOf(kind), FIRST_RANKED_BY_COUNT);
  return (
    Number(left.taken !== undefined) - Number(right.taken !== undefined) ||
    rankOf(left) - rankOf(right) ||
    right.count - left.count
  );
}
