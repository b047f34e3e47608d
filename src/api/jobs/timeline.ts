/** The timeline (`/v1/score`): the recent outcomes and upcoming times of many jobs in one request. */

import { HOUR_MS } from '../../base/time-units.ts';
import { pausedThroughMs } from '../../jobs/pause.ts';
import { describeMiss, type WaitContext } from '../../jobs/runs/describe-wait.ts';
import { lastRunMs, nextDue } from '../../jobs/schedule/catch-up.ts';
import { type WallClock, writeInstant } from '../../jobs/schedule/time/instant.ts';
import { runsLeft } from '../../scheduler/state/limits/max-runs.ts';
import type { FireView, JobView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend.ts';
import type { StartsRange } from '../fires/count-starts.ts';
import type { JsonOut } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { invalidField, readFields, readJobsQuery } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  jobWallClock,
  type Query,
  wallClockIn,
  withWarnings,
} from '../request.ts';
import { requireJob } from '../require-job.ts';
import { writeFire, writeRun } from '../view-json.ts';

type Range = ReturnType<typeof readTimelineQuery>;

/** Jobs read per batch before yielding to other requests. */
const JOBS_PER_BATCH = 10;

export async function readTimeline(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const nowMs = context.clock.now();
  const range = readTimelineQuery(request.query, await jobWallClock(context, request.name));
  if (request.name !== '') {
    const found = await requireJob(context, request.name);
    const headers = { 'X-Carillon-Index': String(found.index) };
    return { status: 200, headers, body: await timelineOf(context, found.job, range, nowMs) };
  }
  const { filter, warnings } = readJobsQuery(request.query, clusterNow(context));
  const end = Math.min(filter.end ?? Number.POSITIVE_INFINITY, filter.start + TIMELINE_JOBS_MAX);
  const page =
    range.names === null
      ? await context.backend.jobs.list({ ...filter, end })
      : await namedJobs(context.backend, range.names);
  const body: JsonOut[] = [];
  for (let at = 0; at < page.items.length; at += JOBS_PER_BATCH) {
    const some = page.items.slice(at, at + JOBS_PER_BATCH);
    body.push(...(await Promise.all(some.map((view) => timelineOf(context, view, range, nowMs)))));
  }
  const headers = { 'X-Total-Count': String(page.total), 'X-Carillon-Index': String(page.index) };
  return withWarnings({ status: 200, headers, body }, warnings);
}

export async function readStarts(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const clock = wallClockIn(context);
  const { nowMs } = clock;
  const range = readStartsQuery(request.query, clock);
  const { counts, index } = await backend.fires.starts(range, nowMs);
  const body = { from: writeInstant(range.fromMs), step_ms: range.stepMs, counts };
  return { status: 200, headers: { 'X-Carillon-Index': String(index) }, body };
}

/** Keeps the requested order and skips deleted jobs. */
async function namedJobs(backend: Backend, names: readonly string[]): ReturnType<Backend['jobs']['list']> {
  const found = (await Promise.all(names.map((name) => backend.jobs.get(name)))).filter((one) => one !== undefined);
  return { items: found.map(({ job }) => job), total: found.length, index: found[0]?.index ?? 0 };
}

async function timelineOf(context: ApiContext, view: JobView, range: Range, nowMs: number): Promise<JsonOut> {
  const { fromMs, limit } = range;
  const past = { fromMs, toMs: Math.min(range.toMs, nowMs), limit, cursor: null, isFolding: true };
  const fires = await context.backend.fires.list(view.job.name, past);
  const { nodes } = context.backend.cluster.facts();
  return {
    job: view.job.name,
    past: (fires?.items ?? []).map((fire) => writePast(fire, { tags: view.job.tags, nodes })),
    unplanned: (fires?.unplanned ?? []).map(writeRun),
    next: nextTimes(context, view, range, nowMs).map(writeInstant),
  };
}

/** Adds the run's final state, since the outcome `ran` does not say whether it succeeded. */
export function writePast(view: FireView, job: Omit<WaitContext, 'lack'>): JsonOut {
  const { state = null, finishedMs = null } = view.ended ?? {};
  if (view.run === null)
    return {
      ...writeFire(view),
      ...(view.reason === '' ? {} : { why: describeMiss(view.reason, { ...job, lack: view.lack }) }),
    };
  return { ...writeFire(view), state, finished_at: finishedMs === null ? null : writeInstant(finishedMs) };
}

function nextTimes(context: ApiContext, view: JobView, range: Range, nowMs: number): number[] {
  const { job, zone, anchorMs, paused } = view;
  const now = context.backend.schedules.preview(job, { nowMs, defaultZone: zone, anchorMs, before: view });
  const source = { ...now, pausedUntilMs: pausedThroughMs(paused ? [paused] : []) };
  const endMs = lastRunMs(source, { fromMs: nowMs, toMs: range.toMs, runs: runsLeft(view) });
  const times: number[] = [];
  let atMs = nextDue({ ...source, cursorMs: Math.max(nowMs, range.fromMs) });
  while (atMs !== null && atMs <= endMs && times.length < range.limit) {
    times.push(atMs);
    atMs = nextDue({ ...source, cursorMs: atMs + range.stepMs - 1 });
  }
  return times;
}

function readTimelineQuery(query: Query, clock: WallClock) {
  const { from, to, ...rest } = readFields(OPERATIONS.score.query, query);
  const fromMs = from?.(clock) ?? clock.nowMs - HOUR_MS / 2;
  const toMs = to?.(clock) ?? clock.nowMs + HOUR_MS / 2;
  const { limit = 50, step: stepMs = 1, jobs } = rest;
  if (fromMs > toMs) throw invalidField('from', query['from'], "a time before 'to'", "is later than 'to'");
  const names = jobs === undefined ? null : jobs.split(',').slice(0, TIMELINE_JOBS_MAX);
  return { fromMs, toMs, limit, stepMs, names };
}

function readStartsQuery(query: Query, clock: WallClock): StartsRange {
  const { from, to, step: stepMs = 60_000, queues } = readFields(OPERATIONS.starts.query, query);
  const fromMs = from?.(clock) ?? clock.nowMs - HOUR_MS;
  const toMs = to?.(clock) ?? clock.nowMs + HOUR_MS;
  if (fromMs > toMs) throw invalidField('from', query['from'], "a time before 'to'", "is later than 'to'");
  const startMs = Math.floor(fromMs / stepMs) * stepMs;
  const steps = Math.ceil((toMs - startMs) / stepMs);
  if (steps > STEPS_MAX)
    throw invalidField('step', query['step'], `at most ${STEPS_MAX} steps`, `makes ${steps} steps`);
  return { fromMs: startMs, stepMs, steps, hasQueues: queues === 'true' };
}

const TIMELINE_JOBS_MAX = 100;

const STEPS_MAX = 1_500;
