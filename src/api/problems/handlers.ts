import { sharedCauseOf } from '../../jobs/problems/shared-cause.ts';
import { variantKey } from '../../jobs/problems/variants.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { writeAcknowledgement } from '../job-json.ts';
import type { JsonOut } from '../json.ts';
import { summarizeUndelivered } from '../notifications/undelivered.ts';
import { unknownJob } from '../problem.ts';
import { readFields, readMetadata } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, pageHeaders } from '../request.ts';
import { ATTENTION_OPERATIONS } from './definitions.ts';
import type { DescribedProblem, SharedCause } from './reads.ts';
import { variantOfProblem } from './shared-causes.ts';

export async function listAttention({ backend }: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const { job, limit = 100 } = readFields(ATTENTION_OPERATIONS.attention.query, query);
  if (job !== undefined && (await backend.jobs.get(job)) === undefined) throw unknownJob(job);
  const metadata = readMetadata(query);
  const isFiltered = job !== undefined || Object.keys(metadata).length > 0;
  const undelivered = isFiltered ? undefined : await summarizeUndelivered(backend);
  const page = await backend.attention.list({ job, metadata, limit, isGrouped: true });
  const { total, jobs, acknowledged } = page;
  const items = page.items.map((problem) => writeProblem(problem, page.causes));
  const causes = page.causes.map(({ sinceMs, ...cause }) => ({ ...cause, since: writeInstant(sinceMs) }));
  return {
    status: 200,
    headers: pageHeaders(page),
    body: { items, total, jobs, acknowledged, undelivered, ...(causes.length > 0 && { causes }) },
  };
}

function writeProblem(problem: DescribedProblem, causes: readonly SharedCause[]): JsonOut {
  const { kind, job, count, sinceMs, summary, cause, run = null, group, workflow, step, taken } = problem;
  const shared = taken === undefined ? sharedCauseOf(problem) : undefined;
  const sharedKeys = shared === undefined ? [] : [shared, variantKey(shared, variantOfProblem(problem))];
  return {
    ...{ kind, job: job.name, displayname: job.displayName, zone: job.timing.zone },
    is_queue: job.queue?.isLasting === true,
    is_scheduled: (job.queue?.isLasting && job.queue.isScheduled) || undefined,
    is_workflow: job.workflowRuns !== undefined,
    ...{ count, since: writeInstant(sinceMs), summary, cause, run, step },
    group: kind === 'failed-run' ? undefined : group,
    workflow: kind === 'failed-workflow' || kind === 'pending-approval' ? workflow : undefined,
    shared_cause: causes.find(({ key }) => sharedKeys.includes(key))?.key,
    taken: taken && writeAcknowledgement(taken),
  };
}
