/**
 * The `plan` operation: a dry run that shows what a list of jobs would change. Jobs are validated as for a put, except
 * that missing parents are left to the caller, who may create or delete them in another request.
 */

import { fullJob, type Job, type Json } from '../../jobs/job.ts';
import { describeKept } from '../../jobs/kept-values.ts';
import { unknownLimit } from '../../jobs/placement/concurrency-limit.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { previewTimes } from '../../jobs/schedule/preview.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { checkJson, type JsonOut } from '../json.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { plannedChanges } from './job-diff.ts';
import { JoinChecker } from './join-warnings.ts';
import { type PlanRequest, readPlanRequest } from './plan-request.ts';
import { jobError, plannedWarnings, prepareJob } from './prepare-job.ts';
import { writeRejectedJob } from './put-list.ts';
import { withFieldNames } from './unknown-fields.ts';

export async function planJobs(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { documents, ...assumed } = await readPlanRequest(context.backend, request);
  const answers: JsonOut[] = [];
  const joins = new JoinChecker(context);
  for (const document of documents) {
    try {
      answers.push(await planJob(context, request, { document: checkJson(document), joins, ...assumed }));
    } catch (error) {
      answers.push(writeRejectedJob(document, error));
    }
  }
  return { status: 200, headers: {}, body: answers };
}

interface Planning extends Omit<PlanRequest, 'documents'> {
  readonly document: Json;
  readonly joins: JoinChecker;
}

async function planJob(context: ApiContext, request: ApiRequest, planning: Planning): Promise<JsonOut> {
  const { document, limits, schedules } = planning;
  const { backend } = context;
  const fields = isJsonMap(document) ? withFieldNames(document) : {};
  const name = fields['name'];
  const stored = typeof name === 'string' ? (await backend.jobs.get(name))?.job : undefined;
  const staysDisabled = stored?.job.disabled === true && !setsDisabled(fields);
  const prepared = await planning.joins.check(
    await prepareJob(context, request, staysDisabled ? { ...fields, disabled: true } : document, planning),
  );
  const { full: job } = prepared;
  const keptNotes = prepared.keptFields.map(describeKept);
  const warnings = [...(await plannedWarnings(context, prepared, stored)), ...keptNotes];
  await context.mayPut?.(prepared);
  const missingLimit = job.limits && unknownLimit(limits, job.limits);
  if (missingLimit) throw jobError(prepared, { code: 'invalid', message: missingLimit, field: 'limits' });
  const calendar = schedules.lackOf(job);
  if (calendar) throw jobError(prepared, { code: 'invalid', message: calendar, field: 'calendars' });

  const before = stored && fullJob(stored.job);
  // Hide secret changes below the operator role, or a viewer could confirm a guessed password by seeing no change.
  const seesAll = before === undefined || isAtLeast(request.rights?.role ?? 'admin', 'operator');
  const changes = plannedChanges(before, job).filter(({ secret }) => seesAll || secret !== true);
  const version = { name: job.name, modified_index: stored?.modifiedIndex ?? null };
  const kept = staysDisabled ? { disabled: true } : {};
  const parents = triggersOf(job).parents.length === 0 ? {} : { parents: await storedAncestors(context, job) };
  if (stored !== undefined && changes.length === 0) {
    return {
      ...version,
      outcome: 'unchanged',
      ...kept,
      ...parents,
      ...(keptNotes.length === 0 ? {} : { warnings: keptNotes }),
    };
  }
  const after = nextTimes(context, schedules, job, stored);
  return {
    ...version,
    outcome: stored === undefined ? 'created' : 'changed',
    ...kept,
    ...parents,
    changes: changes.map((change) => ({ ...change })),
    next_before: before === undefined ? [] : nextTimes(context, backend.schedules, before, stored).times,
    next_after: after.times,
    zone: after.zone,
    ...(warnings.length === 0 ? {} : { warnings }),
  };
}

/**
 * Whether the document sets `disabled` on purpose; if not, a job that an operator disabled stays disabled. `disabled:
 * false` does not count in an exported document (one with a `modified_index`), since exports contain it for every job.
 */
function setsDisabled({ disabled = null, modified_index: version = null }: Readonly<Record<string, Json>>) {
  return disabled !== null && (disabled !== false || version === null);
}

/** A safety limit: parent chains are short, and the state machine rejects cycles. */
const ANCESTORS_MAX = 1_000;

async function storedAncestors({ backend }: ApiContext, job: Job): Promise<readonly string[]> {
  const ancestors = new Set<string>();
  const left = [...triggersOf(job).parents];
  for (let name = left.shift(); name !== undefined && ancestors.size < ANCESTORS_MAX; name = left.shift()) {
    const parent = ancestors.has(name) ? undefined : (await backend.jobs.get(name))?.job;
    if (parent === undefined) continue;
    ancestors.add(name);
    left.push(...triggersOf(parent.job).parents);
  }
  return [...ancestors];
}

const TIMES = 3;

function nextTimes({ backend, clock }: ApiContext, schedules: Schedules, job: Job, stored: JobView | undefined) {
  const nowMs = clock.now();
  const { defaultZone } = backend.cluster.facts();
  const source = schedules.preview(job, { nowMs, defaultZone, anchorMs: stored?.anchorMs, before: stored });
  const { times } = previewTimes(source, TIMES);
  return { times: times.map(({ atMs }) => writeInstant(atMs)), zone: source.context.zone.zone };
}
