/** Starts runs from webhooks and NATS messages. Each event starts one run, with its body as the payload. */
import { isUtf8 } from 'node:buffer';
import { createHmac } from 'node:crypto';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { decodeText } from '../../base/text/decode.ts';
import type { Caller } from '../../jobs/caller.ts';
import { kindOf } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { fillText, withoutReferences } from '../../jobs/secrets/references.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import type { EventRun, RunOutcome } from '../../scheduler/state/model/intent.ts';
import { isSameToken } from '../access/token-format.ts';
import type { Submitted } from '../backend/backend.ts';
import { parseJson } from '../json.ts';
import { RefusalError } from '../problem.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { parseOverrides } from './overrides.ts';

export const WEBHOOK_HANDLERS = { hook: handleWebhook };

async function handleWebhook(context: ApiContext, call: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  // Do the same lookups for every request, so that timing does not reveal which jobs exist.
  const job = (await backend.jobToRun(call.name, true))?.job;
  const secret = await secretOf(context, job === undefined ? '' : triggersOf(job).webhookSecret);
  if (!isAuthenticated(call, secret) || job === undefined)
    throw new CodedError('not-found', 'there is no such webhook: the job name or the secret is wrong');
  return acceptedEvent(await startByEvent(context, { ...call, requestId: call.hook?.delivery }, job));
}

export function acceptedEvent({ run, isRepeated }: Extract<RunOutcome, { readonly type: 'run' }>): ApiResponse {
  const repeated = isRepeated === true ? { repeated: true } : {};
  return { status: 202, headers: {}, body: { job: run.job, run: { id: run.id, state: run.state }, ...repeated } };
}

/** Returns null if the webhook has no secret, or refers to one that is unavailable. */
async function secretOf({ backend, secrets }: ApiContext, written: string): Promise<string | null> {
  const rows = await backend.secrets();
  let isMissing = written === '';
  const secret = fillText(written, (name) => {
    const row = rows.find((one) => one.name === name);
    const value = row && secrets?.box.open(name, row.value.sealed);
    isMissing ||= value === undefined || value === '';
    return value ?? '';
  });
  return isMissing ? null : secret;
}

function isAuthenticated({ query, body, hook = {} }: ApiRequest, secret: string | null): boolean {
  // Do the same work for a job without a webhook.
  const own = secret ?? 'none';
  const signature = `sha256=${createHmac('sha256', own).update(body).digest('hex')}`;
  const given = [query['key'], hook.secret].map((key) => typeof key === 'string' && isSameToken(key, own));
  const isSigned = isSameToken(hook.signature ?? '', signature);
  return secret !== null && (isSigned || given.includes(true));
}

/** `call` has the event as its body, and a request ID that its duplicates share. */
async function startByEvent(
  context: ApiContext,
  call: Pick<ApiRequest, 'name' | 'body' | 'requestId'> & { readonly by?: Caller },
  job: Job,
): Promise<Extract<Submitted, { readonly type: 'run' }>> {
  const { name, body, requestId } = call;
  const intent = { type: 'run-job', name, isEvent: true, ...eventOverrides(job, body) } as const;
  const own = requestId === undefined ? {} : { requestId: ownRequestId(requestId) };
  return expectResult(
    await submit(context, { ...EMPTY, ...call, requestId: undefined, ...own }, intent, { body }),
    'run',
  );
}

export interface JobEvent {
  readonly body: Uint8Array;
  /** Shared by duplicates and retries of the event. */
  readonly requestId: string;
  readonly by: Caller;
}

export type EventOutcome =
  | Extract<RunOutcome, { readonly type: 'run' }>
  /** `isRepeated` means that the event already started a run, which is no longer retained. */
  | { readonly type: 'failed'; readonly error: unknown; readonly isRepeated?: true };

/** Maximum size of a batch of events. It leaves some headroom in a Raft log entry. */
const BATCH_BYTES_MAX = 300_000;

/**
 * Submits events in order, as one Raft log entry since feature level 10. Returns outcomes for a non-empty prefix of
 * `events`. The rest did not fit in the entry, or came after an event for which the cluster had no capacity.
 */
