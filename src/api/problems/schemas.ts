import {
  as,
  bool,
  integer,
  listOf,
  object,
  optional,
  orNull,
  type Shape,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { ATTENTION_KINDS, type AttentionKind } from '../../jobs/attention.ts';
import { TAKEN } from '../common-schemas.ts';
import { UNDELIVERED_SUMMARY } from '../notifications/schemas.ts';

/** The client's declarations list only these kinds, since a program with an exhaustive switch would no longer compile. */
type DeclaredKind =
  | 'quarantined'
  | 'broken-source'
  | 'failing-attempts'
  | 'unattended-backlog'
  | 'failed-workflow'
  | 'failed-run'
  | 'missed'
  | 'missed-messages'
  | 'incomplete-backfill'
  | 'growing-backlog'
  | 'unretried-failures'
  | 'pending-approval';

export const ATTENTION_ITEM = object(
  {
    kind: word(
      ATTENTION_KINDS,
      'the kind of problem; a job has at most one item of each kind. Later releases may add kinds',
    ) as Shape<DeclaredKind>,
    job: text('the name of the job; for a workflow, of its root'),
    displayname: text('its display name'),
    zone: text('its time zone'),
    is_queue: bool('whether the job is a queue'),
    is_scheduled: optional(bool('it is a scheduled job, and a queue only because of its `on_pause: hold`')),
    is_workflow: bool('whether the job is the root of a workflow'),
    count: integer(
      'by kind: failed attempts, waiting runs, failed steps, missed times in a row, stream messages, backfilled times, pending approvals, or kept failures; otherwise 1',
    ),
    since: time('when the problem began'),
    summary: text('the problem in one line, without the job name and the cause'),
    cause: text('the commonest error, or what the runs are waiting for; may be empty'),
    run: orNull(text('the run to look at')),
    group: optional(text('the error group of `cause`, among the retrying runs or kept failures')),
    workflow: optional(text('the ID of the workflow run that has failed or needs an approval')),
    step: optional(text('the job of its first failed step, to which `run` belongs')),
    shared_cause: optional(text('the `key` of the entry in `causes` that counts this problem')),
    taken: optional(as(TAKEN, 'who has acknowledged the problem, if anyone')),
  },
  'AttentionItem',
);
export type AttentionItem = Omit<ValueOf<typeof ATTENTION_ITEM>, 'kind'> & { readonly kind: AttentionKind };

const ATTENTION_CAUSE = object(
  {
    key: text('identifies the cause'),
    kind: text('the kind of its most urgent problem'),
    cause: text('the `cause` of that problem'),
    since: time('when its oldest problem began'),
    jobs: integer('the number of affected jobs, including those beyond `limit`'),
    names: listOf(text(), 'at most 50 of those jobs'),
  },
  'AttentionCause',
);
export type AttentionCause = ValueOf<typeof ATTENTION_CAUSE>;

export const ATTENTION = object(
  {
    items: listOf(ATTENTION_ITEM, 'most urgent kind first, then oldest first; acknowledged problems come last'),
    total: integer('the number of problems, including those beyond `limit`'),
    jobs: integer('the number of jobs with a problem that is not acknowledged'),
    acknowledged: integer('the number of jobs whose problems are all acknowledged'),
    causes: optional(
      listOf(ATTENTION_CAUSE, 'the causes that unacknowledged problems of several jobs share; the 50 largest'),
    ),
    undelivered: optional(
      as(UNDELIVERED_SUMMARY, 'notifications that have failed and are not dismissed; absent with `job` or `metadata`'),
    ),
  },
  'Attention',
);
export type Attention = Omit<ValueOf<typeof ATTENTION>, 'items'> & { readonly items: readonly AttentionItem[] };
