/** Validates what a worker sends: the body of a poll, or a line of a stream. All functions throw `invalid`. */

import type { ValidationError } from '../../base/errors.ts';
import { compactJson, membersOf, partsOf } from '../../base/json/json-parts.ts';
import { JsonText } from '../../base/json/json-text.ts';
import { depthOfJson, JSON_DEPTH_MAX } from '../../base/text/json-depth.ts';
import { reasonWarnings } from '../../executors/attempt-failure.ts';
import { keepRawResult } from '../../executors/result-limits.ts';
import { REASON_CHARACTERS_MAX, SNOOZED } from '../../jobs/execution.ts';
import type { Json } from '../../jobs/job.ts';
import { isWeight, WEIGHT_MAX, WORKER_QUEUES_MAX, WORKER_SLOTS_MAX } from '../../jobs/placement/queue-shares.ts';
import { NO_TYPE, WORKER_TYPES_MAX } from '../../jobs/placement/worker-types.ts';
import { CHECKPOINT_BYTES_MAX } from '../../jobs/runs/checkpoint.ts';
import { progressOf, progressWarnings } from '../../jobs/runs/progress.ts';
import { delayWarnings, RETRY_HINT_SYNTAX, readRetryHint } from '../../jobs/runs/retry.ts';
import { isRunType, RUN_TYPE_SYNTAX } from '../../jobs/runs/run-type.ts';
import { parseDuration } from '../../jobs/schedule/time/duration.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { SaveCheckpoint } from '../../scheduler/state/model/checkpoint-rows.ts';
import { rejectUnknownNames } from '../ignored-input.ts';
import { checkJson, readBody, shortenValue } from '../json.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import { type HandBack, MESSAGE_FIELDS, REPORT_FIELDS } from './definitions.ts';
import type { StreamLine } from './stream-messages.ts';
import type { WorkerCall, WorkerEnd, WorkerRun } from './worker-call.ts';

const RUNS_MAX = 2 * WORKER_SLOTS_MAX;
const WAIT_MS_MAX = 10_000;
const TAGS_MAX = 100;
/** Maximum size of all tag names and values together. Tags are stored in the replicated state. */
const TAGS_BYTES_MAX = 8 * 1024;
/** Maximum length of the IDs that the server issues and the worker sends back: `place` and `execution`. */
const ID_LENGTH_MAX = 200;

const HAND_BACKS: Readonly<Record<HandBack, WorkerEnd>> = {
  unstarted: { result: null, error: 'its worker did not start it', isUnstarted: true },
  shutdown: { result: null, error: 'its worker was closed', excuse: 'shutdown' },
  'lease-expired': { result: null, error: 'its lease expired', excuse: 'shared-loss' },
};

const HEARTBEAT = /^\{"seq":([1-9][0-9]*)\}$/;
const HEARTBEAT_BYTES_MAX = 20;
const NO_RESULT: WorkerEnd = { result: null, error: null };

type Document = Readonly<Record<string, Json>>;

type Wrong = (field: string, found: Json | undefined, allowed: string) => void;

export function readWorkerCall(bytes: Uint8Array): WorkerCall {
  return validate(bytes, readCall);
}

export function readHeartbeat(bytes: Uint8Array): WorkerCall {
  return validate(bytes, (document, wrong) => {
    const call = { ...readCall(document, wrong, bytes), runs: [], waitMs: 0, isHeartbeat: true } as const;
    const { stall = null, fence, hand_back: handBack } = document;
    if (stall === null) return call;
    if (!isId(stall)) wrong('stall', stall, '`stall` of the last response');
    if (!Number.isSafeInteger(fence)) wrong('fence', fence, 'a whole number');
    return { ...call, stall: { token: stall as string, fence: fence as number, handsBack: handBack === true } };
  });
}

