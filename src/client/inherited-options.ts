import { LATER_ATTRIBUTES } from '../jobs/runs/run-attributes.ts';

/** The enqueue options, besides `type`, that a follow-up or a schedule can have. */
export const INHERITED_OPTIONS = [
  'priority',
  'concurrency_key',
  'attempt_timeout',
  'retries',
  'retry',
  'start_within',
  'expires_in',
  'headers',
  ...LATER_ATTRIBUTES,
] as const;
