/**
 * Deduplicates the events of a batch. An event uses the same request row as a `run-job` entry, so duplicates are found
 * across both.
 *
 * Services forward one `Idempotency-Key` to all the events that a request causes. With such a key, a known body is a
 * duplicate on any subject, another body on a known subject is refused, and any other event is new. The first event takes
 * the key's row, and each later one a row for its body and a row for its subject.
 */
import { definedFields } from '../../../base/defined-fields.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { callOf, REUSED_ID, storedResponse, storeResponse } from '../core/idempotency.ts';
import type { EventRun, RequestKey, RunOutcome } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';

/** Calls `start` if the event is new, with the scope under which its response is then stored. */
export function deduplicateEvent(
  applying: ApplyContext,
  event: EventRun,
  { name, callId }: { readonly name: string; readonly callId: string },
  start: (scope: string) => RunOutcome,
): RunOutcome {
  const { state } = applying;
  const { subjectHash } = event;
  const requestOf = (suffix: string): RequestKey => {
    const requestId = event.requestId + suffix;
    const held = event.isCallerKey === true && { callerKey: requestId };
    return callOf({ ...event, requestId, ...held, intent: { type: 'run-job', name } }, callId).request;
  };
  const first = requestOf('');
  const later = subjectHash === undefined ? [] : [` body ${event.bodyHash}`, ` subject ${subjectHash}`].map(requestOf);

  // The later rows may outlive the first.
  const [ofFirst, ...ofLater] = [first, ...later].map((request) => storedResponse(state, request));
  for (const stored of [ofFirst, ...ofLater]) {
    if (stored?.type === 'run') return { type: 'run', run: stored.run, isRepeated: true };
    if (stored?.type === 'refused' && stored !== REUSED_ID) return stored;
  }
  if (ofLater.includes(REUSED_ID)) return REUSED_ID;
  if (ofFirst === REUSED_ID && !hasOtherSubject(applying, first, subjectHash)) return REUSED_ID;

  const requests = ofFirst === REUSED_ID ? later : [first];
  const outcome = start((requests[0] as RequestKey).scope);
  if (outcome.type !== 'run') return outcome;
  for (const request of requests)
    storeResponse(applying, request, { type: 'run', run: outcome.run.id, ...definedFields({ subjectHash }) });
  return outcome;
}

/** False if either subject is unknown, as with `Nats-Msg-Id`. */
function hasOtherSubject({ state }: ApplyContext, { scope }: RequestKey, subjectHash: string | undefined): boolean {
  const answer = state.get(keys.request(scope))?.answer;
  const stored = answer?.type === 'run' ? answer.subjectHash : undefined;
  return stored !== undefined && subjectHash !== undefined && stored !== subjectHash;
}
