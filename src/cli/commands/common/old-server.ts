/** Turns an older server's reaction to a newer request into an error that gives the cause. */
import { CodedError } from '../../../base/errors.ts';
import type { Ask } from './typed-calls.ts';

/** Fails if the server has ignored the query `field` or, without `field`, lacks the route. `feature` is the command or flag. */
export function requiringSupport(ask: Ask, feature: string, field?: string): Ask {
  const tooOld = (): CodedError => new CodedError('conflict', `the server is too old for ${feature}`);
  return async (call) => {
    const reply = await ask(call).catch((error: unknown) => {
      const isUnknownRoute =
        error instanceof CodedError && error.code === 'not-found' && !/there is no job/.test(error.message);
      throw isUnknownRoute && field === undefined ? tooOld() : error;
    });
    const ignored = /fields were ignored: ([^;]*)/.exec(reply.header('Carillon-Warning') ?? '')?.[1] ?? '';
    if (field !== undefined && ignored.split(/\W+/).includes(field)) throw tooOld();
    return reply;
  };
}
