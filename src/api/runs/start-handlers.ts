/** Handlers that start a run, cancel a run, and run an ad hoc command (`exec`). */
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { decodeText } from '../../base/text/decode.ts';
import { fullJob, shortJob } from '../../jobs/job.ts';
import { parseTags } from '../../jobs/placement/placement.ts';
import { type RunOverrides, withoutSupplied } from '../../jobs/run.ts';
import { KEPT_OPTIONS } from '../../jobs/runs/enqueue-options.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { CheckedVersion, Intent } from '../../scheduler/state/model/intent.ts';
import type { JobToRun, Submitted } from '../backend/backend.ts';
import { jobPath, writeJob } from '../job-json.ts';
import { afterWrite, readAfterWrite } from '../partial-write.ts';
import { invalid, problem } from '../problem.ts';
import { invalidField, readRunQuery } from '../query.ts';
import { withSuppliedTexts } from '../raw-inputs.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, wallClockIn, whileWaiting } from '../request.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';
import { withJobToRun } from './job-to-run.ts';
import {
  hasForeignBody,
  parseOverrides,
  payloadText,
  type RequestFields,
  rawEnqueueOptions,
  readBackfillTime,
  readEnqueueOptions,
  readRequestedOverrides,
} from './overrides.ts';
import { admitOverrides } from './payload-policy.ts';
import { writeFinishedRun } from './read-handlers.ts';

export const RUN_START_HANDLERS = {
  run: runJob,
  'run-stop': stopRun,
  exec: execCommand,
};

async function runJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const wanted = hasForeignBody(request) ? null : readRequestedOverrides(request);
  if (wanted === null) return runWithoutOverrides(context, request);
  return withJobToRun(context, request.name, (view, version) =>
    runWithOverrides(context, request, wanted, { view, version }),
  );
}

async function runWithOverrides(
  context: ApiContext,
  request: ApiRequest,
  wanted: RequestFields,
  { view, version }: { readonly view: JobToRun; readonly version: CheckedVersion },
): Promise<ApiResponse> {
  const { name } = request;
  const { scheduled_at: scheduledAt, ...given } = wanted;
  const clock = wallClockIn(context, view.zone);
  const time = scheduledAt === undefined ? {} : { scheduledAtMs: readBackfillTime(scheduledAt, clock) };
  const written = rawEnqueueOptions(wanted);
  const hasTerms = Object.keys(written).length > 0;
  const isKept = (field: string): boolean => KEPT_OPTIONS.some(([, { json }]) => json === field);
  if (scheduledAt !== undefined && !Object.keys(written).every(isKept))
    throw invalidField(
      'scheduled_at',
      scheduledAt,
      'scheduled_at without enqueue options',
      'cannot be used together with at, delay, priority or a key',
    );
  const terms = hasTerms ? { terms: readEnqueueOptions(written, clock, view.job, request.rights) } : {};
  const job = fullJob(view.job);
  const exact = withSuppliedTexts(job.inputs, given, () => decodeText(request.body, 'the body'));
  const parsed = parseOverrides(job, exact, payloadText(request));
  const change = admitOverrides(context, request, { job: name, requested: exact }, parsed);
  const isChanged = Object.keys(change).length > 0;
  return awaitRun(
    context,
    request,
    { type: 'run-job', name, ...(isChanged ? { change } : {}), ...time, ...terms, ...version },
    { written, parsed },
  );
}

/** Runs a job without overrides. If the job requires inputs, the error lists all that are missing. */
async function runWithoutOverrides(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  try {
    return await awaitRun(context, request, { type: 'run-job', name });
  } catch (error) {
    if (!(error instanceof CodedError) || error.code !== 'invalid') throw error;
    const view = (await context.backend.job(name))?.job;
    if (view !== undefined) parseOverrides(fullJob(view.job), {});
    throw error;
  }
}

/** If the run has already finished, returns its outcome. */
function stopRun(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return awaitRun(context, request, { type: 'stop-run', run: request.id });
}

/**
 * Submits the intent and, by default, waits for the run unless it is delayed. A client disconnect does not cancel the
 * run. For `written`, see `rawEnqueueOptions`. `parsed` are the overrides before `admitOverrides`, so that servers
 * with and without `--literal-payloads` recognise the same retries.
 */
