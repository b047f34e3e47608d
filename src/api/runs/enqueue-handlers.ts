/** Handlers that enqueue a list of runs. */

import type { Writable } from '../../base/defined-fields.ts';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { membersOf, partsOf } from '../../base/json/json-parts.ts';
import { JsonText } from '../../base/json/json-text.ts';
import { pause } from '../../base/system-clock.ts';
import { equivalentOf } from '../../base/text/foreign-names.ts';
import type { Json } from '../../jobs/job.ts';
import { JOB_DEFAULTS } from '../../jobs/job-fields.ts';
import { UNUSED_RETRY_WARNING } from '../../jobs/runs/retry.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { Warning } from '../../jobs/warning.ts';
import type { Intent, ListedOutcome, ManyRuns } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { ListOrder } from '../../scheduler/state/runs/list-order.ts';
import { LEADER_HEADER } from '../http-constants.ts';
import { checkJson, type JsonOut, parseBody, RawJson, readBody, writeJson } from '../json.ts';
import { BATCH_RUN_PARAMS } from '../operation-definition.ts';
import { afterWrite, isRefusal } from '../partial-write.ts';
import { invalid, problem } from '../problem.ts';
import { listProblem } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, wallClockIn } from '../request.ts';
import type { JobToRun } from '../state/readable-state.ts';
import { errorOf, expectResult, isReusedId, requestIdOf, submit } from '../submit.ts';
import { hasUnusedRetry } from './check-options.ts';
import { readFollowUp, type WrittenFollowUp } from './follow-up.ts';
import { fullJobOf, mayBeOutdated, withJobToRun } from './job-to-run.ts';
import { rawEnqueueOptions, readEnqueueOptions } from './overrides.ts';
import { overridesField, prepareNestedRun } from './prepare-run.ts';
import { countRefusedRuns, listResponse } from './refused-runs.ts';
import { releasedItem } from './released-requests.ts';
import { tracedPart, withoutTrace } from './request-trace.ts';
import { type Part, splitAsReleased, splitRuns, type WrittenRun } from './split-runs.ts';
import { storeInOrder } from './store-payload.ts';

export const ENQUEUE_HANDLERS = { 'run-many': runMany, enqueue };

const RUNS_MAX = 10_000;
/** Runs parsed before yielding to other requests. */
const RUNS_PER_YIELD = 200;
const RUN_FIELDS = Object.keys(BATCH_RUN_PARAMS);

type Run = ManyRuns['runs'][number];

type ListKind = Pick<ManyRuns, 'isUnbatched'>;

interface WrittenList {
  readonly given: readonly Json[];
  readonly written: readonly WrittenRun[];
  readonly kind: ListKind;
  readonly found: JobToRun;
  readonly followUp?: WrittenFollowUp | undefined;
}

interface RunList extends WrittenList {
  readonly requestId: string;
  /** By position in the request; null until the run's part has been submitted. */
  readonly answers: JsonOut[];
  /** The valid runs, by position. */
  readonly runs: ReadonlyMap<number, Run>;
  readonly parts: Part[];
  readonly order: ListOrder;
}

interface SubmittedList {
  readonly batch: string;
  readonly runs: readonly JsonOut[];
  readonly followUp: string | undefined;
  /** How many ended runs the job retains at most. */
  readonly retainedMax: number;
  /** False if a later part was refused. */
  readonly isWhole: boolean;
  readonly warnings: readonly Warning[];
}

async function runMany(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { batch, runs, followUp, retainedMax, isWhole, warnings: ofRuns } = await submitList(context, request, {});
  const skipped = followUp === undefined ? '' : `, and '${followUp}' will not start`;
  const warnings = isWhole ? ofRuns : [`batch ${batch} is incomplete: it stays open for an hour${skipped}`];
  if (followUp === undefined) return listResponse(context.metrics, runs, { batch }, warnings);
  const tooMany = `job '${request.name}' retains only ${retainedMax} results, so '${followUp}' will not find all of them: raise keep_results`;
  const fields = { batch, follow_up: followUp };
  return listResponse(
    context.metrics,
    runs,
    fields,
    isWhole && runs.length > retainedMax ? [tooMany, ...warnings] : warnings,
  );
}

async function enqueue(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { runs, warnings } = await submitList(context, request, { isUnbatched: true });
  const response = listResponse(context.metrics, runs, {}, warnings);
  return { ...response, headers: { ...response.headers, [LEADER_HEADER]: String(context.backend.isLeading()) } };
}

