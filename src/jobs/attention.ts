/** The reasons why a job needs attention, most urgent first. `api/problems/rule.ts` decides when each applies. */
export const ATTENTION_KINDS = [
  'quarantined',
  'broken-source',
  'failing-attempts',
  'unattended-backlog',
  'slow-run',
  'failed-workflow',
  'failed-run',
  'missed-deadline',
  'missed',
  'missed-messages',
  'incomplete-backfill',
  'growing-backlog',
  'unretried-failures',
  'pending-approval',
] as const;

export type AttentionKind = (typeof ATTENTION_KINDS)[number];

export const ATTENTION_TITLES: Readonly<Record<AttentionKind, string>> = {
  quarantined: 'quarantines',
  'broken-source': 'broken NATS sources',
  'failing-attempts': 'failing attempts',
  'unattended-backlog': 'runs without a worker or node',
  'slow-run': 'hung or slow runs',
  'failed-workflow': 'failed workflow runs',
  'failed-run': 'failed runs',
  'missed-deadline': 'missed deadlines',
  missed: 'missed scheduled times',
  'missed-messages': 'stream messages without a run',
  'incomplete-backfill': 'skipped steps in backfills',
  'growing-backlog': 'growing backlogs',
  'unretried-failures': 'unretried failures',
  'pending-approval': 'pending approvals',
};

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
