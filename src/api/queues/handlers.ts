/** Handlers that create queues and report their depth, throughput and workers. */

import { byImpact } from '../../jobs/attention.ts';
import { activeTypePauses, hasPauseEnded, isHoldingAt } from '../../jobs/pause.ts';
import { isHeldBy } from '../../jobs/runs/blockers.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import { writePause, writePausedType } from '../job-json.ts';
import type { JsonOut } from '../json.ts';
import { unknownJob } from '../problem.ts';
import { readFields, readMetadata } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  indexHeader,
  pageHeaders,
} from '../request.ts';
import { RunExplainer } from '../runs/run-explainer.ts';
import { writeInstantOrNull } from '../view-json.ts';
import { QUEUE_OPERATIONS, QUEUES_MAX } from './definitions.ts';
import { getHistory } from './get-history.ts';
import type { QueueView } from './list-queues.ts';
import { emptyQueue } from './missing-queue.ts';
import { putQueue } from './put-queue.ts';
import type { HistoryPoint } from './queue-history.ts';
import { LISTED_TYPES_MAX, type QueueSample } from './schemas.ts';

export const QUEUE_HANDLERS = {
  queues: listQueues,
  queue: getQueue,
  'queue-history': getHistory,
  'queue-put': putQueue,
};

async function listQueues(context: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const fields = readFields(QUEUE_OPERATIONS.queues.query, query);
  const { q: text = '', _sort: sort = 'name', _start: start = 0, _end: wantedEnd } = fields;
  const end = Math.min(wantedEnd || Number.POSITIVE_INFINITY, start + QUEUES_MAX);
  const metadata = readMetadata(query);
  const page = await context.backend.queues.list({
    ...{ metadata, text, start, end },
    ...(sort === 'attention' ? { sort: 'name', leading: await jobsNeedingAttention(context) } : { sort }),
    ...(fields.idle_scheduled === 'false' && { omitsIdleScheduled: true }),
    ...(fields.scheduled === 'false' && { omitsScheduled: true }),
  });
  const jobs = page.items.map(({ job }) => job);
  const explainer = new RunExplainer(context, jobs);
  const items: JsonOut[] = [];
  for (const queue of page.items) items.push(await writeQueue(queue, explainer, clusterNow(context)));
  return { status: 200, headers: pageHeaders(page), body: { items, total: page.total } };
}

/** The uids of the jobs with an unacknowledged problem, most urgent first. */
async function jobsNeedingAttention({ backend }: ApiContext): Promise<readonly string[]> {
  const { all } = await backend.attention.list({ job: undefined, metadata: {}, limit: 0 });
  const open = all.filter(({ taken }) => taken === undefined).sort(byImpact);
  return [...new Set(open.map(({ job }) => job.uid))];
}

async function getQueue(context: ApiContext, { name, query }: ApiRequest): Promise<ApiResponse> {
  const { missing } = readFields(QUEUE_OPERATIONS.queue.query, query);
  const queue = await context.backend.queues.get(name);
  if (queue === undefined && missing === 'empty') return { status: 200, headers: {}, body: emptyQueue(name) };
  if (queue === undefined) throw unknownJob(name);
  const body = {
    ...(await writeQueue(queue, new RunExplainer(context, [queue.job]), clusterNow(context))),
    schedules: queue.schedules,
    worker_list: queue.workers.map((worker) => ({
      id: worker.node,
      name: worker.name,
      slots: worker.slots,
      running: worker.slotsUsed,
      stalled: worker.isStalled,
      types: worker.types?.find(([job]) => job === queue.job.job.name)?.[1],
    })),
    history: queue.history.map(writePoint),
  };
  return { status: 200, headers: indexHeader(queue.index), body };
}

async function writeQueue(
  { job: { job, paused, hold }, figures, status, oldest, flow, workers, untakenTypes, pausedRuns = 0 }: QueueView,
  explainer: RunExplainer,
  nowMs: number,
): Promise<Readonly<Record<string, JsonOut>>> {
  const { waiting, delayed, retrying, running, failed } = figures;
  const {
    why,
    wait_phrase: phrase,
    blocked_by: blocker,
  } = oldest === null ? {} : await explainer.fields({ run: asWaiting(oldest) }, { omitsHolders: true });
  const pause = paused && !hasPauseEnded(paused, nowMs) ? writePause(paused) : null;
  const typePauses = activeTypePauses(status, nowMs);
  // Without a hold, manual runs pass a pause and need workers.
  const isHeld =
    isHeldBy(blocker) || isHoldingAt(hold, nowMs) || (job.onPause === 'hold' && (pause !== null || job.disabled));
  return {
    ...{ name: job.name, displayname: job.displayName, executor: job.executor },
    ...{ waiting, delayed, retrying, running, failed },
    ...(status.expiredRuns > 0 && { expired: status.expiredRuns }),
    demand: isHeld ? 0 : Math.max(0, waiting - pausedRuns),
    max_backlog: job.maxBacklog ?? null,
    waiting_since: writeInstantOrNull(oldest?.waitingSinceMs ?? null),
    in_per_minute: flow && rounded(flow.inPerMinute),
    out_per_minute: flow && rounded(flow.outPerMinute),
    drain_ms: waiting === 0 ? 0 : isHeld ? null : (flow?.drainMs ?? null),
    workers: workers.length,
    slots: workers.reduce((sum, { slots }) => sum + slots, 0),
    ...(untakenTypes.length > 0 && { types_without_worker: untakenTypes.slice(0, LISTED_TYPES_MAX) }),
    ...(why !== undefined && { why }),
    ...(phrase !== undefined && { wait_phrase: phrase }),
    ...(blocker !== undefined && { blocked_by: blocker }),
    paused: pause,
    ...(typePauses.length > 0 && {
      paused_types: typePauses.map(writePausedType),
    }),
    disabled: job.disabled,
  };
}

/** A retry that is due waits like a pending run, although its state is `running`. */
function asWaiting(run: RunView): RunView {
  return run.state === 'running' ? { ...run, state: 'pending' } : run;
}

function writePoint({ atMs, figures, rates }: HistoryPoint): QueueSample {
  const { waiting, delayed, retrying, running, failed } = figures;
  return {
    ...{ at: writeInstant(atMs), waiting, delayed, retrying, running, failed },
    in_per_minute: rounded(rates.inPerMinute),
    out_per_minute: rounded(rates.outPerMinute),
    failed_per_minute: rounded(rates.failedPerMinute),
  };
}

function rounded(rate: number): number {
  return Math.round(10 * rate) / 10;
}