async function submitList(context: ApiContext, request: ApiRequest, kind: ListKind): Promise<SubmittedList> {
  const { given, next } = readRuns(request);
  const written = partsOf(textOf(request, 'runs')).map((text, place) => ({
    text,
    payload: opaquePayload(given[place]),
  }));
  const text = next === null ? '' : textOf(request, 'then');
  const followUp = next === null ? undefined : await readFollowUp(context, request, { given: next, text });
  const requestId = requestIdOf(context, request);
  // The first part confirms the job's version for the whole request. Once it is stored, nothing may be repeated.
  const { list, batch, job } = await withJobToRun(context, request.name, async (found, version) => {
    const { answers, runs, parts } = await readList(context, request, { given, written, kind, found, followUp });
    const list = { given, written, kind, found, requestId, followUp, answers, runs, parts, order: new ListOrder() };
    try {
      return { list, job: found.job, batch: await submitPart(context, request, list, 0, version) };
    } catch (error) {
      const isRetried = version.checkedIndex !== undefined && mayBeOutdated(error);
      if (error instanceof CodedError && !isRetried) countRefusedRuns(context.metrics, error.code, unsent(list).length);
      throw error;
    }
  });
  const isWhole = list.parts.length === 1 || (await submitLaterParts(context, request, list, batch));
  const { keepRuns = JOB_DEFAULTS.keepRuns, keepResults = JOB_DEFAULTS.keepResults } = job;
  const retainedMax = Math.max(keepRuns, keepResults);
  return {
    batch,
    runs: list.answers,
    followUp: followUp?.wanted.name,
    retainedMax,
    isWhole,
    warnings: retryWarnings(list),
  };
}

function retryWarnings({ found, runs }: RunList): readonly Warning[] {
  const job = fullJobOf(found);
  for (const { terms: options } of runs.values()) if (hasUnusedRetry(job, options)) return [UNUSED_RETRY_WARNING];
  return [];
}

/** Returns false if a part is refused. The parts after it are then refused too, so that no run overtakes it. */
async function submitLaterParts(
  context: ApiContext,
  request: ApiRequest,
  list: RunList,
  batch: string,
): Promise<boolean> {
  const { parts, answers, requestId, kind } = list;
  try {
    for (let number = 1; number < parts.length; number += 1)
      await submitPart(context, request, list, number, batch === '' ? {} : { batch });
    return true;
  } catch (error) {
    const left = unsent(list);
    if (!isRefusal(error) && !(kind.isUnbatched === true && mayBeOutdated(error))) {
      if (error instanceof CodedError) countRefusedRuns(context.metrics, error.code, left.length);
      const stored = `the first ${left[0]} of ${answers.length} runs were processed`;
      throw afterWrite(error, `${stored}: repeat the request with the request ID ${requestId} to complete it`);
    }
    const refused = refusal(error);
    for (const index of left) answers[index] = refused;
    return false;
  }
}

/** The positions of the valid runs whose parts have not been stored. */
function unsent({ answers }: RunList): readonly number[] {
  return [...answers.keys()].filter((index) => answers[index] === null);
}

async function readList(
  context: ApiContext,
  request: ApiRequest,
  { given, written, kind, found, followUp }: WrittenList,
): Promise<Pick<RunList, 'answers' | 'runs' | 'parts'>> {
  const view = { zone: found.zone, job: fullJobOf(found) };
  const answers: JsonOut[] = given.map(() => null);
  const runs = new Map<number, Writable<Run>>();
  for (const [index, one] of given.entries()) {
    if (index % RUNS_PER_YIELD === RUNS_PER_YIELD - 1) await pause();
    try {
      const run = readRun(context, request, view, { given: checkJson(one), text: written[index]?.text ?? '' });
      // Submitting checks this too, but would refuse the other calls as well.
      if (kind.isUnbatched === true) context.mayRun?.(found.job, run.change);
      runs.set(index, run);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      answers[index] = refusal(error);
    }
  }
  // A failed upload fails the whole request, so that a repeat is split in the same way.
  await storeInOrder(context, view.job, runs.values());
  return { answers, runs, parts: splitRuns([...runs.keys()], written, followUp?.text ?? '') };
}

type Position = Pick<ManyRuns, 'batch' | 'checkedIndex' | 'isLookup'>;

/** Fills in the answers of one part, and returns the batch ID. Adopts the parts of an earlier copy of the request. */
async function submitPart(
  context: ApiContext,
  request: ApiRequest,
  list: RunList,
  number: number,
  position: Position,
): Promise<string> {
  try {
    return await sendPart(context, request, list, number, position);
  } catch (error) {
    for (const rest of isReusedId(error) ? earlierSplits(list, number) : []) {
      const parts = [...list.parts.slice(0, number), ...rest];
      try {
        const batch = await sendPart(context, request, { ...list, parts }, number, { isLookup: true });
        list.parts.splice(0, list.parts.length, ...parts);
        return batch;
      } catch (other) {
        if (!isReusedId(other)) throw other;
      }
    }
    throw error;
  }
}

/** The parts from `number` on, as old stored responses have them, and as they were before an edit made runs invalid. */
function earlierSplits({ written, found, followUp, runs, parts }: RunList, number: number): readonly Part[][] {
  const job = fullJobOf(found);
  const rest = [...written.keys()].slice((parts[number - 1]?.at(-1) ?? -1) + 1);
  const valid = rest.filter((place) => runs.has(place));
  const head = followUp === undefined ? '""' : releasedItem(followUp.job, followUp.wanted);
  return [
    splitAsReleased(valid, (place) => releasedItem(job, runs.get(place) ?? {}), number === 0 ? head : ''),
    splitRuns(rest, written, number === 0 ? (followUp?.text ?? '') : ''),
  ];
}