async function awaitRun(
  context: ApiContext,
  request: ApiRequest,
  intent: Intent,
  { written = {}, parsed }: { readonly written?: object; readonly parsed?: RunOverrides } = {},
): Promise<ApiResponse> {
  const { wait, timeoutMs, again } = readRunQuery(request.query);
  const isWaiting = wait === undefined ? !(await isDelayed(context, intent)) : wait === 'true';
  const { backend, clock } = context;
  // Hash the overrides, since a retry must repeat them. Without any, the hashed text is empty, as in older builds.
  const { change, scheduledAtMs } = intent.type === 'run-job' ? intent : {};
  const terms = Object.keys(written).length === 0 ? [] : [written];
  const isPlain = change === undefined && scheduledAtMs === undefined && terms.length === 0;
  const body = isPlain ? '' : JSON.stringify([change && withoutSupplied(parsed ?? change), scheduledAtMs, ...terms]);
  if (!isWaiting)
    return runResponse(context, expectResult(await submit(context, request, intent, { body, again }), 'run'));
  return whileWaiting(context, async () => {
    const startedMs = clock.monotonic();
    const result = expectResult(await submit(context, request, intent, { body, again, waitMs: timeoutMs }), 'run');
    if (result.finished !== undefined || clock.monotonic() - startedMs < timeoutMs) return runResponse(context, result);
    // The wait timed out. The run may have started since it was accepted, so try to refresh its state.
    const newest = await backend.run(result.run.id).catch(() => undefined);
    return runResponse(context, { ...result, run: newest?.run ?? result.run });
  }).catch((error: unknown) => {
    const isRevoked = error instanceof CodedError && error.code === 'unauthorized';
    throw isRevoked
      ? afterWrite(error, 'the request was submitted while the token was valid, and is not undone')
      : error;
  });
}

async function isDelayed({ backend }: ApiContext, intent: Intent): Promise<boolean> {
  if (intent.type !== 'run-job' || intent.scheduledAtMs !== undefined) return false;
  const { atMs, delayMs } = intent.terms ?? {};
  if (atMs !== undefined) return true;
  return (delayMs ?? (await backend.jobToRun(intent.name, false))?.job.delayMs ?? 0) > 0;
}

async function runResponse(
  context: ApiContext,
  accepted: Extract<Submitted, { readonly type: 'run' }>,
): Promise<ApiResponse> {
  const { finished, isRepeated } = accepted;
  const { id, state, phase, job: name, beginsMs, workflow } = accepted.run;
  // `run` must come last in the body, where our client looks for it.
  const job = {
    ...writeJob(finished?.job ?? accepted.job, context.clock.now()),
    ...(isRepeated === true ? { repeated: true } : {}),
  };
  if (finished === null) return problem('not-found', `run ${id} is no longer retained: its job was deleted`);
  if (finished === undefined) {
    const headers = { Location: `${jobPath(name)}/runs/${id}` };
    const begins = state === 'delayed' && beginsMs !== undefined ? { begins_at: writeInstant(beginsMs) } : {};
    return { status: 202, headers, body: { ...job, run: { id, state, phase, workflow: workflow?.id, ...begins } } };
  }
  const run = await readAfterWrite(writeFinishedRun(context, finished));
  return { status: 200, headers: { Location: jobPath(name) }, body: { ...job, run } };
}

/** The built-in job that owns and retains the runs of `exec`. */
export const EXEC_JOB = fullJob({
  name: '_exec',
  displayName: 'lines run by carillon exec',
  schedule: '@manually',
  executor: 'shell',
  executorConfig: { command: 'true', shell: 'true' },
  targets: 1,
  // Each run can hold 64 KiB of command and input.
  keepRuns: 100,
});

async function execCommand(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const { command, ...rest } = readRequestedOverrides(request) ?? {};
  if (command === undefined) {
    const fault = { field: 'command', value: null, allowed: 'the command to run', message: 'is missing' };
    throw invalid('exec', [fault]);
  }
  const parsed = parseOverrides(EXEC_JOB, { command, ...rest }, payloadText(request));
  const change = admitOverrides(context, request, { job: EXEC_JOB.name, requested: rest }, parsed);
  const own = { ...request, name: EXEC_JOB.name, requestId: requestIdOf(context, request) };
  if ((await backend.jobToRun(EXEC_JOB.name, true)) === undefined) {
    const first = { ...own, requestId: sha256Hex(`${own.requestId} job`) };
    expectResult(await submit(context, first, { type: 'put-job', job: shortJob(EXEC_JOB), runOnCreate: false }), 'job');
  }
  const tags = parseTags(change.tags ?? null);
  // Without a count in the tags, run on one node rather than on all that match.
  const targets = tags.type === 'tags' && tags.count !== null ? null : 1;
  return awaitRun(context, own, { type: 'run-job', name: EXEC_JOB.name, change: { ...change, targets } });
}
