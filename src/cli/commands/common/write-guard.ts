/** Asks before the first write of a command that the environment sends to another cluster than its context's. */
import type { OperationDefinition } from '../../../api/operation-definition.ts';
import type { Client, ClientCall } from '../../../client/client.ts';
import type { ContextConflict } from './contexts.ts';
import { askOnTerminal } from './question.ts';

/** Has no error code, so that no command retries the request, or continues with its next item. */
export class DeclinedError extends Error {}

/** Resolves when the request may be sent. */
export type WriteGuard = (call: ClientCall) => Promise<void>;

/** `--yes` does not answer the question: it was given for the context's cluster. Without a terminal, all requests pass. */
export function createWriteGuard({ context, saved, variable, used }: ContextConflict): WriteGuard {
  const ask = async (): Promise<void> => {
    const question = `Context ${context} is ${saved}, but ${variable} selects ${used}. Write to ${used}?`;
    if ((await askOnTerminal(question)) === false)
      throw new DeclinedError(`nothing was changed; to use context ${context}, unset ${variable}`);
  };
  let answer: Promise<void> | undefined;
  return async (call) => {
    if (await isWrite(call)) answer ??= ask();
    // Reads wait for an open question too, so that a poll prints no note into it.
    await answer;
  };
}

export function guardClient(client: Client, guard: WriteGuard): Client {
  const guarded: Pick<Client, 'call' | 'download' | 'events'> = {
    call: (call) => guard(call).then(() => client.call(call)),
    download: (call) => guard(call).then(() => client.download(call)),
    async *events(call) {
      await guard(call);
      yield* client.events(call);
    },
  };
  // A copy would freeze the client's getters.
  return Object.setPrototypeOf(guarded, client);
}

async function isWrite({ operation, query }: ClientCall): Promise<boolean> {
  if (operation === 'ready' || query?.['preview'] === 'true') return false;
  // The table is slow to load, and few commands need it.
  const { OPERATIONS } = await import('../../../api/operation-table.ts');
  const { changes }: OperationDefinition = OPERATIONS[operation];
  // A test notification stores nothing, but reaches people.
  return changes !== undefined || operation === 'message-test';
}
