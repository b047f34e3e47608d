/** Starts runs from webhooks and NATS messages. Each event starts one run, with its body as the payload. */

import { definedFields } from '../../base/defined-fields.ts';
import { sha256Hex } from '../../base/hash.ts';
import { isSameJson } from '../../base/json/same-json.ts';
import type { Caller } from '../../jobs/caller.ts';
import type { Job } from '../../jobs/job.ts';
import { RUN_OVERRIDES_BYTES_MAX } from '../../jobs/run.ts';
import { removedRunOf } from '../../jobs/runs/removed-run.ts';
import type { EventHeaders, EventRun, Intent, ListedOutcome } from '../../scheduler/state/model/intent.ts';
import type { Submitted } from '../backend.ts';
import { RefusalError } from '../problem.ts';
import type { ApiContext, ApiResponse } from '../request.ts';
import { errorOf, expectResult, submit } from '../submit.ts';
import { eventOverrides, messageOverrides } from './event-overrides.ts';
import type { RequestFields } from './overrides.ts';
import { overridesField } from './prepare-run.ts';
import { storeOneInOrder } from './store-payload.ts';
import { discardUpload, isUploadLost } from './unused-uploads.ts';

type Started =
  | Extract<ListedOutcome, { readonly type: 'run' }>
  /** The event is a duplicate, and retention has removed its run. */
  | { readonly type: 'removed'; readonly job: string; readonly id: string };

export function acceptedEvent(started: Started): ApiResponse {
  if (started.type === 'removed') {
    // A 202 promises the run's state, which is unknown.
    const ignored = 'it is a duplicate, and the run of the first delivery is no longer retained';
    return { status: 200, headers: {}, body: { job: started.job, ignored, run: { id: started.id }, repeated: true } };
  }
  const { run, isRepeated } = started;
  const repeated = isRepeated === true ? { repeated: true } : {};
  return { status: 202, headers: {}, body: { job: run.job, run: { id: run.id, state: run.state }, ...repeated } };
}

export interface WebhookEvent {
  readonly payload: Uint8Array;
  readonly event: string | undefined;
  readonly inputs: RequestFields;
  /** Shared by duplicates. */
  readonly id: string | undefined;
  /** A duplicate may have another payload. */
  readonly isIdSigned?: true;
  readonly by: Caller | undefined;
  readonly headers?: EventHeaders['headers'];
}

const KEY_HASH_LENGTH = 16;

export async function startByWebhook(context: ApiContext, job: Job, delivery: WebhookEvent): Promise<Started> {
  const { name, gatherMs } = job;
  const { payload, event, inputs, id, isIdSigned, by, headers } = delivery;
  const overrides = await eventOverrides(context, job, delivery, storeOneInOrder);
  const named = event === undefined ? overrides : { ...overrides, event };
  // Deliveries with different inputs ask for different work, so they are neither duplicates nor gathered together.
  const hash = Object.keys(inputs).length === 0 ? '' : sha256Hex(JSON.stringify(inputs)).slice(0, KEY_HASH_LENGTH);
  const options =
    hash === '' || gatherMs === null
      ? {}
      : { terms: { delayMs: gatherMs, key: `webhook:${hash}`, onSameKey: 'update' } as const };
  const call = {
    name,
    body: isIdSigned === true ? NO_BODY : payload,
    requestId: id?.concat(hash),
    by,
    isCallerKey: true,
  };
  return startByEvent(context, call, { ...overridesField(named), ...options, ...(headers && { headers }) });
}

interface EventCall {
  readonly name: string;
  readonly body: Uint8Array;
  /** Shared by duplicates. */
  readonly requestId: string | undefined;
  /** The sender chose `requestId`. That of a NATS message may be generated. */
  readonly isCallerKey?: boolean;
  readonly by: Caller | undefined;
}

async function startByEvent(
  context: ApiContext,
  { name, body, requestId, isCallerKey, by }: EventCall,
  given: Pick<Extract<Intent, { type: 'run-job' }>, 'change' | 'terms' | 'headers'>,
): Promise<Started> {
  const intent = { type: 'run-job', name, isEvent: true, ...given } as const;
  const own = { by, requestId: requestId === undefined ? undefined : ownRequestId(requestId) };
  const callerKey = isCallerKey === true ? own.requestId : undefined;
  const result = await submit(context, own, intent, { body, callerKey });
  return asRemoved(name, result) ?? expectResult(result, 'run');
}

function asRemoved(job: string, result: Submitted): Started | undefined {
  const id = result.type === 'refused' ? removedRunOf(errorOf(result)) : undefined;
  return id === undefined ? undefined : { type: 'removed', job, id };
}

export interface JobEvent extends EventHeaders, Pick<EventRun, 'subjectHash' | 'isCallerKey'> {
  readonly body: Uint8Array;
  /** Shared by duplicates and retries of the event. */
  readonly requestId: string;
  readonly by: Caller;
}

