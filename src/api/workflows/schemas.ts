import {
  anything,
  as,
  bool,
  integer,
  listOf,
  mapOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import {
  STEP_HISTORY_MAX,
  STEP_MARKS,
  STEP_REJECTIONS_MAX,
  STEP_STATES,
  WORKFLOW_STATES,
} from '../../jobs/workflows/workflow.ts';
import { REPAIR, RUN_STATES } from '../runs/schemas.ts';

const STATES_OF_STEP = [...new Set([...RUN_STATES, ...STEP_STATES.filter((state) => state !== 'active')])];

const STEP_RUN = object(
  {
    run: text('the ID of the run, which may no longer be retained'),
    state: word(RUN_STATES, 'its state'),
    created_at: time('when it was created'),
    finished_at: orNull(time('when it finished')),
    duration_ms: orNull(integer('milliseconds from the start of its first attempt to its end')),
  },
  'WorkflowStepRun',
);

const STEP_MARK = object(
  {
    as: word(STEP_MARKS, 'the decision'),
    by: orNull(text('who made it, if known')),
    reason: text('the reason given, which may be empty'),
    at: time('when it was made'),
  },
  'WorkflowStepMark',
);

export const WORKFLOW_STEP = object(
  {
    job: text('the name of the job'),
    state: word(STATES_OF_STEP, 'the state of its run; or `waiting` for parents; or its outcome without a run'),
    reason: orNull(text('why it was skipped or missed; also `overlap` if its run was replaced in a backfill')),
    why: orNull(text('a human-readable reason why it failed or did not run')),
    run: orNull(
      text(
        'its newest run with that state; after a retry, the earlier run until the next one is created; after a mark, the overruled run',
      ),
    ),
    after: listOf(text(), 'the jobs that it depends on'),
    since: time('when it started waiting, or when its run was created'),
    finished_at: orNull(time('when it got its outcome')),
    duration_ms: orNull(integer('milliseconds from the start of its first attempt to the end of its run')),
    waiting_for: orNull(listOf(text(), 'the parents that a waiting step still needs')),
    expires_at: orNull(time('when it stops waiting')),
    continued_in: orNull(text('the workflow run in which the job ran instead')),
    completed_in: optional(text('if it was blocked: the workflow run in which a manual run has completed the join')),
    owed: optional(bool('true for a join that should have run, but is skipped or cannot get its parents')),
    awaits_approval: optional(bool('true while it is `waiting` for an approval')),
    mark: optional(as(STEP_MARK, "a person's decision, until the step is retried")),
    rejections: optional(
      listOf(STEP_MARK, `its last ${STEP_REJECTIONS_MAX} rejections besides \`mark\`, oldest first`),
    ),
    superseded_by: optional(text('while it awaits an approval: a later workflow run that has already started the job')),
    repair: optional(as(REPAIR, 'if its trigger was missed without a run: what has become of its work')),
    history: optional(
      listOf(STEP_RUN, `its last ${STEP_HISTORY_MAX} runs, oldest first; retries and \`after_any\` add runs`),
    ),
  },
  'WorkflowStep',
);
export type WorkflowStep = ValueOf<typeof WORKFLOW_STEP>;

const COUNTS = object({
  waiting: integer('steps that are waiting for parents or an approval'),
  active: integer('steps with an unfinished run'),
  succeeded: integer('steps that succeeded'),
  failed: integer('steps that failed, were missed, or did not run because a parent failed'),
  cancelled: integer('steps that were cancelled'),
  skipped: integer('steps that a pause or an overlap skipped'),
  unneeded: integer('other steps without a run, which leave no work undone'),
});

const WORKFLOW_FIELDS = {
  id: text('the ID of the workflow run'),
  job: text("the name of its root job; `***` if that is outside the token's scope"),
  state: word(WORKFLOW_STATES, 'its state, which includes the workflow runs in `continued_in`'),
  logical_time: time('the scheduled time of the root, or else the time for which it was requested'),
  logical_date: text('the date of that time in the time zone of the root job, such as `2026-12-01`'),
  inputs: mapOf(anything(), 'the inputs of the root'),
  inputs_omitted: optional(integer('the number of inputs that were too large to pass on')),
  backfill: bool('whether the root is a backfill'),
  created_at: time('when the workflow run started'),
  finished_at: orNull(time('when its last step finished')),
  duration_ms: orNull(integer('milliseconds from its start to its end, without the waits before retries')),
  counts: as(COUNTS, 'its steps by outcome'),
  retries: integer('how often it was retried'),
  continued_in: listOf(text(), 'the workflow runs in which some of its jobs ran instead'),
  by: optional(text('who started the root manually, if known')),
  cancelled_by: optional(text('who cancelled it')),
};

const STEPS = listOf(WORKFLOW_STEP, 'one for each job that it has reached, parents first; at most 1000');
const NEXT_STEPS = orNull(text('the `cursor` of `workflow` for more steps; null if there are none'));

export const WORKFLOW_RUN = object(
  { ...WORKFLOW_FIELDS, steps: optional(STEPS), next_steps: optional(NEXT_STEPS) },
  'WorkflowRun',
);
export type WorkflowRun = ValueOf<typeof WORKFLOW_RUN>;

export const WHOLE_WORKFLOW_RUN = object(
  {
    ...WORKFLOW_FIELDS,
    steps: STEPS,
    next_steps: NEXT_STEPS,
    changed_steps: optional(integer('how many steps the request has cancelled, retried or marked')),
  },
  'WholeWorkflowRun',
);
export type WholeWorkflowRun = ValueOf<typeof WHOLE_WORKFLOW_RUN>;

export const RETRIED_WORKFLOW = object(
  {
    id: WORKFLOW_FIELDS.id,
    logical_date: WORKFLOW_FIELDS.logical_date,
    changed_steps: integer('how many steps are retried; 0 in a preview'),
    refused: orNull(text('why it was not retried')),
    superseded_by: orNull(text('the later backfill of the same logical time and inputs, if that is the reason')),
  },
  'RetriedWorkflowRun',
);
export type RetriedWorkflow = ValueOf<typeof RETRIED_WORKFLOW>;
