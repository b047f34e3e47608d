/** The enqueue options that a schedule or a follow-up gives to its runs. */
import { as, integer, mapOf, optional, text } from '../../base/json/shape.ts';
import { ENQUEUE_OPTIONS } from '../../jobs/runs/enqueue-options.ts';
import { retryParts } from '../../jobs/runs/retry.ts';
import { mapAttributes } from '../../jobs/runs/run-attributes.ts';

export const RUN_TERMS = {
  priority: optional(integer('the priority of its runs; default: that of the queue')),
  concurrency_key: optional(text(ENQUEUE_OPTIONS.concurrencyKey.meaning)),
  headers: optional(mapOf(text(), ENQUEUE_OPTIONS.headers.meaning)),
  attempt_timeout: optional(text(ENQUEUE_OPTIONS.timeoutMs.meaning)),
  retries: optional(integer(ENQUEUE_OPTIONS.retries.meaning)),
  ...mapAttributes(({ meaning }) => optional(text(meaning))),
  retry: optional(as(retryParts.shape, ENQUEUE_OPTIONS.retry.meaning)),
  start_within: optional(text(ENQUEUE_OPTIONS.startWithinMs.meaning)),
};