export function readSave(bytes: Uint8Array): Omit<SaveCheckpoint, 'type'> {
  // The checkpoint is taken from the original text, since parsing may round its numbers.
  const { text } = readBody(bytes);
  return validate(bytes, ({ execution, fence, seq, checkpoint }, wrong) => {
    if (!isId(execution)) wrong('execution', execution, 'the attempt');
    if (!Number.isSafeInteger(fence)) wrong('fence', fence, 'a whole number');
    if (!Number.isSafeInteger(seq) || Number(seq) < 1) wrong('seq', seq, 'a whole number from 1');
    const data = checkpoint === undefined ? '' : compactJson(membersOf(text).get('checkpoint') ?? '');
    const size = Buffer.byteLength(data);
    if (size === 0) wrong('checkpoint', null, 'any JSON, or null to delete the checkpoint');
    else if (size > CHECKPOINT_BYTES_MAX)
      wrong('checkpoint', `${size} bytes`, `at most ${CHECKPOINT_BYTES_MAX} bytes of JSON`);
    else if (depthOfJson(data) > JSON_DEPTH_MAX)
      wrong('checkpoint', data, `nested at most ${JSON_DEPTH_MAX} levels deep`);
    return { execution: execution as string, fence: fence as number, seq: seq as number, data };
  });
}

export function readFirstLine(bytes: Uint8Array): WorkerCall & Pick<StreamLine, 'seq'> {
  return validate(bytes, (document, wrong) => ({
    ...readCall(document, wrong, bytes),
    seq: readSeq(document, wrong),
  }));
}

export function readLaterLine(bytes: Uint8Array): StreamLine {
  // Thousands of idle workers send nothing else.
  const seq = bytes.byteLength <= HEARTBEAT_BYTES_MAX ? HEARTBEAT.exec(String.fromCharCode(...bytes))?.[1] : undefined;
  if (seq !== undefined) return { type: 'line', seq: Number(seq), runs: [], isLeaving: false, place: null };
  return validate(bytes, (document, wrong) => ({
    type: 'line',
    seq: readSeq(document, wrong),
    runs: readRuns(document, wrong, bytes),
    isLeaving: document['leaving'] === true,
    place: isId(document['place']) ? (document['place'] as string) : null,
    ...(document['slots'] === null ? undefined : readSlots(document, wrong)),
  }));
}

function validate<Value>(
  bytes: Uint8Array,
  read: (document: Document, wrong: Wrong, bytes: Uint8Array) => Value,
): Value {
  const faults: ValidationError[] = [];
  const wrong: Wrong = (field, found, allowed) => {
    faults.push({ field, value: shortenValue(checkJson(found ?? null)), allowed, message: `must be ${allowed}` });
  };
  const value = read(documentOf(readBody(bytes, { name: 'result', isInRuns: true }).value), wrong, bytes);
  if (faults.length > 0) throw invalid('the worker request', faults.slice(0, VALIDATION_ERRORS_MAX));
  return value;
}

function readSeq({ seq }: Document, wrong: Wrong): number {
  if (typeof seq === 'number' && Number.isSafeInteger(seq) && seq >= 0) return seq;
  wrong('seq', seq, 'a whole number');
  return 0;
}

function readCall(document: Document, wrong: Wrong, bytes: Uint8Array): WorkerCall {
  // Results are exempt: they are kept as text, and one that exceeds a limit is omitted without failing the request.
  checkJson({ ...document, runs: null });
  const { worker, jobs, name = 'worker', place = null, wait = '10s' } = document;
  if (typeof worker !== 'string' || !/^[0-9a-f]{32}$/.test(worker))
    wrong('worker', worker, '32 random lowercase hex digits');
  const names = textsIn(jobs);
  if (names === undefined || names.length === 0 || names.length > WORKER_QUEUES_MAX)
    wrong('jobs', jobs, `a list of 1 to ${WORKER_QUEUES_MAX} names of jobs`);
  if (typeof name !== 'string' || !/^[\w.-]{1,60}$/.test(name)) wrong('name', name, '1 to 60 letters, digits, . _ -');
  const { slots } = readSlots(document, wrong);
  const tags = document['tags'] ?? {};
  const tagTexts = isJsonMap(tags) ? textsIn(Object.values(tags)) : undefined;
  const tagBytes = Buffer.byteLength([...Object.keys(documentOf(tags)), ...(tagTexts ?? [])].join(''));
  if (tagTexts === undefined || tagTexts.length > TAGS_MAX || tagBytes > TAGS_BYTES_MAX)
    wrong('tags', tags, `an object with at most ${TAGS_MAX} string values and ${TAGS_BYTES_MAX} bytes in total`);
  const waitMs = typeof wait === 'string' ? (parseDuration(wait) ?? -1) : -1;
  if (waitMs < 0 || waitMs > WAIT_MS_MAX) wrong('wait', wait, 'a duration from 0s to 10s');
  const runs = readRuns(document, wrong, bytes);
  // A worker with attempts must echo `place`, an ID from the last response, so that unstarted attempts can be found.
  if (!isId(place) && (place !== null || runs.length > 0)) wrong('place', place, '`place` of the last answer');
  return {
    worker: worker as string,
    name: name as string,
    jobs: names ?? [],
    slots: slots ?? 1,
    ...(slots === undefined && { keepsSlots: true }),
    ...readTypes(document, names ?? [], wrong),
    ...readSharing(document, names ?? [], wrong),
    ...(document['kills'] === true && { kills: true }),
    ...(document['partial'] === true && { isPartial: true }),
    tags: tags as Readonly<Record<string, string>>,
    place: place as string | null,
    runs,
    waitMs,
    isLeaving: document['leaving'] === true,
  };
}

