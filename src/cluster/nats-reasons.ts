import { messageOf } from '../base/errors.ts';

/** Describes a failed NATS dial, adding the likely cause if the error is a known one. */
export function whyUnreached(error: unknown): string {
  const text = messageOf(error).replace(/^connection refused: /, '');
  const known = REASONS.find(([sign]) => sign.test(text));
  return known === undefined ? text : `${known[1]} (${text})`;
}

const REASONS: readonly (readonly [RegExp, string])[] = [
  [/ENOTFOUND|EAI_AGAIN|no name server tells/, 'no name server knows this name'],
  [/ECONNREFUSED/, 'nothing listens there: no server runs on that machine'],
  [/EHOSTUNREACH|ENETUNREACH/, 'there is no way to that machine'],
  [/authorization/i, 'it refuses the credentials of this node: has each node the same key?'],
  [/timeout/i, 'it does not answer: the machine is down, or a firewall closes the port'],
];
