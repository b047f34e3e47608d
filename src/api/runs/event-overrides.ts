/** Turns an event's body, name and inputs into the overrides of its run. */
import { isUtf8 } from 'node:buffer';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { compactJson } from '../../base/json/json-parts.ts';
import { decodeText, JSON_DEPTH_MAX } from '../../base/text/decode.ts';
import { kindOf, takesJson } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import { literalOverrides } from '../../jobs/runs/literal-overrides.ts';
import { EVENT_BYTES_MAX, packPayload } from '../../jobs/runs/stored-payload.ts';
import { defaultInputs } from '../../jobs/values/inputs.ts';
import { checkJson, parseBody } from '../json.ts';
import { parseOverrides, type RequestFields } from './overrides.ts';

const ID_LENGTH = 24;

export interface EventOverrides {
  readonly change: RunOverrides;
  /** The parts of a stored payload that must be staged before the run is requested. */
  readonly staged: readonly string[];
}

/** A NATS message has the size limit of an enqueued payload, so it needs no staged parts. */
export function messageOverrides(job: Job, body: Uint8Array, makeId: () => string): RunOverrides {
  const text = payloadText(job, body);
  const change = inlineOverrides(job, text, {});
  return isListed(job) ? storedOverrides(job, jsonOfPayload(text), {}, makeId()).change : change;
}

export function webhookOverrides(
  job: Job,
  { payload, inputs }: { readonly payload: Uint8Array; readonly inputs: RequestFields },
  makeId: () => string,
): EventOverrides {
  const text = payloadText(job, payload);
  const json = jsonOfPayload(text);
  const isJson = takesJson(job.executor);
  const hasInputs = Object.keys(inputs).length > 0;
  if (hasInputs && isJson && (isListed(job) || (text !== undefined && !json.startsWith('{')))) {
    const why = isListed(job) ? 'gather_payloads makes that an array' : 'the body is not a JSON object';
    throw new CodedError('invalid', `the query parameters cannot become fields of the function's input: ${why}`);
  }
  // Inputs count towards the limit of a run's overrides, and their defaults towards that of a function's input.
  const fields =
    hasInputs || (isJson && job.inputs !== null) ? JSON.stringify([defaultInputs(job.inputs), inputs]) : '';
  const bytes = Buffer.byteLength(fields) + Buffer.byteLength(isJson || !json.startsWith('"') ? json : (text ?? ''));
  if (isListed(job) || (text !== undefined && bytes > RUN_OVERRIDES_BYTES_MAX))
    return storedOverrides(job, json, inputs, makeId());
  return { change: inlineOverrides(job, text, inputs), staged: [] };
}

function isListed(job: Job): boolean {
  return job.gatherPayloads === 'all' && kindOf(job.executor)?.payload !== null;
}

/** The sender is untrusted, so anything that looks like a secret reference stays literal text. */
function inlineOverrides(job: Job, text: string | undefined, inputs: RequestFields): RunOverrides {
  const hasInputs = Object.keys(inputs).length > 0;
  if (text === undefined && !hasInputs) return {};
  const given = hasInputs ? { inputs } : {};
  const read = text === undefined ? undefined : jsonIn(text);
  const change =
    read === undefined
      ? parseOverrides(job, text === undefined ? given : { payload: text, ...given })
      : parseOverrides(job, { payload: read, ...given }, text);
  return literalOverrides(change, Object.keys(inputs));
}

function storedOverrides(job: Job, json: string, inputs: RequestFields, requestId: string): EventOverrides {
  const bytes = Buffer.byteLength(json);
  if (bytes > EVENT_BYTES_MAX)
    throw new CodedError('too-large', `the payload has ${bytes} bytes as JSON, but the limit is ${EVENT_BYTES_MAX}`);
  const parts = packPayload(json);
  const staged = parts.slice(0, -1);
  const storedPayload = {
    id: sha256Hex(requestId).slice(0, ID_LENGTH),
    bytes,
    ...(isListed(job) ? { count: 1 } : {}),
    upload: { staged: staged.length, last: parts.at(-1) as string },
  };
  return { change: { ...inlineOverrides(job, undefined, inputs), storedPayload }, staged };
}

/** Returns undefined if there is no payload. A zero in the first two bytes is data, not a sign of UTF-16. */
function payloadText(job: Job, body: Uint8Array): string | undefined {
  if (body.byteLength === 0 || kindOf(job.executor)?.payload === null) return undefined;
  if (!body.subarray(0, 2).includes(0)) return decodeText(body, 'the body');
  if (isUtf8(body)) return Buffer.from(body).toString();
  throw new CodedError('invalid', 'the body is not UTF-8: send binary data as text, such as base64');
}

const STRUCTURED = /^\s*[[{]/;

/** Returns undefined unless the text is a JSON object or array. */
function jsonIn(text: string): Json | undefined {
  if (!STRUCTURED.test(text)) return undefined;
  try {
    return checkJson(parseBody(Buffer.from(text)), 'anywhere');
  } catch {
    return undefined;
  }
}

/** Returns one line of JSON: an object or array as it was written, and any other text as a string. */
function jsonOfPayload(text: string | undefined): string {
  if (text === undefined || !STRUCTURED.test(text)) return JSON.stringify(text ?? null);
  try {
    return isDeeperThan(JSON_DEPTH_MAX, JSON.parse(text)) ? JSON.stringify(text) : compactJson(text);
  } catch {
    return JSON.stringify(text);
  }
}

/** Such JSON stays text, like a small body, because serialising it could overflow a node's stack. */
function isDeeperThan(levels: number, value: unknown): boolean {
  if (value === null || typeof value !== 'object') return false;
  return levels === 0 || Object.values(value).some((item) => isDeeperThan(levels - 1, item));
}
