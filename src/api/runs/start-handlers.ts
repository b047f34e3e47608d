/** Handlers that start a run, cancel a run, and run an ad hoc command (`exec`). */

import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { fullJob, shortJob } from '../../jobs/job.ts';
import { EXEC_JOB_NAME } from '../../jobs/names.ts';
import { parseTags } from '../../jobs/placement/placement.ts';
import { RERUN_WARNING, UNKNOWN_RESULT_WARNING } from '../../jobs/runs/backfill.ts';
import { cancelOutcomeOf } from '../../jobs/runs/cancel-outcome.ts';
import { KEPT_OPTIONS } from '../../jobs/runs/enqueue-options.ts';
import { UNUSED_RETRY_WARNING } from '../../jobs/runs/retry.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import type { Warning } from '../../jobs/warning.ts';
import type { CheckedVersion, Intent } from '../../scheduler/state/model/intent.ts';
import type { Submitted } from '../backend.ts';
import { jobPath, writeJob } from '../job-json.ts';
import { afterWrite, readAfterWrite } from '../partial-write.ts';
import { invalid, problem } from '../problem.ts';
import { invalidField, readRunQuery } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  wallClockIn,
  whileWaiting,
  withWarnings,
} from '../request.ts';
import type { JobToRun } from '../state/readable-state.ts';
import { expectResult, isReusedId, requestIdOf, submit } from '../submit.ts';
import { hasUnusedRetry } from './check-options.ts';
import { fullJobOf, withJobToRun } from './job-to-run.ts';
import {
  compactPayload,
  isIgnoredBody,
  parseOverrides,
  payloadText,
  type RequestFields,
  rawEnqueueOptions,
  readBackfillTime,
  readEnqueueOptions,
  readRequestedOverrides,
} from './overrides.ts';
import { admitOwnCommand } from './own-command.ts';
import { bodySource, overridesField, prepareRun } from './prepare-run.ts';
import { writeFinishedRun } from './read-handlers.ts';
import { releasedBody } from './released-requests.ts';
import { traceHeadersOf, withoutTrace, withTrace } from './request-trace.ts';
import { requireCancelled } from './require-cancelled.ts';
import { storeInOrder, storePayload } from './store-payload.ts';

export const RUN_START_HANDLERS = {
  run: runJob,
  'run-stop': stopRun,
  exec: execCommand,
};

async function runJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const wanted = isIgnoredBody(request.body) ? null : readRequestedOverrides(request);
  if (wanted?.['scheduled_at'] === undefined && readRunQuery(request.query).missing === 'true')
    throw invalidField('missing', 'true', 'this parameter together with scheduled_at', 'requires scheduled_at');
  if (wanted === null) return runWithoutOverrides(context, request);
  const payload = payloadText(request);
  const sent = { wanted, payload, body: hashedBody(wanted, payload) };
  try {
    return await withJobToRun(context, request.name, (view, version) =>
      runWithOverrides(context, request, sent, { view, version }),
    );
  } catch (error) {
    if (request.requestId === undefined || !(error instanceof CodedError) || error.code !== 'invalid') throw error;
    // The request may have been accepted before its job was edited, or before its start time passed.
    const lookup = { type: 'run-job', name: request.name, isLookup: true } as const;
    const isLater = (wanted['at'] ?? wanted['delay'] ?? '') !== '';
    return awaitRun(context, request, lookup, { body: sent.body, isLater }).catch((other: unknown) => {
      throw isReusedId(other) ? error : other;
    });
  }
}

interface SentRun {
  readonly wanted: RequestFields;
  readonly payload: string | undefined;
  /** The result of `hashedBody`. */
  readonly body: string;
}

/** The fingerprint of a request, for idempotency. It depends neither on the job nor on the server's settings. */
function hashedBody(wanted: RequestFields, payload = ''): string {
  const { payload: _parsed, ...others } = wanted;
  const fields = Object.entries(withoutTrace(others)).filter(
    ([, value]) => !['""', '{}'].includes(JSON.stringify(value)),
  );
  return fields.length === 0 && payload === '' ? '' : `${JSON.stringify(fields)} ${compactPayload(wanted, payload)}`;
}

