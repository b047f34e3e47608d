/** The reasons why a job needs attention, most urgent first. `api/attention/rule.ts` decides when each applies. */
export const ATTENTION_KINDS = [
  'quarantined',
  'broken-source',
  'failing-attempts',
  'unattended-backlog',
  'failed-workflow',
  'failed-run',
  'missed',
  'missed-messages',
  'growing-backlog',
  'unretried-failures',
  'pending-approval',
] as const;

export type AttentionKind = (typeof ATTENTION_KINDS)[number];