export type EventOutcome = Started | { readonly type: 'failed'; readonly error: unknown };

/** Maximum size of a batch of events. It leaves some headroom in a Raft log entry. */
export const BATCH_BYTES_MAX = 300_000;

/**
 * Submits events in order, as one Raft log entry. Returns outcomes for a non-empty prefix of
 * `events`. The rest did not fit in the entry, or came after an event for which the cluster had no capacity.
 */
export async function startByEvents(
  context: ApiContext,
  job: Job,
  events: readonly JobEvent[],
): Promise<readonly EventOutcome[]> {
  const overridesOf = async ({ body, headers }: JobEvent) => ({
    ...overridesField(await messageOverrides(context, job, body)),
    ...(headers && { headers }),
  });
  const startAlone = async (event: JobEvent): Promise<EventOutcome> => {
    try {
      const earlier = uploads.get(event);
      if (earlier && !isSameJson(earlier.job, job)) forgetUpload(context, event);
      const overrides = uploads.get(event)?.overrides ?? (await overridesOf(event));
      if (event.body.byteLength > RUN_OVERRIDES_BYTES_MAX) uploads.set(event, { job, overrides });
      if (event.subjectHash === undefined) return await startByEvent(context, { ...event, name: job.name }, overrides);
      // Only the events of a batch are deduplicated by subject.
      const [outcome] = await submitBatch(context, job.name, [{ ...eventRunOf(event), ...overrides }], event.by);
      if (outcome?.type === 'failed') throw outcome.error;
      return outcome as EventOutcome;
    } catch (error) {
      if (
        error instanceof RefusalError &&
        (await isUploadLost(context, job.name, uploads.get(event)?.overrides.change))
      )
        uploads.delete(event);
      return { type: 'failed', error };
    }
  };
  // A large payload is submitted alone, so that no event overtakes it if its upload fails.
  const large = events.findIndex(({ body }) => body.byteLength > RUN_OVERRIDES_BYTES_MAX);
  const taken = large === -1 ? events : events.slice(0, Math.max(large, 1));
  if (taken.length === 1) return Promise.all(taken.map(startAlone));
  const prepared = await prepareBatch(taken, overridesOf);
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

/** Kept while a large event waits, so that it is uploaded only once. */
const uploads = new WeakMap<
  JobEvent,
  { readonly job: Job; readonly overrides: Pick<EventRun, 'change' | 'headers'> }
>();

/** Frees the event's upload unless a run has taken it. Call it when the event will not be submitted again. */
export function forgetUpload(context: ApiContext, event: JobEvent): void {
  const upload = uploads.get(event);
  if (upload === undefined) return;
  uploads.delete(event);
  discardUpload(context, upload.job.name, upload.overrides.change);
}

/** Prepares as many events as fit in one entry. Invalid events become failed outcomes. */
async function prepareBatch(
  events: readonly JobEvent[],
  overridesOf: (event: JobEvent) => Promise<Pick<EventRun, 'change' | 'headers'>>,
): Promise<readonly (EventRun | EventOutcome)[]> {
  const prepared: (EventRun | EventOutcome)[] = [];
  let bytes = 0;
  for (const event of events) {
    try {
      const run = { ...eventRunOf(event), ...(await overridesOf(event)) };
      bytes += Buffer.byteLength(JSON.stringify(run));
      if (bytes > BATCH_BYTES_MAX && prepared.length > 0) break;
      prepared.push(run);
    } catch (error) {
      prepared.push({ type: 'failed', error });
    }
  }
  return prepared;
}

function eventRunOf({ requestId, body, by, subjectHash, isCallerKey }: JobEvent): EventRun {
  return {
    requestId: ownRequestId(requestId),
    bodyHash: sha256Hex(body),
    by,
    ...definedFields({ subjectHash, isCallerKey }),
  };
}

/** Each event has its own request id, so a retry can be batched differently. */
async function submitBatch(
  context: ApiContext,
  name: string,
  events: readonly EventRun[],
  by: Caller = { door: 'nats' },
): Promise<EventOutcome[]> {
  try {
    const { runs } = expectResult(
      await submit(context, { by }, { type: 'run-jobs', name, runs: [], isLast: true, events }),
      'runs',
    );
    return runs.map((outcome) => {
      if (outcome.type === 'run') return outcome;
      return asRemoved(name, outcome) ?? { type: 'failed', error: errorOf(outcome) };
    });
  } catch (error) {
    return events.map(() => ({ type: 'failed', error }));
  }
}

const NO_BODY = new Uint8Array();

/** Accepts an ID of any length, and namespaces it so that it cannot collide with a client's request ID. */
function ownRequestId(requestId: string): string {
  return `event ${sha256Hex(requestId)}`;
}
