/** Handlers that read, list, delete, enable, disable, pause, acknowledge and unquarantine jobs. */

import { levelOf } from '../../base/features.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import {
  hasPauseEnded,
  PAUSE_REASON_MAX,
  type Pause,
  readUntil,
  reasonSuffix,
  UNTIL_SYNTAX,
} from '../../jobs/pause.ts';
import { describeBacklog } from '../../jobs/runs/queue-purge.ts';
import type { PauseChange, VersionCondition } from '../../scheduler/state/model/intent.ts';
import { NEVER_MS } from '../../scheduler/state/model/rows.ts';
import type { Acknowledgement, Occurrence } from '../../scheduler/state/model/status-row.ts';
import type { JobContents, JobView } from '../../scheduler/state/model/views.ts';
import {
  isPlainJob,
  jobPath,
  jobResponse,
  writeJob,
  writeJobWithoutErrexit,
  writeJobWithSchedules,
  writePause,
  zoneWarning,
} from '../job-json.ts';
import type { JsonOut } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { unknownJob } from '../problem.ts';
import { invalidField, readFields, readFiresQuery, readFutureTime, readJobsQuery, readMetadata } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  hasFeatureLevel,
  indexHeader,
  jobWallClock,
  pageHeaders,
  requireFeatureLevel,
  wallClockIn,
  withWarnings,
} from '../request.ts';
import { requireJob } from '../require-job.ts';
import { expectResult, submit } from '../submit.ts';
import { writeFire } from '../view-json.ts';
import { readExpected, withStoredJob } from './preconditions.ts';

export const JOB_HANDLERS = {
  get: getJob,
  list: listJobs,
  fires: listFires,
  delete: deleteJob,
  'job-contents': getContents,
  toggle: toggleJob,
  enable: (context: ApiContext, request: ApiRequest) => setDisabled(context, request, false),
  disable: (context: ApiContext, request: ApiRequest) => setDisabled(context, request, true),
  pause: pauseJobs,
  resume: (context: ApiContext, request: ApiRequest) =>
    setPause(context, request, { of: readPauseQuery(request).of, pause: null }),
  take: acknowledgeJob,
  unquarantine: unquarantineJob,
};

function deleteJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  return withStoredJob(context, name, async () => {
    const expected = await readExpected(context, request, name);
    const intent = { type: 'delete-job', name, ...expected } as const;
    const { job } = expectResult(await submit(context, request, intent, { body: bodyOf(expected) }), 'job');
    const { cancelledRuns: runs, deletedFailures: failures, contents } = job;
    const body = {
      ...writeJob(job, clusterNow(context)),
      ...(runs === undefined ? {} : { cancelled_runs: runs }),
      ...(failures === undefined ? {} : { deleted_failures: failures }),
    };
    const losses = [
      ...(runs === undefined ? [] : [`cancelled ${describeBacklog(runs)}`]),
      ...(failures === undefined ? [] : [`discarded ${pluralize(failures, 'failed run')}`]),
      ...(contents?.schedules ? [`removed ${pluralize(contents.schedules, 'schedule')}`] : []),
    ];
    const warnings = losses.length === 0 ? [] : [`deleting job ${name} has ${losses.join(', and ')}`];
    return withWarnings({ status: 200, headers: {}, body, isPlain: isPlainJob(job) }, warnings);
  });
}

async function getContents({ backend }: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const found = await backend.jobs.contents(name);
  if (found === undefined) throw unknownJob(name);
  return { status: 200, headers: indexHeader(found.index), body: writeContents(found) };
}

function writeContents({ activeRuns, finishedRuns, keptFailures, schedules }: JobContents): JsonOut {
  return { active_runs: activeRuns, finished_runs: finishedRuns, kept_failures: keptFailures, schedules };
}

function toggleJob(context: ApiContext, request: ApiRequest, disabled?: boolean): Promise<ApiResponse> {
  const { name } = request;
  return withStoredJob(context, name, async () => {
    const expected = await readExpected(context, request, name);
    const intent = { type: 'toggle-job', name, ...(disabled === undefined ? {} : { disabled }), ...expected } as const;
    const result = await submit(context, request, intent, { body: bodyOf(expected) });
    return changed(context, request, expectResult(result, 'job').job);
  });
}

/** The text that is hashed to recognise retries. Without an expected version it is empty. */
function bodyOf({ expectedIndex }: VersionCondition): string {
  return expectedIndex === undefined ? '' : `of ${expectedIndex}`;
}