async function runWithOverrides(
  context: ApiContext,
  request: ApiRequest,
  { wanted, payload, body }: SentRun,
  { view, version }: { readonly view: JobToRun; readonly version: CheckedVersion },
): Promise<ApiResponse> {
  const { name } = request;
  const { scheduled_at: scheduledAt, ...fields } = wanted;
  const clock = wallClockIn(context, view.zone);
  const time = scheduledAt === undefined ? {} : { scheduledAtMs: readBackfillTime(scheduledAt, clock) };
  const isMissingOnly = readRunQuery(request.query).missing === 'true';
  const written = rawEnqueueOptions(wanted);
  const hasOptions = Object.keys(written).length > 0;
  const isKept = (field: string): boolean => KEPT_OPTIONS.some(([, { json }]) => json === field);
  if (scheduledAt !== undefined && !Object.keys(written).every(isKept))
    throw invalidField(
      'scheduled_at',
      scheduledAt,
      'scheduled_at without enqueue options',
      'cannot be used together with at, delay, priority or a key',
    );
  const options = hasOptions ? { terms: readEnqueueOptions(written, clock, view.job, request.rights) } : {};
  const job = fullJobOf(view);
  const { parsed, change: overrides } = prepareRun(job, { fields, payload, source: bodySource(request) });
  // A plain enqueue must not wait here, or later requests could overtake it.
  const isPlain = (overrides.executorConfig ?? overrides.tags) === undefined;
  const stored = { change: isPlain ? overrides : await admitOwnCommand(context, job, overrides) };
  await storeInOrder(context, job, [stored]);
  const response = await awaitRun(
    context,
    request,
    {
      type: 'run-job',
      name,
      ...overridesField(stored.change),
      ...time,
      ...options,
      ...version,
      ...(isMissingOnly && { isMissingOnly }),
    },
    { body, released: () => releasedBody(job, parsed, time.scheduledAtMs, written) },
  );
  return withWarnings(response, hasUnusedRetry(job, options.terms) ? [UNUSED_RETRY_WARNING] : []);
}

/** Runs a job without overrides. If the job requires inputs, the error lists all that are missing. */
async function runWithoutOverrides(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  await context.compression?.order.wait(name);
  try {
    return await awaitRun(context, request, { type: 'run-job', name });
  } catch (error) {
    if (!(error instanceof CodedError) || error.code !== 'invalid') throw error;
    const view = (await context.backend.jobs.get(name))?.job;
    if (view !== undefined) parseOverrides(fullJob(view.job), {});
    throw error;
  }
}

/** If the run has already finished, returns its outcome. */
function stopRun(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return awaitRun(context, request, { type: 'stop-run', run: request.id });
}

interface RunCall {
  readonly body?: string;
  /** Returns the text that old stored responses have hashed in place of `body` (`released-requests.ts`). */
  readonly released?: () => string;
  /** The request has a start time or a delay, although the intent does not. */
  readonly isLater?: boolean;
}

/** Submits the intent and, by default, waits for the run unless it is delayed. A disconnect does not cancel the run. */
async function awaitRun(
  context: ApiContext,
  request: ApiRequest,
  given: Intent,
  { body = '', released, isLater = false }: RunCall = {},
): Promise<ApiResponse> {
  const intent = given.type === 'run-job' ? withTrace(given, traceHeadersOf(request)) : given;
  const { wait, timeoutMs, again } = readRunQuery(request.query);
  const isWaiting = wait === undefined ? !isLater && !(await isDelayed(context, intent)) : wait === 'true';
  const { backend, clock } = context;
  const callerKey = intent.type === 'run-job' ? request.requestId : undefined;
  const surprises =
    again !== undefined && intent.type === 'run-job' ? await surprisesOf(context, intent.name, again) : [];
  const send = async (waitMs?: number): Promise<Extract<Submitted, { readonly type: 'run' }>> => {
    const result = await submit(context, request, intent, { body, again, waitMs, callerKey });
    if (result.type !== 'refused' || result.code !== 'request-id-reused' || released === undefined)
      return expectResult(result, 'run');
    return expectResult(await submit(context, request, intent, { body: released(), again, waitMs, callerKey }), 'run');
  };
  if (!isWaiting) return runResponse(context, intent, await send(), surprises);
  return whileWaiting(context, async () => {
    const startedMs = clock.monotonic();
    const result = await send(timeoutMs);
    if (result.finished !== undefined || clock.monotonic() - startedMs < timeoutMs)
      return runResponse(context, intent, result, surprises);
    // The wait timed out. The run may have started since it was accepted, so try to refresh its state.
    const newest = await backend.runs.get(result.run.id).catch(() => undefined);
    return runResponse(context, intent, { ...result, run: newest?.run ?? result.run }, surprises);
  }).catch((error: unknown) => {
    const isRevoked = error instanceof CodedError && error.code === 'unauthorized';
    throw isRevoked
      ? afterWrite(error, 'the request was submitted while the token was valid, and is not undone')
      : error;
  });
}

