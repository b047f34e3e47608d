/** Prepares a job document for saving: validates it against the cluster's settings and collects warnings. */

import { definedFields } from '../../base/defined-fields.ts';
import { type CodedError, jobSubject } from '../../base/errors.ts';
import { decodeText } from '../../base/text/decode.ts';
import { MASK } from '../../base/text/mask.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { inheritableWarnings } from '../../jobs/field-warnings.ts';
import { type Job, type Json, shortJob } from '../../jobs/job.ts';
import type { JobCheckContext } from '../../jobs/job-check.ts';
import { isHoldingAt, releasesHeldRuns } from '../../jobs/pause.ts';
import { limitWarnings, type SharedLimit } from '../../jobs/placement/concurrency-limit.ts';
import { wordsNotes } from '../../jobs/schedule/schedule-words.ts';
import { maskedSecrets, plainSecrets } from '../../jobs/secrets/plain-secrets.ts';
import { withShortReferences } from '../../jobs/secrets/references.ts';
import { isManualOnly, parentField, triggersOf } from '../../jobs/triggers.ts';
import { isJsonMap, type JsonMap } from '../../jobs/values/field-types.ts';
import { requiredInputs } from '../../jobs/values/inputs.ts';
import type { Warning } from '../../jobs/warning.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import type { DesiredJob, Refusal } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { jobSkipWarnings } from '../calendars/skip-warnings.ts';
import { parseJson } from '../json.ts';
import { channelWarnings, ownerWarnings } from '../notifications/handlers.ts';
import { invalid } from '../problem.ts';
import { readFields } from '../query.ts';
import { withRawOptions } from '../raw-options.ts';
import { type ApiContext, type ApiRequest, isPresent } from '../request.ts';
import { secretWarnings } from '../secrets/handlers.ts';
import { errorOf } from '../submit.ts';
import { checkCommand } from './check-command.ts';
import { lookupOf, withJobDefaults } from './choose-defaults.ts';
import { PUT_PARAMS } from './definitions.ts';
import { hasLocalTimes } from './document-times.ts';
import { droppedFieldWarnings, gatedFieldWarnings } from './dropped-fields.ts';
import { type DocumentContext, readJobDocument } from './job-document.ts';
import { JoinChecker } from './join-warnings.ts';
import { anchorOfNext } from './keep-next.ts';
import { refuseMistakes, wasStoredBefore } from './mistakes.ts';
import { withFieldNames } from './unknown-fields.ts';

export interface PreparedJob extends DesiredJob {
  readonly full: Job;
  readonly warnings: readonly string[];
  /** The omitted fields whose stored values are kept. */
  readonly keptFields: readonly string[];
  /** If the job is a join, `JoinChecker` chooses its `after_match`. */
  readonly choosesMatch: boolean;
  /** The document has an explicit `on_pause: run`. */
  readonly runsWhilePaused: boolean;
}

type PreparedRequest = ApiRequest & Pick<JobCheckContext, 'awaitsWorkers'>;

export function desiredJob(prepared: PreparedJob): DesiredJob {
  const { job, runOnCreate, expectedIndex, assumesDefaults, assumesKept, anchorMs, remains } = prepared;
  return { job, runOnCreate, ...definedFields({ expectedIndex, assumesDefaults, assumesKept, anchorMs, remains }) };
}

export async function readPreparedJob(context: ApiContext, request: PreparedRequest): Promise<PreparedJob> {
  const document = withRawOptions(parseJson(request.body), () => decodeText(request.body, 'the body'));
  return new JoinChecker(context).check(await prepareJob(context, request, document));
}