/** Idempotent: a job already in the requested state is left unchanged. */
async function setDisabled(context: ApiContext, request: ApiRequest, disabled: boolean): Promise<ApiResponse> {
  const { backend } = context;
  // Check the job's state here, so that a request that changes nothing writes no log entry.
  await backend.catchUp();
  const found = await backend.jobs.get(request.name);
  const isUnchanged = found?.job.job.disabled === disabled && request.ifMatch === undefined;
  return isUnchanged ? changed(context, request, found.job) : toggleJob(context, request, disabled);
}

function changed(context: ApiContext, request: ApiRequest, job: JobView): ApiResponse {
  const headers = { Location: jobPath(request.name), ...zoneWarning(context, [job]) };
  return jobResponse(job, writeJob(job, clusterNow(context)), headers);
}

async function pauseJobs(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { of, reason, until } = readPauseQuery(request);
  const { hold, replace, earlier_reason: earlierReason } = readFields(OPERATIONS.pause.query, request.query);
  if (hold === 'true' && of.type !== 'job') throw invalidField('hold', hold, 'false', 'requires the name of a job');
  const untilMs = until === '' ? null : readFutureTime('until', until, await jobWallClock(context, request.name));
  const holding = hold !== undefined && { isHolding: hold === 'true' };
  const isRecorded = earlierReason !== undefined && (await hasFeatureLevel(context, levelOf('recorded-reasons')));
  const restore = isRecorded && { restore: { earlierReason: earlierReason.slice(0, PAUSE_REASON_MAX).toWellFormed() } };
  const answer = await setPause(context, request, {
    of,
    pause: { untilMs, reason, ...holding, ...restore },
    ...(replace === 'true' && { replaces: true }),
  });
  const isShared = of.type !== 'job' && untilMs !== null;
  return withWarnings(answer, isShared ? await otherZones(context, request.query, until) : []);
}

/** Only this many jobs are checked for a different time zone. */
const ZONES_OF_MAX = 500;

/** Warns if `until` would be a different instant in the time zone of one of the paused jobs. */
async function otherZones(context: ApiContext, query: ApiRequest['query'], until: string): Promise<readonly string[]> {
  const { nowMs, zone: taken } = wallClockIn(context);
  const { filter } = readJobsQuery(query, nowMs);
  const { items } = await context.backend.jobs.list({ ...filter, end: ZONES_OF_MAX });
  // Parse again, so that all zones are compared at the same `nowMs`.
  const untilMs = readUntil(until, nowMs, taken);
  const zones = [...new Set(items.map(({ zone }) => zone))];
  const other = zones.find((zone) => readUntil(until, nowMs, wallClockIn(context, zone).zone) !== untilMs);
  if (other === undefined) return [];
  return [`until ${until} is interpreted in ${taken.zone}, the cluster time zone; some of these jobs use ${other}`];
}

const ACKNOWLEDGEMENT_MS_MAX = 7 * 86_400_000;

async function acknowledgeJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { until, release, kind, maintenance } = readFields(OPERATIONS.take.query, request.query);
  if (request.query['kind'] === '') throw invalidField('kind', '', 'a kind of problem', 'is empty');
  const isMaintenance = maintenance === 'true' && release !== 'true';
  if (isMaintenance && kind !== undefined)
    throw invalidField(
      'kind',
      kind,
      'kind or maintenance',
      'cannot be used with maintenance, which covers every problem',
    );
  const { name } = request;
  const clock = await jobWallClock(context, name);
  const endMs = release === 'true' ? null : readFutureTime('until', until ?? '8h', clock);
  if ((endMs ?? 0) > clock.nowMs + ACKNOWLEDGEMENT_MS_MAX)
    throw invalidField('until', until, `${UNTIL_SYNTAX}, at most a week ahead`, 'is not allowed');
  const untilMs = endMs !== null && kind !== undefined && until === undefined ? NEVER_MS : endMs;
  const { warning, ...covered } = untilMs === null ? {} : await coverageOf(context, name, isMaintenance);
  const intent = { type: 'take-job', name, untilMs, ...covered, ...(kind && { kind }) } as const;
  // Hash the query, since a relative `until` resolves differently on a retry.
  const { job } = expectResult(await submit(context, request, intent, { body: JSON.stringify(request.query) }), 'job');
  return withWarnings(changed(context, request, job), warning === undefined ? [] : [warning]);
}

type Coverage = Pick<Acknowledgement, 'problems' | 'isMaintenance'> & { readonly warning?: string };

/** An acknowledgement without `problems` covers every problem. */
async function coverageOf(context: ApiContext, name: string, isMaintenance: boolean): Promise<Coverage> {
  if (isMaintenance) return { isMaintenance };
  const problems = await currentProblems(context, name);
  if (problems.length > 0) return { problems };
  const advice = 'to silence later problems too, add maintenance=true';
  return { problems, warning: `job ${name} has no problem now, so this acknowledgement covers nothing: ${advice}` };
}

