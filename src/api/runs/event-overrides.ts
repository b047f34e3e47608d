/** Turns an event's body, name and inputs into the overrides of its run. */

import { isUtf8 } from 'node:buffer';
import { CodedError } from '../../base/errors.ts';
import { compactJson } from '../../base/json/json-parts.ts';
import { scanWholeJson } from '../../base/json/json-text.ts';
import { tryParseJson } from '../../base/json/try-parse.ts';
import { decodeText } from '../../base/text/decode.ts';
import { JSON_DEPTH_MAX } from '../../base/text/json-depth.ts';
import { kindOf, takesJson } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Job } from '../../jobs/job.ts';
import { PAYLOAD_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import { withLiteralInputs } from '../../jobs/secrets/payload-references.ts';
import { invalid } from '../problem.ts';
import type { ApiContext } from '../request.ts';
import { checkAsOptions, parseOverrides, type RequestFields } from './overrides.ts';
import { fitsInRow, storePayload } from './store-payload.ts';

/** A NATS message has the size limit of an enqueued payload. */
export async function messageOverrides(context: ApiContext, job: Job, payload: Uint8Array): Promise<RunOverrides> {
  const bytes = payload.byteLength;
  if (bytes > PAYLOAD_BYTES_MAX && kindOf(job.executor)?.payload !== null)
    throw new CodedError('invalid', `the payload has ${bytes} bytes, but the limit is ${PAYLOAD_BYTES_MAX}`);
  const body = job.natsEncoding === 'base64' ? Buffer.from(Buffer.from(payload).toString('base64')) : payload;
  try {
    return await eventOverrides(context, job, { payload: body, inputs: {} });
  } catch (error) {
    if (!(error instanceof CodedError) || error.code !== 'invalid' || isUtf8(body)) throw error;
    throw new CodedError('invalid', `${error.message}; for binary messages, set the job's nats_encoding to base64`);
  }
}

/** The sender is untrusted, so anything that looks like a secret reference stays literal text. */
export async function eventOverrides(
  context: ApiContext,
  job: Job,
  { payload, inputs }: { readonly payload: Uint8Array; readonly inputs: RequestFields },
  store: typeof storePayload = storePayload,
): Promise<RunOverrides> {
  const text = payloadText(job, payload);
  const json = text === undefined ? undefined : jsonOfPayload(text);
  const isListed = job.gatherPayloads === 'all' && kindOf(job.executor)?.payload !== null;
  const hasInputs = Object.keys(inputs).length > 0;
  if (hasInputs && takesJson(job.executor) && (isListed || json?.startsWith('{') === false)) {
    const why = isListed ? 'gather_payloads makes that an array' : 'the body is not a JSON object';
    throw new CodedError('invalid', `the query parameters cannot become fields of the function's input: ${why}`);
  }
  const overrides = {
    ...(hasInputs && withLiteralInputs(parseOverrides(job, { inputs }))),
    ...(json !== undefined && { payload: json, acceptedFor: job.executor }),
  };
  const faults = !isListed && fitsInRow(job, overrides) ? checkAsOptions(job, overrides) : [];
  if (faults.length > 0) throw invalid(`the run of job ${job.name}`, faults);
  return store(context, job, overrides, isListed);
}

/** Returns undefined if there is no payload. */
function payloadText(job: Job, body: Uint8Array): string | undefined {
  if (body.byteLength === 0 || kindOf(job.executor)?.payload === null) return undefined;
  return decodeText(body, 'the body');
}

const STRUCTURED = /^\s*[[{]/;

/** Returns one line of JSON: an object or array as it was written, and any other text as a string. */
function jsonOfPayload(text: string): string {
  if (!STRUCTURED.test(text)) return JSON.stringify(text);
  const json = scanWholeJson(text, JSON_DEPTH_MAX);
  if (json !== undefined) return json.compact;
  const value = tryParseJson(text.replace(/^\uFEFF/, ''));
  return value === undefined || isDeeperThan(JSON_DEPTH_MAX, value) ? JSON.stringify(text) : compactJson(text);
}

/** Such JSON stays text, because serialising it could overflow a node's stack. */
function isDeeperThan(levels: number, value: unknown): boolean {
  if (value === null || typeof value !== 'object') return false;
  return levels === 0 || Object.values(value).some((item) => isDeeperThan(levels - 1, item));
}