function readSlots({ slots }: Document, wrong: Wrong): { readonly slots?: number } {
  if (slots === undefined) return {};
  if (typeof slots !== 'number' || !Number.isInteger(slots) || slots < 1 || slots > WORKER_SLOTS_MAX)
    wrong('slots', slots, `a whole number from 1 to ${WORKER_SLOTS_MAX}`);
  return { slots: slots as number };
}

/** Sorts the lists, so that workers with the same types have equal ones. */
function readTypes({ types = null }: Document, jobs: readonly string[], wrong: Wrong): Pick<WorkerCall, 'types'> {
  if (types === null) return {};
  if (!isJsonMap(types)) wrong('types', types, 'an object that maps names in `jobs` to lists of types');
  const lists = Object.entries(documentOf(types)).map(([job, given]) => {
    const list = textsIn(given) ?? [];
    const malformed = list.find((type) => type !== NO_TYPE && !isRunType(type));
    if (!jobs.includes(job) || !isId(job)) wrong('types', job, 'an object whose keys are names in `jobs`');
    else if (list.length === 0) wrong(`types.${job}`, given, 'a list of at least one type; omit the job to take all');
    else if (malformed !== undefined)
      wrong(`types.${job}`, malformed, `a list of types (${RUN_TYPE_SYNTAX}), with "" for runs without a type`);
    return [job, [...new Set(list)].sort()] as const;
  });
  const count = lists.reduce((sum, [, list]) => sum + list.length, 0);
  if (count > WORKER_TYPES_MAX) wrong('types', count, `at most ${WORKER_TYPES_MAX} types in total`);
  return lists.length === 0 ? {} : { types: lists.sort(([left], [right]) => (left < right ? -1 : 1)) };
}

function readSharing(
  { ordered, weights = null }: Document,
  jobs: readonly string[],
  wrong: Wrong,
): Pick<WorkerCall, 'sharing'> {
  if (weights === null) return ordered === true ? { sharing: 'ordered' } : {};
  const entries = Object.entries(documentOf(weights));
  const known = new Set(jobs);
  if (ordered === true) wrong('ordered', ordered, 'omitted if `weights` is set');
  if (!isJsonMap(weights) || !entries.every(([job, weight]) => known.has(job) && isWeight(weight)))
    wrong('weights', weights, `an object that maps names in \`jobs\` to whole numbers from 1 to ${WEIGHT_MAX}`);
  // Weights are stored, and a returning worker's `jobs` need not exist.
  return { sharing: entries.filter(([job]) => isId(job)) as [string, number][] };
}

function readRuns(document: Document, wrong: Wrong, bytes: Uint8Array): readonly WorkerRun[] {
  rejectUnknownNames(document, MESSAGE_FIELDS);
  const { runs = [] } = document;
  if (!Array.isArray(runs) || runs.length > RUNS_MAX) {
    wrong('runs', runs, `a list of at most ${RUNS_MAX} attempts`);
    return [];
  }
  let texts: readonly string[] | undefined;
  return (runs as readonly Json[]).map((run, index) => {
    // A result is taken from the original text, since parsing may round its numbers.
    const written = (): string => {
      texts ??= partsOf(membersOf(readBody(bytes).text).get('runs') ?? '');
      return texts[index] ?? '';
    };
    return readRun(documentOf(run), written, `runs[${index}]`, wrong);
  });
}

