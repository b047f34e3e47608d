import type { OperationName } from '../../../api/operation-table.ts';
import { CodedError } from '../../../base/errors.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { answerOf, type Session } from './session.ts';
import type { Call } from './typed-calls.ts';

/** Returns undefined if the subject of the request does not exist. */
export async function askIfFound<Name extends OperationName>(
  { ask }: Pick<Session, 'ask'>,
  call: Call<Name>,
): Promise<AnswerOf<Name> | undefined> {
  try {
    return answerOf(await ask(call));
  } catch (error) {
    if (error instanceof CodedError && error.code === 'not-found') return undefined;
    throw error;
  }
}
