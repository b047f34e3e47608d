/** Retries a page of a root job's failed or incomplete workflow runs. Each is authorized, audited and refused alone. */
import { sha256Hex } from '../../base/hash.ts';
import type { Work } from '../../jobs/runs/work-state.ts';
import { logicalDateOf } from '../../jobs/workflows/workflow.ts';
import { isLaterBackfill } from '../../scheduler/state/model/owed-work.ts';
import { afterWrite, isItemRefusal } from '../partial-write.ts';
import { quotedName, unknownJob } from '../problem.ts';
import { invalidField, readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { skipWarnings } from '../runs/repair-warnings.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';
import { WORKFLOW_OPERATIONS, writeWorkflowCursor } from './definitions.ts';
import type { DateRange, ReadWorkflow } from './reads.ts';
import type { RetriedWorkflow } from './schemas.ts';

const FAILED = { states: ['failed'], sinceMs: null, untilMs: null, limit: 100, stepsMax: 0 } as const;
/** A failed backfill is retried itself, so that its night runs only once. */
const SUPERSEDING = { ...FAILED, states: ['succeeded', 'running', 'waiting', 'failed'], limit: 10_000 } as const;

export async function retryWorkflows(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { query } = WORKFLOW_OPERATIONS['workflow-retry-many'];
  const { name: job } = request;
  const { date, state = 'failed', preview, cursor = null } = readFields(query, request.query);
  if (date === undefined) throw invalidField('date', '', query.date.allowed, 'is required');
  const requestId = requestIdOf(context, request);
  await context.backend.catchUp();
  const includesReplaced = state === 'incomplete';
  const page = await context.backend.workflows.list({
    ...FAILED,
    states: [state],
    includesReplaced,
    job,
    date,
    cursor,
  });
  if (page === undefined) throw unknownJob(job);
  const candidates = await laterWorkflows(context, job, date, state, page.items);
  const items: RetriedWorkflow[] = [];
  const review = context.backend.selection.review(context.clock.now(), {});
  const repeating: string[] = [];
  let spared = 0;
  for (const workflow of page.items.toSorted((one, other) => one.logicalMs - other.logicalMs)) {
    const { id } = workflow;
    const item = { id, logical_date: logicalDateOf(workflow), changed_steps: 0, refused: null, superseded_by: null };
    if (workflow.job !== job) {
      items.push({ ...item, refused: `its root is job ${quotedName(workflow.job)}` });
      continue;
    }
    const later = candidates.find((backfill) => isLaterBackfill(backfill, workflow));
    // The backfill of one root does not take over a join of several.
    if (later !== undefined && !(await context.backend.workflows.owesJoin(id))) {
      items.push({ ...item, refused: `superseded by backfill ${later.id} (${later.state})`, superseded_by: later.id });
      continue;
    }
    const intent = { type: 'retry-workflow', workflow: id, queuesSteps: true } as const;
    // A repeated request must not retry a workflow run that has failed again meanwhile.
    const own = { ...request, requestId: sha256Hex(`${requestId} ${id}`) };
    try {
      const predicted = await context.backend.workflows.reviewRetry(intent, review);
      const result = preview === 'true' ? predicted : expectResult(await submit(context, own, intent), 'workflow');
      const { steps, repeats } = result;
      spared += result.spared ?? 0;
      if (repeats && steps > 0) repeating.push(id);
      if (repeats && steps === 0) items.push({ ...item, ...(await whySkipped(context, id, repeats)) });
      else items.push({ ...item, changed_steps: preview === 'true' ? 0 : steps });
    } catch (error) {
      const retried = items.filter(({ refused }) => refused === null).length;
      if (!isItemRefusal(error))
        throw retried === 0 ? error : afterWrite(error, `${retried} workflow runs were retried`);
      items.push({ ...item, refused: error.message });
    }
  }
  const headers = warningHeader([
    ...skipWarnings(spared, 'step'),
    ...repeatedStepWarnings(repeating),
    ...review.warnings,
  ]);
  return { status: 200, headers, body: { items, next: page.next && writeWorkflowCursor(page.next) } };
}

function repeatedStepWarnings([first, ...others]: readonly string[]): readonly string[] {
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` and ${others.length} more`;
  return [`in workflow run ${first}${more}, a retried step is already done or in progress, so its work runs twice`];
}

async function whySkipped(
  { backend }: ApiContext,
  workflow: string,
  { run, backfill = '' }: Work,
): Promise<Pick<RetriedWorkflow, 'refused' | 'superseded_by'>> {
  // The run of a step may be outside the token's scope.
  const found = run === undefined ? undefined : await backend.runs.get(run).catch(() => undefined);
  const id = found?.run.workflow?.id ?? run ?? backfill;
  if (found?.run.state === 'succeeded' && id === workflow) {
    const remedy = `to continue: carillon workflow mark ${id} ${found.run.job}`;
    return { refused: `run ${run} succeeded while it was being cancelled; ${remedy}`, superseded_by: null };
  }
  return { refused: `superseded by ${id || 'a backfill'}`, superseded_by: id || null };
}

/** Newest first. */
async function laterWorkflows(
  { backend }: ApiContext,
  job: string,
  date: DateRange,
  state: 'failed' | 'incomplete',
  failed: readonly ReadWorkflow[],
): Promise<readonly ReadWorkflow[]> {
  const sinceMs = failed.at(-1)?.createdMs;
  if (sinceMs === undefined) return [];
  const page = await backend.workflows.list({
    ...SUPERSEDING,
    states: [...SUPERSEDING.states, state],
    includesReplaced: state === 'incomplete',
    job,
    date,
    sinceMs,
    cursor: null,
  });
  return page?.items ?? [];
}
