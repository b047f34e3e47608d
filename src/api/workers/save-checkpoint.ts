/** Saves a checkpoint for the next attempt of a worker's run. */
import { CodedError } from '../../base/errors.ts';
import { shorten } from '../json.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { readSave } from './read-call.ts';

export async function saveCheckpoint(context: ApiContext, { body }: ApiRequest): Promise<ApiResponse> {
  const save = readSave(body);
  // `seq` makes a repeated save harmless, so the caller's request ID is not needed.
  const result = await submit(context, {}, { type: 'save-checkpoint', ...save });
  if (result.type === 'refused' && result.code === 'not-found') {
    const message = `the checkpoint was not saved: attempt ${shorten(save.execution, 100)} no longer holds its run`;
    throw new CodedError('conflict', message, { reason: 'attempt-ended' });
  }
  expectResult(result, 'noted');
  return { status: 200, headers: {}, body: {} };
}
