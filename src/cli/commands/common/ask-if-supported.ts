import type { OperationName } from '../../../api/operation-table.ts';
import { CodedError } from '../../../base/errors.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { answerOf, type Session } from './session.ts';
import type { Call } from './typed-calls.ts';

/** For a request that follows a successful one. Undefined if the server is too old to have its route or subject. */
export async function askIfSupported<Name extends OperationName>(
  { ask }: Session,
  call: Call<Name>,
): Promise<AnswerOf<Name> | undefined> {
  try {
    return answerOf(await ask(call));
  } catch (error) {
    if (error instanceof CodedError && (error.code === 'not-found' || error.code === 'no-leader')) return undefined;
    throw error;
  }
}