export async function prepareJob(
  context: ApiContext,
  request: PreparedRequest,
  document: Json,
  assumed?: { readonly limits: readonly SharedLimit[]; readonly schedules: Schedules },
): Promise<PreparedJob> {
  const { backend, zones, executors: own, programs, clock, messages } = context;
  const { defaultZone, nodes, executors: others } = backend.cluster.facts();
  const executors = [...new Set([...own, ...others])];
  const known = programs === undefined ? {} : { programs };
  const stored = hasLocalTimes(document) ? await storedTimes(context, request, document) : {};
  const { awaitsWorkers = false } = request;
  const checking = { ...known, ...stored, zones, executors, defaultZone, nodes, awaitsWorkers, nowMs: clock.now() };
  const fields = isJsonMap(document) ? withFieldNames(document) : {};
  const resolved = await withJobDefaults(context, request, document);
  const { job: given, warnings } = readJobDocument(
    resolved.document,
    { ...checking, withoutTrigger: await meaningOfNoTrigger(context, request, fields) },
    request.name === '' ? undefined : request.name,
  );
  const executorConfig = given.executorConfig && withShortReferences(given.executor, given.executorConfig);
  const job = { ...given, executorConfig, ...resolved.stamp };
  const mistakes = await refuseMistakes(context, request, fields, job);
  if (job.inputs !== null) await refuseMaskedDefaults(context, job);
  // Another server may just have stored the receiver.
  if (channelWarnings(job, messages).length > 0) await messages.load().catch(() => {});
  else if (job.ownerEmail !== '') await messages.load(backend.tokens.recordsIndex()).catch(() => {});
  const isRunAsked = isPresent(request.query, 'runoncreate');
  const whyNot = isRunAsked ? whyNotRun(job) : undefined;
  const notRun = whyNot === undefined ? [] : [`${whyNot}, so runoncreate does not run it`];
  const keepsNext = hasKeepNext(request) && isJsonMap(document);
  const anchorMs = keepsNext ? anchorOfNext(job.schedule, document['next'], checking.nowMs) : undefined;
  const commandWarning = await checkCommand(context, request, job);
  const reading = wordsNotes(fields['schedule'], job.schedule);
  // A file that is applied again need not explain its words again.
  const isNewReading = reading.length > 0 && (await backend.workflows.job(job.name))?.schedule !== job.schedule;
  return {
    ...definedFields({ anchorMs }),
    job: shortJob(job),
    full: job,
    keptFields: resolved.keptFields ?? [],
    choosesMatch: resolved.choosesMatch === true,
    ...resolved.assumed,
    runsWhilePaused: fields['on_pause'] === 'run',
    runOnCreate: isRunAsked && whyNot === undefined,
    warnings: [
      ...(isNewReading ? reading : []),
      ...mistakes,
      ...(warnings.length === 0 ? [] : await withoutInherited(context, job, warnings)),
      ...(job.limits === null ? [] : limitWarnings(assumed?.limits ?? backend.cluster.storedLimits(), job.limits)),
      ...(assumed ?? backend).schedules.calendarWarnings(job, checking.nowMs),
      ...(await jobSkipWarnings(context, (assumed ?? backend).schedules, job)),
      ...channelWarnings(job, messages),
      ...ownerWarnings(job, messages),
      ...secretWarnings(context, job),
      ...(job.approveWithinMs === null ? [] : await newGateWarnings(context, job)),
      ...(resolved.warnings ?? []),
      ...notRun,
      ...(commandWarning === undefined ? [] : [commandWarning]),
    ],
  };
}

/** A save replaces the whole job, so a forgotten schedule would silently stop it. An empty one is always refused. */
async function meaningOfNoTrigger(
  context: ApiContext,
  request: ApiRequest,
  fields: JsonMap,
): Promise<DocumentContext['withoutTrigger']> {
  const name = fields['name'] ?? request.name;
  if ((fields['schedule'] ?? null) !== null || typeof name !== 'string') return undefined;
  const { job: stored } = await lookupOf(context, request)(name);
  return stored === null || isManualOnly(stored) ? 'manual' : 'refused';
}

async function withoutInherited(
  { backend }: ApiContext,
  job: Job,
  warnings: readonly string[],
): Promise<readonly string[]> {
  const inheritable = inheritableWarnings(job);
  // Unlike the read of its schedules, this lookup does not throw for a job outside the token's scope.
  if (inheritable.length === 0 || (await backend.workflows.job(job.name)) === undefined) return warnings;
  const schedules = await backend.queueSchedules.of(job.name);
  return schedules?.isAllInheriting ? warnings.filter((warning) => !inheritable.includes(warning)) : warnings;
}

/** An approval precedes the creation of a run, so a new `approve_within` cannot hold existing runs back. */
async function newGateWarnings({ backend }: ApiContext, { name }: Job): Promise<readonly string[]> {
  const stored = await backend.workflows.job(name);
  if (stored === undefined || stored.approveWithinMs !== null) return [];
  const { activeRuns = 0, schedules = 0 } = (await backend.jobs.contents(name)) ?? {};
  const runs = `${pluralize(activeRuns, 'existing run')} will start or continue without an approval: see carillon run list --job ${name}`;
  return [
    ...(activeRuns > 0 ? [`approve_within applies only to new runs; ${runs}`] : []),
    ...(schedules > 0 ? [`with approve_within, its ${pluralize(schedules, 'queue schedule')} can start no runs`] : []),
  ];
}

