/** Handlers that list, show, cancel and retry workflow runs, and mark their steps. */

import { pauseOn } from '../../base/clock.ts';
import { definedFields } from '../../base/defined-fields.ts';
import { CodedError } from '../../base/errors.ts';
import { isJobName, parseRunId, parseWorkflowId } from '../../jobs/ids.ts';
import { surpriseWarnings } from '../../jobs/runs/repair-surprises.ts';
import type { Warning } from '../../jobs/warning.ts';
import { objectionsTo } from '../../jobs/workflows/describe-workflow.ts';
import { isWorkflowFinished } from '../../jobs/workflows/workflow.ts';
import type { Intent } from '../../scheduler/state/model/intent.ts';
import { expiredWrite, wasAccepted } from '../expired-write.ts';
import { startReview } from '../failures/start-review.ts';
import type { JsonOut } from '../json.ts';
import { readAfterWrite } from '../partial-write.ts';
import { quotedName, unknownJob } from '../problem.ts';
import { invalidField, readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  jobWallClock,
  warningHeader,
  whileWaiting,
  withWarnings,
} from '../request.ts';
import { repeatWarnings } from '../runs/repair-warnings.ts';
import { unknownRun } from '../runs/unknown-run.ts';
import { expectResult, submit } from '../submit.ts';
import { WORKFLOW_OPERATIONS, writeWorkflowCursor } from './definitions.ts';
import type { ReadWorkflow, StepsWanted } from './reads.ts';
import { retryWorkflows } from './retry-many.ts';
import { STEPS_MAX } from './step-order.ts';
import { writeStep, writeWholeWorkflow, writeWorkflow } from './workflow-json.ts';

export const WORKFLOW_HANDLERS = {
  workflows: listWorkflows,
  workflow: getWorkflow,
  'workflow-cancel': cancelWorkflow,
  'workflow-retry': retryWorkflow,
  'workflow-retry-many': retryWorkflows,
  'workflow-mark': markStep,
};

const PAGE_DEFAULT = 100;
/** Few enough for a NATS message: a write cannot be repeated with a smaller page. */
const CHANGE_STEPS_MAX = 200;
const POLL_MS = 250;
const WITHOUT_STEPS: StepsWanted = { stepsMax: 0 };

async function listWorkflows(context: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const { since, until, steps, order, ...fields } = readFields(WORKFLOW_OPERATIONS.workflows.query, query);
  const { job = null, state: states = null, date = null, limit = PAGE_DEFAULT, cursor = null } = fields;
  const clock = await jobWallClock(context, job);
  const [sinceMs, untilMs] = [since?.(clock) ?? null, until?.(clock) ?? null];
  if (sinceMs !== null && untilMs !== null && sinceMs > untilMs)
    throw invalidField('since', query['since'], "a time before 'until'", "is later than 'until'");
  const stepsMax = steps === 'true' ? STEPS_MAX : 0;
  const page = await context.backend.workflows.list({
    job,
    states,
    sinceMs,
    untilMs,
    date,
    limit,
    cursor,
    stepsMax,
    order,
  });
  if (page === undefined) throw unknownJob(job ?? '');
  const items = page.items.map(stepsMax === 0 ? writeWorkflow : writeWholeWorkflow);
  const next = page.next === null ? null : writeWorkflowCursor(page.next);
  return { status: 200, headers: indexHeader(page.index), body: { items, next } as JsonOut };
}

async function getWorkflow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { wait, limit = STEPS_MAX, cursor = null } = readFields(WORKFLOW_OPERATIONS.workflow.query, request.query);
  const id = wait === undefined ? request.id : await whileWaiting(context, () => untilEnded(context, request.id, wait));
  const found = await readWorkflow(context, id, { stepsMax: limit, afterStep: cursor });
  return { status: 200, headers: indexHeader(found.index), body: writeWholeWorkflow(found) as JsonOut };
}

/** Returns the ID of the workflow run, since the run that `given` refers to may leave the history meanwhile. */
async function untilEnded(context: ApiContext, given: string, waitMs: number): Promise<string> {
  const { clock } = context;
  const untilMs = clock.monotonic() + waitMs;
  let found = await readWorkflow(context, given, WITHOUT_STEPS);
  while (!isWorkflowFinished(found.state) && clock.monotonic() < untilMs) {
    await pauseOn(clock, Math.min(POLL_MS, untilMs - clock.monotonic()));
    found = await readWorkflow(context, found.id, WITHOUT_STEPS);
  }
  return found.id;
}