async function currentProblems({ backend }: ApiContext, name: string): Promise<readonly Occurrence[]> {
  // The caller may have seen the problem on another server.
  await backend.catchUp();
  const { problems } = await backend.attention.ofJobs([name]);
  return problems.map(({ kind, sinceMs }) => ({ kind, sinceMs }));
}

async function unquarantineJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { job } = expectResult(await submit(context, request, { type: 'unquarantine-job', name: request.name }), 'job');
  return changed(context, request, job);
}

async function setPause(context: ApiContext, request: ApiRequest, change: PauseChange): Promise<ApiResponse> {
  if ('runType' in change.of) await requireFeatureLevel(context, 'type', levelOf('type-controls'));
  const result = await submit(
    context,
    request,
    { type: 'set-pause', ...change },
    { body: JSON.stringify(request.query) },
  );
  if (result.type === 'job')
    return withWarnings(changed(context, request, result.job), longerPauseNotes(context, result));
  const { pauses, ...rest } = expectResult(result, 'pauses');
  const nowMs = clusterNow(context);
  const body = pauses.filter((pause) => !hasPauseEnded(pause, nowMs)).map(writePause);
  return withWarnings({ status: 200, headers: {}, body }, longerPauseNotes(context, rest));
}

function longerPauseNotes(
  { backend }: ApiContext,
  { longerPause }: { readonly longerPause?: Pause },
): readonly string[] {
  if (longerPause === undefined) return [];
  if (backend.cluster.facts().level < levelOf('corrected-defaults'))
    return [
      `this pause has replaced a longer one${reasonSuffix(longerPause.reason)}, so runs will start when it is over`,
    ];
  const remedy = 'to shorten it, pause again with --replace (replace=true in the API)';
  return [`the current pause${reasonSuffix(longerPause.reason)} lasts longer, and keeps its end: ${remedy}`];
}

/** Requires exactly one of a job name, a label and `all=true`. */
function readPauseQuery({ name, query }: Pick<ApiRequest, 'name' | 'query'>) {
  // A resume ignores `hold`.
  const { hold: _hold, ...params } = OPERATIONS.pause.query;
  const { reason = '', until = '', all, type: runType } = readFields(params, query);
  const labels = Object.entries(readMetadata(query));
  const [label] = labels;
  if (Number(name !== '') + labels.length + Number(all === 'true') !== 1)
    throw invalidField(
      'all',
      query['all'],
      'the name of a job, or one metadata[name]=value, or all=true',
      'specify which jobs this applies to',
    );
  if (reason.length > PAUSE_REASON_MAX)
    throw invalidField('reason', reason, `at most ${PAUSE_REASON_MAX} characters`, 'is too long');
  if (runType !== undefined && name === '')
    throw invalidField('type', runType, 'no type', 'requires the name of a job');
  const of: PauseChange['of'] =
    label !== undefined
      ? { type: 'label', label }
      : name !== ''
        ? { type: 'job', name, ...(runType && { runType }) }
        : { type: 'all' };
  return { of, reason, until };
}

function writerFor(request: ApiRequest): typeof writeJob {
  if (readFields(OPERATIONS.get.query, request.query).queue_schedules === 'true') return writeJobWithSchedules;
  return request.refusesErrexit === true ? writeJobWithoutErrexit : writeJob;
}

async function getJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const found = await requireJob(context, request.name);
  const headers = { ...indexHeader(found.index), ...zoneWarning(context, [found.job]) };
  const write = writerFor(request);
  return jobResponse(found.job, write(found.job, clusterNow(context)), headers);
}

async function listJobs(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { filter, warnings } = readJobsQuery(request.query, clusterNow(context));
  const { uses } = readFields(OPERATIONS.list.query, request.query);
  const page = await context.backend.jobs.list(uses ? { ...filter, uses } : filter);
  const headers = { ...pageHeaders(page), ...zoneWarning(context, page.items) };
  const nowMs = clusterNow(context);
  const write = writerFor(request);
  const body = page.items.map((view) => write(view, nowMs));
  return withWarnings({ status: 200, headers, body, isPlain: page.items.every(isPlainJob) }, warnings);
}

async function listFires(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const range = readFiresQuery(request.query, await jobWallClock(context, request.name));
  const page = await backend.fires.list(request.name, range);
  if (page === undefined) throw unknownJob(request.name);
  return { status: 200, headers: pageHeaders(page), body: { items: page.items.map(writeFire), next: page.next } };
}
