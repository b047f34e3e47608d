/** Parses what a request sets for one run: overrides (command, payload, tags) and enqueue options (delay, key). */

import { CodedError, type ValidationError } from '../../base/errors.ts';
import { compactJson, membersOf } from '../../base/json/json-parts.ts';
import { JsonText } from '../../base/json/json-text.ts';
import { decodeText } from '../../base/text/decode.ts';
import { targetsOfRun } from '../../jobs/defaults.ts';
import { kindOf, takesJson } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { checkOptions } from '../../jobs/job-check.ts';
import type { ExecutorConfig } from '../../jobs/options/option-reader.ts';
import { optionsForOwnCommand } from '../../jobs/options/shell-defaults.ts';
import { parseTags, validateSelector } from '../../jobs/placement/placement.ts';
import {
  hasOwnInput,
  hasPayload,
  PAYLOAD_BYTES_MAX,
  RUN_OVERRIDES_BYTES_MAX,
  type RunOverrides,
} from '../../jobs/run.ts';
import {
  ENQUEUE_OPTIONS,
  type EnqueueField,
  type EnqueueOption,
  type EnqueueOptions,
} from '../../jobs/runs/enqueue-options.ts';
import { withRunOverrides } from '../../jobs/runs/payload-options.ts';
import { storedKey } from '../../jobs/runs/repeat-key.ts';
import { isRunType } from '../../jobs/runs/run-type.ts';
import { CATCH_UP_WINDOW_MS } from '../../jobs/schedule/catch-up.ts';
import { readInstantIn, type WallClock } from '../../jobs/schedule/time/instant.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { asWrittenVariables, readInputs } from '../../jobs/values/inputs.ts';
import { VARIABLE_NAME, VARIABLE_NAME_SYNTAX, type Variables, writeVariables } from '../../jobs/values/variables.ts';
import { isJsonObject, parseJson, readBody, shortenValue } from '../json.ts';
import { ENQUEUE_PARAMS } from '../operation-definition.ts';
import { OPERATIONS } from '../operation-table.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import { invalidField, readBodyFields, readFutureTime } from '../query.ts';
import type { ApiRequest } from '../request.ts';
import { authorizeOptions, checkMap, readRetryParts } from './check-options.ts';
import { bytesOfValue } from './store-payload.ts';

export type RequestFields = Readonly<Record<string, Json>>;

/**
 * Dkron clients may send any text with a run request. Text that starts with `{` must be JSON, or the run would start
 * without its payload or delay. Throws `invalid` if the body is not UTF-8; UTF-16 can pass for UTF-8 with NUL characters.
 */