/** A job exported with a viewer token must not overwrite real defaults. Otherwise `***` is a valid placeholder. */
async function refuseMaskedDefaults({ backend }: ApiContext, { name, inputs }: Job): Promise<void> {
  const masked = maskedSecrets('inputs', inputs as Json);
  if (masked.length === 0) return;
  const stored = ((await backend.jobs.get(name))?.job.job.inputs ?? null) as Json;
  const [secrets, placeholders] = [plainSecrets('inputs', stored), maskedSecrets('inputs', stored)];
  const field = masked.find((path) => secrets.includes(path) && !placeholders.includes(path));
  if (field === undefined) return;
  const allowed = `the secret, or \${secret:NAME} for one that is stored`;
  throw invalid(jobSubject(name), [{ field, value: MASK, allowed, message: 'is a masked secret, not the real value' }]);
}

function whyNotRun(job: Job): string | undefined {
  if (job.disabled && triggersOf(job).isScheduled) return 'the job is disabled';
  if (job.approveWithinMs !== null) return 'the job requires an approval';
  const [missing] = requiredInputs(job.inputs);
  return missing === undefined ? undefined : `the job needs a value for its input ${missing}`;
}

function hasKeepNext({ query }: ApiRequest): boolean {
  return readFields({ keep_next: PUT_PARAMS.keep_next }, query).keep_next === 'true';
}

async function storedTimes(
  { backend }: ApiContext,
  request: ApiRequest,
  document: Json,
): Promise<Pick<DocumentContext, 'stored' | 'keepsCycles'>> {
  const fields = withFieldNames({ name: request.name, ...(document as JsonMap) });
  const { name } = fields;
  const view = typeof name === 'string' ? (await backend.jobs.get(name))?.job : undefined;
  const keepsCycles = hasKeepNext(request) || wasStoredBefore(request, fields, view);
  return view === undefined ? { keepsCycles } : { keepsCycles, stored: { ...view.job, zone: view.zone } };
}

export function warningsOf(
  context: ApiContext,
  { full, warnings, runsWhilePaused }: PreparedJob,
  { job, hasReleasedRuns, hold }: JobView,
): readonly Warning[] {
  return [
    ...warnings,
    ...droppedFieldWarnings(context, full, job),
    ...(hasReleasedRuns ? [RELEASES_HELD_RUNS] : []),
    ...(runsWhilePaused && isHoldingAt(hold, context.clock.now()) ? [STILL_HELD] : []),
  ];
}

/** Like `warningsOf`, for a dry run. */
export async function plannedWarnings(
  context: ApiContext,
  { job, full, warnings, runsWhilePaused }: PreparedJob,
  stored: JobView | undefined,
): Promise<readonly string[]> {
  const releasesRuns = stored !== undefined && releasesHeldRuns(stored.job, full, stored, context.clock.now());
  return [
    ...warnings,
    ...(await gatedFieldWarnings(context, job)),
    ...(releasesRuns ? [RELEASES_HELD_RUNS] : []),
    ...(runsWhilePaused && isHoldingAt(stored?.hold, context.clock.now()) ? [STILL_HELD] : []),
  ];
}

const STILL_HELD =
  'the pause still holds new runs, despite on_pause: run; to start them, resume the job, or pause it with hold=false in the API';
const RELEASES_HELD_RUNS =
  'the job is paused, but without on_pause: hold its held runs start if they were enqueued during the pause: keep that field until the pause ends';

/** The state machine does not say which parent is missing, so look it up. */
export async function putError({ backend }: ApiContext, prepared: PreparedJob, refusal: Omit<Refusal, 'type'>) {
  const missing: string[] = [];
  if (refusal.code === 'invalid' && refusal.field === undefined)
    for (const parent of triggersOf(prepared.full).parents)
      if ((await backend.jobs.get(parent)) === undefined) missing.push(parent);
  return jobError(prepared, refusal, missing.length === 0 ? undefined : missing);
}

export function jobError(
  { full }: PreparedJob,
  refusal: Omit<Refusal, 'type'>,
  parents = triggersOf(full).parents,
): CodedError {
  const { code, message, field } = refusal;
  if (code !== 'invalid') return errorOf(refusal);
  const fault =
    field !== undefined
      ? {
          field,
          value: Array.isArray(full[field]) ? full[field].join(', ') : full[field],
          allowed: `${field} that are there`,
        }
      : {
          field: parentField(full),
          value: parents.join(', '),
          allowed: 'the name of another job that is stored and does not descend from this one',
        };
  return invalid(jobSubject(full.name), [{ ...fault, message }]);
}
