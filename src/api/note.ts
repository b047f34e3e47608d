/** Writes audit entries for operations that do not change the replicated state. */
import type { Note } from '../scheduler/state/audit-rows.ts';
import type { Failed } from './backend/backend.ts';
import type { ApiContext, Call } from './call.ts';

/** Returns the failure if the entry could not be written. */
export async function note(
  { backend, makeRequestId }: Pick<ApiContext, 'backend' | 'makeRequestId'>,
  { by }: Pick<Call, 'by'>,
  noted: Note,
): Promise<Failed | undefined> {
  if (backend.facts().level < 8) return undefined;
  const submission = { requestId: makeRequestId(), bodyHash: '', intent: { type: 'note', notes: [noted] } } as const;
  const result = await backend.submit(by === undefined ? submission : { ...submission, by });
  return result.type === 'failed' ? result : undefined;
}
