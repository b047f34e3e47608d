/** Reads and checks the field `then` of a batch: the job that starts when all its runs have ended. */
import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { isRunType, RUN_TYPE_SYNTAX } from '../../jobs/runs/run-type.ts';
import { invalidField } from '../query.ts';
import { fullJob, type Job, type Json } from '../../jobs/job.ts';
import { offsetAt } from '../../jobs/schedule/time/zone.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { FollowUpRequest } from '../../scheduler/state/model/intent.ts';
import { checkJson } from '../json.ts';
import { invalid, quotedName } from '../problem.ts';
import { type ApiContext, type ApiRequest, requireFeatureLevel, wallClockIn } from '../request.ts';
import { changeField, prepareNestedRun } from './prepare-run.ts';
import { storePayload } from './store-payload.ts';

export interface WrittenFollowUp {
  readonly wanted: Omit<FollowUpRequest, 'invalidRuns'>;
  readonly job: Job;
  /** The original JSON text of `then`. */
  readonly text: string;
}

const ALLOWED = 'the name of a job, or an object with job, payload, inputs, type and only_if';

/** `text` is the original JSON text of `given`, since parsing may round numbers. */
export async function readFollowUp(
  context: ApiContext,
  request: ApiRequest,
  { given, text }: { readonly given: Json; readonly text: string },
): Promise<WrittenFollowUp> {
  checkJson(given);
  const fields = isJsonMap(given) ? given : { job: given };
  const { job: name, payload: _payload, inputs: _inputs, type = null, only_if: onlyIf = null, ...others } = fields;
  const [unknown] = Object.keys(others);
  if (typeof name !== 'string' || name === '' || unknown !== undefined) {
    const field = unknown === undefined ? 'then' : `then.${unknown}`;
    const message = unknown === undefined && name === undefined ? 'has no job' : 'is not allowed';
    throw invalid('the body', [{ field, value: null, allowed: ALLOWED, message }]);
  }
  const terms = await readTerms(context, type, onlyIf);
  const found = await context.backend.jobs.toRun(name, true);
  if (found === undefined) throw new CodedError('not-found', `then: there is no job ${quotedName(name)}`);
  const job = fullJob(found.job);
  const change = await storePayload(context, job, prepareNestedRun(context, request, job, fields, text));
  const { zone, nowMs } = wallClockIn(context, found.zone);
  return { job, text, wanted: { name, offsetMs: offsetAt(zone, nowMs), ...changeField(change), ...terms } };
}

async function readTerms(
  context: ApiContext,
  type: Json,
  onlyIf: Json,
): Promise<Pick<FollowUpRequest, 'runType' | 'needsSuccess'>> {
  // As for a run, an empty type is none. An empty condition is refused, because ignoring it would start the job.
  if (type !== null && type !== '' && !isRunType(type))
    throw invalidField('then.type', type, RUN_TYPE_SYNTAX, 'is not allowed');
  if (onlyIf !== null && onlyIf !== 'succeeded')
    throw invalidField('then.only_if', onlyIf, 'succeeded', 'is not allowed');
  if (isRunType(type)) await requireFeatureLevel(context, 'then.type', levelOf('run-types'));
  if (onlyIf !== null) await requireFeatureLevel(context, 'then.only_if', levelOf('run-policies'));
  return { ...(isRunType(type) && { runType: type }), ...(onlyIf !== null && { needsSuccess: true }) };
}
