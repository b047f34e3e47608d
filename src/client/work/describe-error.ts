import { format } from 'node:util';

/** Further causes are omitted. */
const ERRORS_MAX = 10;
/** These separate error groups. */
const CODE_PROPERTIES = ['code', 'status', 'statusCode'];

/** Returns the stack traces and codes of an error and its causes. Omits other properties, which often hold credentials. */
export function describeError(thrown: unknown): string {
  if (!(thrown instanceof Error)) return format(thrown);
  const errors = new Set<unknown>([thrown]);
  for (const error of errors) {
    if (!(error instanceof Error)) continue;
    for (const cause of [error.cause, ...(error instanceof AggregateError ? error.errors : [])])
      if ((cause instanceof Error || typeof cause === 'string') && errors.size < ERRORS_MAX) errors.add(cause);
  }
  return [...errors].map((error) => (error instanceof Error ? stackWithCodes(error) : error)).join('\ncause: ');
}

function stackWithCodes(error: Error): string {
  const codes = CODE_PROPERTIES.flatMap((name) => {
    const value: unknown = Reflect.get(error, name);
    const isCode = typeof value === 'number' || (typeof value === 'string' && /^[\w.-]{1,64}$/.test(value));
    return isCode ? `  ${name}: ${format('%O', value)}` : [];
  });
  return [error.stack || String(error), ...codes].join('\n');
}
