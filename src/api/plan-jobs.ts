/**
 * The `plan` operation: a dry run that shows what a list of jobs would change. Jobs are validated as for a put, except
 * that missing parents are left to the caller, who may create or delete them in another request.
 */
import { isJsonMap } from '../jobs/field-kinds.ts';
import { writeInstant } from '../jobs/instant.ts';
import { fullJob, type Job, type Json } from '../jobs/job.ts';
import { previewTimes } from '../jobs/preview.ts';
import { isAtLeast } from '../jobs/role.ts';
import { type SharedLimit, unknownLimit } from '../jobs/shared-limit.ts';
import { startsBy } from '../jobs/starts-by.ts';
import type { JobView } from '../scheduler/state/views.ts';
import type { Answer, ApiContext, Call } from './call.ts';
import { plannedChanges } from './job-changes.ts';
import { checkJson, type JsonOut } from './json-text.ts';
import { readList, writeRefusal } from './put-list.ts';
import { unknownFieldWarnings, withFieldNames } from './unknown-fields.ts';
import { refusalOf, wishOf } from './wanted-job.ts';

export async function planJobs(context: ApiContext, call: Call): Promise<Answer> {
  const { backend } = context;
  const documents = readList(call);
  // Do not show a change that the caller has just made through another server.
  await backend.catchUp();
  const { limits } = await backend.limits();
  const answers: JsonOut[] = [];
  for (const document of documents) {
    try {
      answers.push(await planJob(context, call, { document: checkJson(document), limits }));
    } catch (error) {
      answers.push(writeRefusal(document, error));
    }
  }
  return { status: 200, headers: {}, body: answers };
}

interface Planning {
  readonly document: Json;
  readonly limits: readonly SharedLimit[];
}

async function planJob(context: ApiContext, call: Call, { document, limits }: Planning): Promise<JsonOut> {
  const { backend } = context;
  const fields = isJsonMap(document) ? withFieldNames(document) : {};
  const name = fields['name'];
  const stored = typeof name === 'string' ? (await backend.job(name))?.job : undefined;
  const staysDisabled = stored?.job.disabled === true && !saysWhetherDisabled(fields);
  const wish = await wishOf(context, call, staysDisabled ? { ...fields, disabled: true } : document);
  const { full: job, warnings } = wish;
  await context.mayPut?.(wish);
  const lack = job.limits && unknownLimit(limits, job.limits);
  if (lack) throw refusalOf(wish, { code: 'invalid', message: lack, field: 'limits' });
  const calendar = context.backend.schedules.lackOf(job);
  if (calendar) throw refusalOf(wish, { code: 'invalid', message: calendar, field: 'calendars' });

  const before = stored && fullJob(stored.job);
  // Otherwise a viewer could confirm a guessed password by seeing no change.
  const seesAll = before === undefined || isAtLeast(call.rights?.role ?? 'admin', 'operator');
  const changes = plannedChanges(before, job).filter(({ secret }) => seesAll || secret !== true);
  const version = { name: job.name, modified_index: stored?.modifiedIndex ?? null };
  const kept = staysDisabled ? { disabled: true } : {};
  const parents = startsBy(job).parents.length === 0 ? {} : { parents: await storedAbove(context, job) };
  if (stored !== undefined && changes.length === 0) {
    const unknown = unknownFieldWarnings(fields);
    return {
      ...version,
      outcome: 'unchanged',
      ...kept,
      ...parents,
      ...(unknown.length === 0 ? {} : { warnings: unknown }),
    };
  }
  const after = nextTimes(context, job, stored);
  return {
    ...version,
    outcome: stored === undefined ? 'created' : 'changed',
    ...kept,
    ...parents,
    changes: changes.map((change) => ({ ...change })),
    next_before: before === undefined ? [] : nextTimes(context, before, stored).times,
    next_after: after.times,
    zone: after.zone,
    ...(warnings.length === 0 ? {} : { warnings }),
  };
}

/**
 * An operator may have disabled the job since its file was written. `disabled: false` is intentional in a handwritten
 * file, but not in one with a `modified_index`: `get` and `list` emit it for every job.
 */
function saysWhetherDisabled({ disabled = null, modified_index: version = null }: Readonly<Record<string, Json>>) {
  return disabled !== null && (disabled !== false || version === null);
}

/** A safety limit: parent chains are short, and the state machine rejects cycles. */
const ABOVE_MAX = 1_000;

/** Returns the job's stored ancestors. */
async function storedAbove({ backend }: ApiContext, job: Job): Promise<readonly string[]> {
  const above = new Set<string>();
  const left = [...startsBy(job).parents];
  for (let name = left.shift(); name !== undefined && above.size < ABOVE_MAX; name = left.shift()) {
    const parent = above.has(name) ? undefined : (await backend.job(name))?.job;
    if (parent === undefined) continue;
    above.add(name);
    left.push(...startsBy(parent.job).parents);
  }
  return [...above];
}

const TIMES = 3;

function nextTimes({ backend, clock }: ApiContext, job: Job, stored: JobView | undefined) {
  const nowMs = clock.now();
  const { defaultZone } = backend.facts();
  const source = backend.schedules.preview(job, { nowMs, defaultZone, anchorMs: stored?.anchorMs, before: stored });
  const { times } = previewTimes(source, TIMES);
  return { times: times.map(({ atMs }) => writeInstant(atMs)), zone: source.context.zone.zone };
}
