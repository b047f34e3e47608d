/** Retries one run by its ID. An edited payload or inputs pass the same checks as those of a new run. */
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { isFinished, type RunOverrides } from '../../jobs/run.ts';
import { variablesOfRun } from '../../jobs/runs/run-executor.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import { missingParentsError } from '../failures/missing-parents.ts';
import { startReview } from '../failures/start-review.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, withWarnings } from '../request.ts';
import { requireJob } from '../require-job.ts';
import { payloadText, type RequestFields, readRequestedOverrides } from '../runs/overrides.ts';
import { admitOwnCommand } from '../runs/own-command.ts';
import { bodySource, prepareRun } from '../runs/prepare-run.ts';
import { repeatWarnings, stillOwedWarnings } from '../runs/repair-warnings.ts';
import { storePayload } from '../runs/store-payload.ts';
import { unknownRun } from '../runs/unknown-run.ts';
import { errorOf, expectResult, requestIdOf, submit } from '../submit.ts';
import { REPAIR_OPERATIONS } from './definitions.ts';
import { runToRepair } from './run-to-repair.ts';

const QUERY = REPAIR_OPERATIONS['run-retry'].query;

export async function retryRun(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { id } = request;
  const wanted = readRequestedOverrides(request);
  const isFromStart = readFields(QUERY, request.query).from_start === 'true';
  const { name, run } = await runToRepair(context, id);
  const { job: view } = await requireJob(context, name);
  const refusal = run && missingParentsError(run, view);
  if (refusal !== undefined) throw refusal;
  const edit = run && wanted ? await admitEdit(context, request, { job: fullJob(view.job), run }, wanted) : {};
  const edited = { ...(Object.keys(edit).length > 0 && { edit }), ...(isFromStart && { isFromStart }) };
  // An edit also applies to a retrying run, which may have succeeded by the time that the request is repeated.
  if (run !== undefined && Object.keys(edited).length === 0) requireFailure(run);
  const review = startReview(context, request);
  if (run !== undefined) await review.add([id], 'by-id');
  const intent = { type: 'settle-failures', name, action: 'replay', runs: [id], ...edited, ...review.options } as const;
  const own = { by: request.by, requestId: sha256Hex(JSON.stringify([requestIdOf(context, request), id])) };
  const body = JSON.stringify([payloadText(request), wanted?.['inputs'], ...(isFromStart ? [isFromStart] : [])]);
  const [outcome] = expectResult(await submit(context, own, intent, { body }), 'settled').outcomes;
  if (outcome?.type === 'refused') throw errorOf(outcome);
  if (outcome?.type !== 'retried') throw await unknownRun(context, id);
  const response = {
    status: 202,
    headers: {},
    body: { of: id, job: name, id: outcome.run, repeated: outcome.isRepeated },
  };
  const owed = outcome.isRepeated ? stillOwedWarnings(run?.repair) : [];
  return withWarnings(response, [...repeatWarnings(`run ${id}`, outcome.repeats), ...owed, ...review.warnings]);
}

function requireFailure({ id, state, phase }: RunView): void {
  if (isFinished(state) && state !== 'succeeded') return;
  const advice = phase === 'retrying' || phase === 'delayed' ? `; to end its wait: carillon run now ${id}` : '';
  throw new CodedError('conflict', `run ${id} has not failed: its phase is ${phase}${advice}`);
}

async function admitEdit(
  context: ApiContext,
  request: ApiRequest,
  { job, run: { change: overrides = {} } }: { readonly job: Job; readonly run: RunView },
  wanted: RequestFields,
): Promise<RunOverrides> {
  const keptInputs = { ...variablesOfRun(overrides), ...overrides.inputValues };
  const edit = { fields: wanted, payload: payloadText(request), source: bodySource(request), keptInputs };
  const { change: edited } = prepareRun(job, edit);
  return storePayload(context, job, await admitOwnCommand(context, job, edited));
}