async function surprisesOf({ backend, clock }: ApiContext, job: string, failed: string): Promise<readonly Warning[]> {
  await backend.catchUp();
  // Unlike the review, this read waits until the state is on disk.
  await backend.jobs.get(job);
  const review = backend.selection.review(clock.now(), {});
  review.addRequest(job, failed);
  return review.warnings;
}

async function isDelayed({ backend }: ApiContext, intent: Intent): Promise<boolean> {
  if (intent.type !== 'run-job' || intent.scheduledAtMs !== undefined) return false;
  const { atMs, delayMs } = intent.terms ?? {};
  if (atMs !== undefined) return true;
  return (delayMs ?? (await backend.jobs.toRun(intent.name, false))?.job.delayMs ?? 0) > 0;
}

async function runResponse(
  context: ApiContext,
  intent: Intent,
  accepted: Extract<Submitted, { readonly type: 'run' }>,
  surprises: readonly Warning[],
): Promise<ApiResponse> {
  if (intent.type === 'stop-run') await requireCancelled(context, accepted.run);
  const { finished, isRepeated } = accepted;
  const { id, state, phase, job: name, beginsMs, workflow } = accepted.run;
  const warnings: Warning[] =
    intent.type === 'run-job' && accepted.run.isRerun && !isRepeated
      ? [intent.isMissingOnly || intent.scheduledAtMs === undefined ? UNKNOWN_RESULT_WARNING : RERUN_WARNING]
      : [];
  if (!isRepeated) warnings.push(...surprises);
  const isManual = intent.type === 'run-job' && intent.scheduledAtMs === undefined && !isRepeated;
  // The run is accepted, so a failed read must not fail the request.
  if (isManual && workflow?.id.startsWith(`${accepted.job.uid}-`) && !triggersOf(accepted.job.job).isScheduled)
    warnings.push(...(await context.backend.workflows.fedJoinWarnings(workflow.id).catch(() => [])));
  // `run` must come last in the body, where our client looks for it.
  const job = {
    ...writeJob(finished?.job ?? accepted.job, clusterNow(context)),
    ...(isRepeated === true ? { repeated: true } : {}),
    ...(intent.type === 'stop-run' && { cancel_outcome: cancelOutcomeOf(state, accepted.hadEnded === true) }),
  };
  if (finished === null) return problem('not-found', `run ${id} is no longer retained: its job was deleted`);
  if (finished === undefined) {
    const headers = { Location: `${jobPath(name)}/runs/${id}` };
    const begins = state === 'delayed' && beginsMs !== undefined ? { begins_at: writeInstant(beginsMs) } : {};
    return withWarnings(
      { status: 202, headers, body: { ...job, run: { id, state, phase, workflow: workflow?.id, ...begins } } },
      warnings,
    );
  }
  const run = await readAfterWrite(writeFinishedRun(context, finished));
  return withWarnings({ status: 200, headers: { Location: jobPath(name) }, body: { ...job, run } }, warnings);
}

/** The built-in job that owns and retains the runs of `exec`. */
export const EXEC_JOB = fullJob({
  name: EXEC_JOB_NAME,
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
  const run = { fields: { command, ...rest }, payload: payloadText(request) };
  const { parsed, change: given } = prepareRun(EXEC_JOB, run);
  const overrides = await admitOwnCommand(context, EXEC_JOB, given);
  const own = { ...request, name: EXEC_JOB.name, requestId: requestIdOf(context, request) };
  if ((await backend.jobs.toRun(EXEC_JOB.name, true)) === undefined) {
    const first = { ...own, requestId: sha256Hex(`${own.requestId} job`) };
    const put = { type: 'put-job', job: shortJob(EXEC_JOB), runOnCreate: false } as const;
    // The caller has not chosen this definition, which admins use too.
    expectResult(await submit({ ...context, admitJobs: undefined }, first, put), 'job');
  }
  const tags = parseTags(overrides.tags ?? null);
  // Without a count in the tags, run on one node rather than on all that match.
  const targets = tags.type === 'tags' && tags.count !== null ? null : 1;
  const stored = await storePayload(context, EXEC_JOB, { ...overrides, targets });
  // This job is never edited, so the hash of `released-requests.ts` is stable.
  const body = releasedBody(EXEC_JOB, { ...parsed, targets });
  return awaitRun(context, own, { type: 'run-job', name: EXEC_JOB.name, change: stored }, { body });
}