export async function startByEvents(
  context: ApiContext,
  job: Job,
  events: readonly JobEvent[],
): Promise<readonly EventOutcome[]> {
  const startAlone = (event: JobEvent): Promise<EventOutcome> =>
    startByEvent(context, { ...event, name: job.name }, job).catch((error: unknown) => ({ type: 'failed', error }));
  if (events.length === 1 || context.backend.facts().level < 10) return Promise.all(events.map(startAlone));
  const prepared = prepareBatch(job, events);
  const runs = prepared.flatMap((one) => ('type' in one ? [] : [one]));
  const submitted = runs.length === 0 ? [] : await submitBatch(context, job.name, runs);
  const outcomes: EventOutcome[] = [];
  for (const one of prepared) {
    const outcome = 'type' in one ? one : submitted.shift();
    if (outcome === undefined) break;
    outcomes.push(outcome);
  }
  return outcomes;
}

/** Prepares as many events as fit in one entry. Invalid events become failed outcomes. */
function prepareBatch(job: Job, events: readonly JobEvent[]): readonly (EventRun | EventOutcome)[] {
  const prepared: (EventRun | EventOutcome)[] = [];
  let bytes = 0;
  for (const { body, requestId, by } of events) {
    try {
      const run = { requestId: ownRequestId(requestId), bodyHash: sha256Hex(body), by, ...eventOverrides(job, body) };
      bytes += Buffer.byteLength(JSON.stringify(run));
      if (bytes > BATCH_BYTES_MAX && prepared.length > 0) break;
      prepared.push(run);
    } catch (error) {
      prepared.push({ type: 'failed', error });
    }
  }
  return prepared;
}

/** Each event has its own request id, so a retry can be batched differently. */
async function submitBatch(context: ApiContext, name: string, events: readonly EventRun[]): Promise<EventOutcome[]> {
  const call = { ...EMPTY, name, body: new Uint8Array(), by: { door: 'nats' } } as const;
  try {
    const { runs } = expectResult(
      await submit(context, call, { type: 'run-jobs', name, runs: [], isLast: true, events }),
      'runs',
    );
    return runs.map((outcome) => {
      if (outcome.type === 'run') return outcome;
      const error = new RefusalError(outcome.code, outcome.message);
      // A missing job fails the whole batch, so `not-found` here means a duplicate event whose run has been pruned.
      return { type: 'failed', error, ...(outcome.code === 'not-found' ? { isRepeated: true } : {}) };
    });
  } catch (error) {
    return events.map(() => ({ type: 'failed', error }));
  }
}

const EMPTY = { query: {}, id: '' };

/** Accepts an ID of any length, and namespaces it so that it cannot collide with a client's request ID. */
function ownRequestId(requestId: string): string {
  return `event ${sha256Hex(requestId)}`;
}

function eventOverrides(job: Job, body: Uint8Array): Pick<EventRun, 'change'> {
  const change = body.byteLength === 0 ? {} : payloadOf(job, body);
  return Object.keys(change).length === 0 ? {} : { change };
}

/** The sender is untrusted, so anything that looks like a secret reference stays literal text. */
function payloadOf(job: Job, body: Uint8Array) {
  if (kindOf(job.executor)?.payload === null) return {};
  const text = textOf(body);
  const read = jsonIn(text);
  const change =
    read === undefined ? parseOverrides(job, { payload: text }) : parseOverrides(job, { payload: read }, text);
  return { ...change, executorConfig: withoutReferences(change.executorConfig ?? {}) };
}

/** Decodes an event's body. A zero in the first two bytes is treated as data, not as a sign of UTF-16. */
function textOf(body: Uint8Array): string {
  if (!body.subarray(0, 2).includes(0)) return decodeText(body, 'the body');
  if (isUtf8(body)) return Buffer.from(body).toString();
  throw new CodedError('invalid', 'the body is not UTF-8: send binary data as text, such as base64');
}

/** Returns undefined unless the text is a JSON object or array. */
function jsonIn(text: string): Json | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    return parseJson(Buffer.from(text));
  } catch {
    return undefined;
  }
}