function readRun(run: Document, written: () => string, field: string, wrong: Wrong): WorkerRun {
  // With a misspelt `error`, a failed attempt would succeed.
  rejectUnknownNames(run, REPORT_FIELDS, `${field}.`);
  const { execution, output = '', progress, ended } = run;
  if (!isId(execution)) wrong(`${field}.execution`, execution, 'the attempt');
  if (typeof output !== 'string') wrong(`${field}.output`, output, 'a string');
  const { percent, text } = documentOf(progress);
  const warnings = warningsOf(run);
  return {
    execution: typeof execution === 'string' ? execution : '',
    output: typeof output === 'string' ? output : '',
    progress: progress === undefined || progress === null ? null : progressOf(percent, text),
    end: ended === true ? readEnd(run, written, field, wrong) : null,
    ...(warnings !== undefined && warnings.length > 0 && { warnings }),
  };
}

/** Returns what is shortened or ignored in the report of an attempt. */
function warningsOf({
  progress = null,
  ended,
  error = null,
  retry = null,
  snooze = null,
}: Document): string[] | undefined {
  if ((progress ?? error ?? retry ?? snooze) === null) return undefined;
  const { percent, text } = documentOf(progress);
  const warnings = [...progressWarnings(percent, text)];
  if (progress !== null && (!isJsonMap(progress) || Object.keys(progress).some(isUnknownInProgress)))
    warnings.push('progress must be an object with percent and text: anything else is ignored');
  if (ended !== true) return warnings;
  if (snooze !== null) return [...warnings, ...delayWarnings('snooze', snooze)];
  if (error !== null) return [...warnings, ...delayWarnings('retry', retry), ...reasonWarnings(error)];
  return retry ? [...warnings, 'retry is ignored: the attempt has no error'] : warnings;
}

function isUnknownInProgress(field: string): boolean {
  return field !== 'percent' && field !== 'text';
}

function readEnd(run: Document, written: () => string, field: string, wrong: Wrong): WorkerEnd {
  const { result, error = null, retry, snooze = null, hand_back: handBack = null, result_omitted: isOmitted } = run;
  if ((result ?? error ?? retry ?? snooze ?? handBack) === null)
    return isOmitted === true ? omittedEnd(run['omission']) : NO_RESULT;
  if (error !== null && typeof error !== 'string') wrong(`${field}.error`, error, 'a string');
  if (snooze !== null) {
    const delayMs = readRetryHint(snooze);
    if (typeof delayMs !== 'number') wrong(`${field}.snooze`, snooze, 'a duration such as 5m');
    return { result: null, error: SNOOZED, retryInMs: delayMs ?? 0, excuse: 'snooze' };
  }
  if (handBack !== null) {
    if (typeof handBack === 'string' && Object.hasOwn(HAND_BACKS, handBack)) return HAND_BACKS[handBack as HandBack];
    wrong(`${field}.hand_back`, handBack, Object.keys(HAND_BACKS).join(', '));
  }
  const retryInMs = readRetryHint(retry);
  if (retry !== undefined && retry !== null && retryInMs === undefined)
    wrong(`${field}.retry`, retry, RETRY_HINT_SYNTAX);
  const exact = run['exact'] ?? false;
  if (exact !== false && (exact !== true || typeof retryInMs !== 'number'))
    wrong(`${field}.exact`, exact, 'false, or true together with a duration in `retry`');
  return {
    ...readResult(result, written),
    error: typeof error === 'string' ? error.slice(0, REASON_CHARACTERS_MAX) || 'failed' : null,
    ...(retryInMs === undefined ? {} : { retryInMs }),
    ...(exact === true && { isExact: true }),
  };
}

function omittedEnd(why: Json | undefined): WorkerEnd {
  const reason = `result omitted${typeof why === 'string' ? `: ${why.split('\n', 1)[0]}` : ''}`.slice(
    0,
    REASON_CHARACTERS_MAX,
  );
  return { ...NO_RESULT, omitted: { result: null, reason, note: '' } };
}

function readResult(result: Json | undefined, written: () => string): Pick<WorkerEnd, 'result' | 'omitted'> {
  if (result === undefined || result === null) return { result: null };
  const kept = keepRawResult(result instanceof JsonText ? result : (membersOf(written()).get('result') ?? 'null'));
  return kept.result === null ? { result: null, omitted: kept } : { result: kept.result };
}

function isId(value: Json | undefined): boolean {
  return typeof value === 'string' && value.length <= ID_LENGTH_MAX;
}

function documentOf(value: Json | undefined): Document {
  return isJsonMap(value) ? value : {};
}

function textsIn(value: Json | undefined): readonly string[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const texts = value.filter((one) => typeof one === 'string');
  return texts.length === value.length ? texts : undefined;
}
