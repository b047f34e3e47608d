/** Turns an older server's reaction to a newer request into an error that gives the cause. */
import { CodedError } from '../../../base/errors.ts';
import type { Ask } from './typed-calls.ts';

/** Fails if the server ignores or refuses the query `field` or, without `field`, lacks the route. */
export function requiringSupport(ask: Ask, feature: string, field?: string): Ask {
  const tooOld = (): CodedError => new CodedError('conflict', `the server is too old for ${feature}`);
  const lacksField = (text: string): boolean =>
    field !== undefined && new RegExp(`unknown (?:query )?(?:field|parameter)[^:]*: [^;]*\\b${field}\\b`).test(text);
  const lacksRoute = ({ code, message }: CodedError): boolean =>
    field === undefined && code === 'not-found' && !message.includes('there is no job');
  return async (call) => {
    const reply = await ask(call).catch((error: unknown) => {
      throw error instanceof CodedError && (lacksRoute(error) || lacksField(error.message)) ? tooOld() : error;
    });
    if (lacksField(reply.header('Carillon-Warning') ?? '')) throw tooOld();
    return reply;
  };
}