export function isIgnoredBody(body: Uint8Array): boolean {
  return body.byteLength > 0 && !isJsonObject(body) && !/^[\s\0]*\{/.test(decodeText(body, 'the body'));
}

/** Reads overrides from the body only, never from the URL, which proxies log. Returns null if there are none. */
export function readRequestedOverrides({ body }: Pick<ApiRequest, 'body'>): RequestFields | null {
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  if (sent === null || typeof sent !== 'object' || Array.isArray(sent))
    throw new CodedError('invalid', 'the body is not a JSON object: omit it, or send an object such as {"env": {…}}');
  const all = sent as RequestFields;
  // Null is a valid payload.
  const given = Object.keys(OPERATIONS.run.fields).filter(
    (field) => all[field] !== undefined && (all[field] !== null || field === 'payload'),
  );
  return given.length === 0 ? null : Object.fromEntries(given.map((field) => [field, all[field] as Json]));
}

/** The payload's original JSON text, since parsing may round numbers. */
export function payloadText({ body }: Pick<ApiRequest, 'body'>): string | undefined {
  if (body.byteLength === 0) return undefined;
  const { text, value } = readBody(body);
  return writtenPayload(isJsonMap(value) ? value : {}, text);
}

/** `text` is the source of `run`. */
export function writtenPayload({ payload }: RequestFields, text: string): string | undefined {
  return payload instanceof JsonText ? payload.written : membersOf(text).get('payload');
}

export function compactPayload({ payload }: RequestFields, written: string): string {
  return payload instanceof JsonText ? payload.compact : compactJson(written);
}

export function readBackfillTime(value: Json, { nowMs, zone }: WallClock): number {
  const atMs = typeof value === 'string' ? readInstantIn(value, zone) : undefined;
  if (typeof atMs === 'number' && atMs <= nowMs) return atMs;
  const allowed = 'a past time in RFC 3339 format; use at or delay to start a run later';
  const fault = { field: 'scheduled_at', value: shortenValue(value), allowed, message: 'is not allowed' };
  throw invalid('the run', [fault]);
}

/** Throws `invalid` with all validation errors. `written` is the result of `payloadText`. */
export function parseOverrides(
  job: Job,
  requested: RequestFields,
  written = JSON.stringify(requested['payload']),
): RunOverrides {
  if (isPlainPayload(job, requested, written))
    return { payload: compactPayload(requested, written), acceptedFor: job.executor };
  const { payload, ...others } = requested;
  checkSize(job, others, RUN_OVERRIDES_BYTES_MAX, 'all overrides of a run');
  if (payload !== undefined && Buffer.byteLength(written) > PAYLOAD_BYTES_MAX)
    checkSize(job, { payload }, PAYLOAD_BYTES_MAX, 'a payload');
  const { command, env, tags, node, inputs = {} } = others;
  const faults: ValidationError[] = [];
  const fail = (field: string, value: Json, allowed: string, message: string): void => {
    faults.push({ field, value: shortenValue(value), allowed, message });
  };
  const { executor } = job;
  let config: ExecutorConfig = {};
  if (command !== undefined) {
    if (executor !== 'shell') fail('command', command, 'none', `is for shell jobs; this one is a ${executor} job`);
    else if (typeof command !== 'string') fail('command', command, 'a string', 'is not a string');
    else config = { ...config, command, shell: 'true', ...optionsForOwnCommand(job, command) };
  }
  if (env !== undefined) {
    if (executor !== 'shell') fail('env', env, 'none', `is for shell jobs; this one is a ${executor} job`);
    else config = { ...config, ...variablesOf(env, fail) };
  }
  if (payload !== undefined && payload !== null && kindOf(executor)?.payload === null)
    fail('payload', payload, 'none', `the ${executor} executor takes no payload`);
  const data = {
    // Only a JSON input can be null.
    ...(payload !== undefined &&
      (payload !== null || takesJson(executor)) && { payload: compactPayload(requested, written) }),
    ...readInputValues(job, inputs, faults),
  };
  const options: RunOverrides = {
    ...(Object.keys(config).length > 0 && { executor, executorConfig: config }),
    ...(Object.keys(data).length > 0 && { ...data, acceptedFor: executor }),
  };
  if (faults.length === 0) faults.push(...checkAsOptions(job, options));
  const ownTags = tags === undefined ? null : readTags(tags, fail, faults);
  if (node !== undefined && (typeof node !== 'string' || node === ''))
    fail('node', node, 'a name', 'is not a valid name');
  if (faults.length > 0) throw invalid(`the run of job ${job.name}`, faults.slice(0, VALIDATION_ERRORS_MAX));
  return {
    ...options,
    ...(ownTags === null ? {} : { tags: ownTags }),
    ...(ownTags !== null && targetsOfRun(job, ownTags)),
    ...(typeof node === 'string' ? { node, targets: 1 } : {}),
  };
}

/** The usual run of a queue: nothing but a JSON payload, for which there is only the size to check. */
function isPlainPayload({ executor, inputs }: Job, requested: RequestFields, written: string): boolean {
  if (inputs !== null || requested['payload'] === undefined || Object.keys(requested).length > 1) return false;
  return takesJson(executor) && Buffer.byteLength(written) <= PAYLOAD_BYTES_MAX;
}

/** A command gets the digits of a number as they were written. */
function readInputValues(job: Job, given: Json, faults: ValidationError[]): Pick<RunOverrides, 'inputValues'> {
  const values = readInputs(job.inputs, given, faults);
  if (Object.keys(values).length === 0) return {};
  return { inputValues: takesJson(job.executor) ? values : asWrittenVariables(job.inputs, given, values) };
}

/** Finds what the executor would reject, such as a gRPC body that is not JSON. Any payload is a valid JSON input. */
export function checkAsOptions(job: Job, overrides: RunOverrides): readonly ValidationError[] {
  if (!hasOwnInput(overrides) || (takesJson(job.executor) && hasPayload(overrides))) return [];
  // The payload is checked as it was sent, without escapes.
  const { executorConfig } = withRunOverrides(job, { ...overrides, hasReferences: true });
  return checkOptions(job.executor, executorConfig ?? {}).faults;
}

function checkSize({ name }: Job, fields: RequestFields, bytesMax: number, subject: string): void {
  const sizes = Object.entries(fields).map(([field, value]) => ({ field, bytes: bytesOfValue(value) }));
  const total = sizes.reduce((sum, { bytes }) => sum + bytes, 0);
  const [largest] = sizes.sort((left, right) => right.bytes - left.bytes);
  if (largest === undefined || total <= bytesMax) return;
  const { field, bytes } = largest;
  const message = `has ${bytes} bytes${bytes === total ? '' : `, with the other fields ${total}`}`;
  const allowed = `${bytesMax} bytes for ${subject}`;
  throw invalid(`the run of job ${name}`, [{ field, value: null, allowed, message }]);
}

type Fail = (field: string, value: Json, allowed: string, message: string) => void;

/** If a variable is set twice, the executor uses the last value. */
function variablesOf(env: Json, fail: Fail): ExecutorConfig {
  if (env === null || typeof env !== 'object' || Array.isArray(env)) {
    fail('env', env, 'an object whose values are strings', 'is not an object');
    return {};
  }
  const pairs = Object.entries(env);
  for (const [name, value] of pairs) {
    if (typeof value !== 'string') fail(`env.${name}`, value, 'a string', 'is not a string');
    else if (!VARIABLE_NAME.test(name))
      fail(`env.${name}`, name, VARIABLE_NAME_SYNTAX, 'is not a valid environment variable name');
  }
  return pairs.length === 0 ? {} : { env: writeVariables(env as Variables) };
}

function readTags(tags: Json, fail: Fail, faults: ValidationError[]): Job['tags'] {
  const isMap = tags !== null && typeof tags === 'object' && !Array.isArray(tags);
  if (!isMap || !Object.values(tags).every((value) => typeof value === 'string')) {
    fail('tags', tags, 'an object whose values are strings', 'is not allowed');
    return null;
  }
  const requested = tags as Readonly<Record<string, string>>;
  const parsed = parseTags(requested);
  if (parsed.type === 'fault') faults.push(parsed.fault);
  else faults.push(...Object.entries(parsed.conditions).flatMap(([tag, value]) => validateSelector(tag, value) ?? []));
  return requested;
}

/** Returns the enqueue options unparsed. They are hashed to recognise retries, when `18:00` may parse differently. */
export function rawEnqueueOptions(wanted: RequestFields): RequestFields {
  const options: Record<string, Json> = {};
  for (const name in wanted) {
    const value = wanted[name] as Json;
    if (Object.hasOwn(ENQUEUE_PARAMS, name) && value !== null && value !== '') options[name] = value;
  }
  return options;
}

const OPTIONS = Object.entries<EnqueueOption>(ENQUEUE_OPTIONS);

export function readEnqueueOptions(
  wanted: RequestFields,
  clock: WallClock,
  job: Job,
  rights?: ApiRequest['rights'],
): EnqueueOptions {
  // The usual run of a typed queue has no other option.
  const { type } = wanted;
  if (isRunType(type) && Object.keys(wanted).length === 1) return { type };
  const mentioned = OPTIONS.filter(([, { json }]) => wanted[json] !== undefined);
  const parsers: Record<string, (typeof ENQUEUE_PARAMS)[EnqueueField]> = {};
  for (const [, { json }] of mentioned) parsers[json] = ENQUEUE_PARAMS[json as EnqueueField];
  const given: Record<string, unknown> = readBodyFields(parsers, wanted);
  given['headers'] = wanted['headers'];
  given['retry'] = wanted['retry'] === undefined ? undefined : readRetryParts(wanted['retry']);
  const options = mentioned.filter(([, { json }]) => given[json] !== undefined);
  for (const [, { json, excludes }] of options)
    if (excludes !== undefined && given[excludes] !== undefined)
      throw invalidField(json, wanted[json], `${excludes} or ${json}`, `cannot be used together with ${excludes}`);
  const keyless = (given['key'] ?? job.key) === '' ? options.findLast(([, { needsKey }]) => needsKey)?.[1] : undefined;
  if (keyless !== undefined)
    throw invalidField(keyless.json, wanted[keyless.json], 'this field together with key', 'requires a key');
  const read = Object.fromEntries(
    options.map(([name, option]) => [name, storedValue(option, given[option.json], clock)]),
  );
  authorizeOptions(rights, job, read);
  return read;
}

function storedValue({ json, kind }: EnqueueOption, value: unknown, clock: WallClock): unknown {
  if (kind.type === 'map') checkMap(json, value as Json, kind);
  // A time that has just passed starts immediately, to allow for clock skew.
  if (kind.type === 'time') return readFutureTime(json, String(value), clock, CATCH_UP_WINDOW_MS);
  return json === 'key' ? storedKey(String(value)) : value;
}