function cancelWorkflow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return changeWorkflow(context, request, (workflow) => ({ type: 'cancel-workflow', workflow }));
}

async function retryWorkflow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { query } = WORKFLOW_OPERATIONS['workflow-retry'];
  for (const field of ['from', 'only'])
    if (request.query[field] === '') throw invalidField(field, '', 'the name of a job', 'is empty');
  const { from, only } = readFields(query, request.query);
  if (only !== undefined && from !== undefined)
    throw new CodedError('invalid', 'from and only cannot be used together');
  const review = startReview(context, request);
  const start = only === undefined ? definedFields({ from }) : ({ from: only, isAlone: true } as const);
  const intentFor = (workflow: string) => ({ type: 'retry-workflow', workflow, ...start, ...review.options }) as const;
  const body = only === undefined ? from : `only ${only}`;
  const response = await changeWorkflow(context, request, intentFor, body, (workflow) =>
    context.backend.workflows.reviewRetry(intentFor(workflow), review),
  );
  return withWarnings(response, review.warnings);
}

async function markStep(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { query } = WORKFLOW_OPERATIONS['workflow-mark'];
  const { step = '', as, reason = '' } = readFields(query, request.query);
  if (!isJobName(step))
    throw invalidField('step', step, 'the name of a job', step ? 'is not a job name' : 'is required');
  if (as === undefined) throw invalidField('as', '', query.as.allowed, 'is required');
  const mark = { step, as, reason };
  const warnings: Warning[] = [];
  const intentFor = (workflow: string): Intent => ({ type: 'mark-step', workflow, ...mark });
  const response = await changeWorkflow(context, request, intentFor, JSON.stringify(mark), async (workflow) => {
    if (as === 'approved') warnings.push(...(await approvalWarnings(context, workflow, step)));
    if ((as === 'succeeded' || as === 'skipped') && (await context.backend.workflows.repeatsJoin(workflow, step)))
      warnings.push(...surpriseWarnings('rejoined', [step]));
  });
  return withWarnings(response, warnings);
}

async function approvalWarnings(context: ApiContext, id: string, job: string): Promise<readonly string[]> {
  const { steps } = await readWorkflow(context, id, { stepsMax: 1, onlyStep: job });
  // Only the latest rejection, because proxies limit the size of headers.
  return steps
    .map(writeStep)
    .flatMap((step) => objectionsTo({ ...step, rejections: step.rejections?.slice(-1) ?? [] }))
    .map((text) => `job ${job} was ${text}`);
}

async function changeWorkflow(
  context: ApiContext,
  request: ApiRequest,
  intentFor: (workflow: string) => Intent,
  body = '',
  review?: (workflow: string) => Promise<unknown>,
): Promise<ApiResponse> {
  await context.backend.catchUp();
  const id = (await context.backend.workflows.get(request.id, WITHOUT_STEPS))?.id;
  if (id === undefined) {
    if (parseWorkflowId(request.id) !== undefined && (await wasAccepted(context, request, intentFor(request.id), body)))
      throw expiredWrite(request.id);
    throw await unknownWorkflow(context, request.id);
  }
  await review?.(id);
  const { steps, repeats } = expectResult(await submit(context, request, intentFor(id), { body }), 'workflow');
  const found = await readAfterWrite(readWorkflow(context, id, { stepsMax: CHANGE_STEPS_MAX }));
  const headers = warningHeader(repeatWarnings(`workflow run ${id}`, repeats));
  return { status: 200, headers, body: { ...writeWholeWorkflow(found), changed_steps: steps } as JsonOut };
}

async function readWorkflow(
  context: ApiContext,
  id: string,
  wanted: StepsWanted,
): Promise<ReadWorkflow & { readonly index: number }> {
  const found = await context.backend.workflows.get(id, wanted);
  if (found !== undefined) return found;
  throw await unknownWorkflow(context, id);
}

async function unknownWorkflow(context: ApiContext, id: string): Promise<CodedError> {
  if (parseRunId(id) === undefined) {
    const hint =
      parseWorkflowId(id) === undefined
        ? ': specify the ID of a workflow run or of one of its runs'
        : ', or it is no longer retained (see keep_runs of its root job)';
    return new CodedError('not-found', `there is no workflow run ${quotedName(id)}${hint}`);
  }
  const run = (await context.backend.runs.get(id))?.run;
  if (run === undefined) return unknownRun(context, id);
  if (run.workflow !== undefined) return unknownWorkflow(context, run.workflow.id);
  return new CodedError('not-found', `run ${id} of job ${quotedName(run.job)} is not part of a workflow run`);
}