async function sendPart(
  context: ApiContext,
  request: ApiRequest,
  { given, kind, requestId, answers, runs: valid, parts, followUp, order }: RunList,
  number: number,
  position: Position,
): Promise<string> {
  const places = parts[number] as Part;
  const isLookup = position.isLookup === true || places.some((place) => !valid.has(place));
  const runs = isLookup
    ? []
    : tracedPart(
        request,
        places.map((place) => order.mark(valid.get(place) as Run)),
      );
  const isLast = number === parts.length - 1;
  const first = number === 0 ? followUp : undefined;
  const intent: Writable<Extract<Intent, ManyRuns>> = { type: 'run-jobs', name: request.name, runs, isLast };
  Object.assign(intent, kind, position);
  if (isLookup) intent.isLookup = true;
  if (first) intent.followUp = { ...first.wanted, invalidRuns: answers.filter((one) => one !== null).length };
  const own = { by: request.by, requestId: number === 0 ? requestId : sha256Hex(`${requestId} part ${number}`) };
  const bodyHash = hashOfPart(given, places, first);
  const result = expectResult(await submit(context, own, intent, { bodyHash, callerKey: request.requestId }), 'runs');
  for (const [index, outcome] of result.runs.entries()) {
    const place = places[index] as number;
    order.record(valid.get(place) ?? {}, outcome);
    // The call that a client repeats has succeeded, even if its run is gone by now.
    const id = outcome.type === 'refused' ? outcome.removedRun : undefined;
    answers[place] = id === undefined ? writeOutcome(outcome) : { id };
  }
  return result.batch;
}

/** Hashes the runs as written: a time of day would resolve differently on a retry. */
function hashOfPart(given: readonly Json[], places: Part, followUp: WrittenFollowUp | undefined): string {
  const texts = places.map((place) => canonicalText(withoutTrace(given[place] ?? null)));
  return sha256Hex(`[${texts.join()}]${followUp?.text ?? ''}`);
}

function opaquePayload(run: Json | undefined): JsonText | undefined {
  return isJsonMap(run) && run['payload'] instanceof JsonText ? run['payload'] : undefined;
}

/** Equals `JSON.stringify(run)`, which would parse the payload. */
function canonicalText(run: Json): string {
  const payload = opaquePayload(run);
  return payload ? writeJson({ ...(run as object), payload: new RawJson(payload.canonical) }) : JSON.stringify(run);
}

/** `next` is the field `then`, or null. */
function readRuns({ body }: ApiRequest): { readonly given: readonly Json[]; readonly next: Json } {
  const sent = body.byteLength === 0 ? {} : parseBody(body);
  const runs = isJsonMap(sent) ? sent['runs'] : sent;
  const next = isJsonMap(sent) ? (sent['then'] ?? null) : null;
  if (Array.isArray(runs) && (runs.length > 0 || next !== null) && runs.length <= RUNS_MAX)
    return { given: runs, next };
  const allowed = `a list of 1 to ${RUNS_MAX} runs, such as [{"payload": "a"}]`;
  throw invalid('the body', [{ field: 'runs', value: null, allowed, message: listProblem(runs) }]);
}

/** The original JSON text of a field, since parsing may round numbers in a payload. A bare list is `runs`. */
function textOf({ body }: ApiRequest, field: string): string {
  const { text } = readBody(body);
  return text.trimStart().startsWith('[') ? text : (membersOf(text).get(field) ?? '');
}

function readRun(
  context: ApiContext,
  request: ApiRequest,
  { job, zone }: Pick<JobView, 'job' | 'zone'>,
  { given, text }: { readonly given: Json; readonly text: string },
): Run {
  const unknown = isJsonMap(given) ? Object.keys(given).find((field) => !RUN_FIELDS.includes(field)) : '';
  if (!isJsonMap(given) || unknown !== undefined) {
    const field = unknown ?? '';
    const allowed = equivalentOf('run', field) ?? `an object with ${RUN_FIELDS.join(', ')}`;
    const message = isJsonMap(given) ? 'is not a field of a run' : 'is not an object';
    throw invalid('the run', [{ field, value: null, allowed, message }]);
  }
  const written = rawEnqueueOptions(given);
  const run: Writable<Run> = overridesField(prepareNestedRun(job, given, text));
  if (Object.keys(written).length > 0)
    run.terms = readEnqueueOptions(written, wallClockIn(context, zone), job, request.rights);
  return run;
}

export function writeOutcome(outcome: ListedOutcome) {
  if (outcome.type === 'refused') return refusal(errorOf(outcome));
  const { id, state } = outcome.run;
  return outcome.isRepeated === true ? { id, state, repeated: true } : { id, state };
}

export function refusal(error: unknown) {
  if (!(error instanceof CodedError)) throw error;
  return { problem: problem(error.code, error.message, error).body };
}
