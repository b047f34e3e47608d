/** Reads and checks the field `then` of a batch: the job that starts when all its runs have ended. */
import { CodedError } from '../../base/errors.ts';
import { fullJob, type Job, type Json } from '../../jobs/job.ts';
import type { EnqueueOptions } from '../../jobs/runs/enqueue-options.ts';
import type { WallClock } from '../../jobs/schedule/time/instant.ts';
import { offsetAt } from '../../jobs/schedule/time/zone.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { FollowUpRequest } from '../../scheduler/state/model/intent.ts';
import { checkJson } from '../json.ts';
import { invalid, quotedName } from '../problem.ts';
import { invalidField } from '../query.ts';
import { type ApiContext, type ApiRequest, wallClockIn } from '../request.ts';
import { INHERITED_OPTIONS } from './inherited-options.ts';
import { type RequestFields, rawEnqueueOptions, readEnqueueOptions } from './overrides.ts';
import { overridesField, prepareNestedRun } from './prepare-run.ts';
import { storePayload } from './store-payload.ts';

export interface WrittenFollowUp {
  readonly wanted: Omit<FollowUpRequest, 'invalidRuns'>;
  readonly job: Job;
  /** The original JSON text of `then`. */
  readonly text: string;
}

const FIELDS = ['job', 'payload', 'inputs', 'only_if', ...Object.keys(INHERITED_OPTIONS)];
const ALLOWED = `the name of a job, or an object with ${FIELDS.join(', ')}`;

/** `text` is the original JSON text of `given`, since parsing may round numbers. */
export async function readFollowUp(
  context: ApiContext,
  request: ApiRequest,
  { given, text }: { readonly given: Json; readonly text: string },
): Promise<WrittenFollowUp> {
  checkJson(given);
  const fields = isJsonMap(given) ? given : { job: given };
  const { job: name, only_if: onlyIf = null } = fields;
  const unknown = Object.keys(fields).find((field) => !FIELDS.includes(field));
  if (typeof name !== 'string' || name === '' || unknown !== undefined) {
    const field = unknown === undefined ? 'then' : `then.${unknown}`;
    const message = unknown === undefined && name === undefined ? 'has no job' : 'is not allowed';
    throw invalid('the body', [{ field, value: null, allowed: ALLOWED, message }]);
  }
  // An empty option is none, but an empty condition is refused, because ignoring it would start the job.
  if (onlyIf !== null && onlyIf !== 'succeeded')
    throw invalidField('then.only_if', onlyIf, 'succeeded', 'is not allowed');
  const options = rawEnqueueOptions(fields);
  const found = await context.backend.jobs.toRun(name, true);
  if (found === undefined) throw new CodedError('not-found', `then: there is no job ${quotedName(name)}`);
  const job = fullJob(found.job);
  const clock = wallClockIn(context, found.zone);
  const enqueueOptions = readFollowUpOptions(options, clock, job, request);
  const overrides = await storePayload(context, job, prepareNestedRun(job, fields, text));
  const wanted: WrittenFollowUp['wanted'] = {
    name,
    offsetMs: offsetAt(clock.zone, clock.nowMs),
    ...overridesField(overrides),
    ...(Object.keys(enqueueOptions).length > 0 && { terms: enqueueOptions }),
    ...(onlyIf !== null && { needsSuccess: true }),
  };
  return { job, text, wanted };
}

function readFollowUpOptions(given: RequestFields, clock: WallClock, job: Job, { rights }: ApiRequest): EnqueueOptions {
  try {
    return readEnqueueOptions(given, clock, job, rights);
  } catch (error) {
    if (!(error instanceof CodedError && error.faults?.length)) throw error;
    const faults = error.faults.map((fault) => ({ ...fault, field: `then.${fault.field}` }));
    throw invalid('', faults);
  }
}
