/** Ends waits, streams and downloads when their token is revoked or expires after the request was admitted. */

import type { Timer } from '../../base/clock.ts';
import type { CodedError } from '../../base/errors.ts';
import type { ApiContext } from '../request.ts';
import { hasExpired, invalidatedTokenError } from './authenticate.ts';
import type { Token } from './token-cache.ts';

type Checking = Pick<ApiContext, 'access' | 'clock'>;

/** No request waits longer, so a later expiry needs no timer. */
const WAIT_MS_MAX = 86_400_000;

/** Returns the result of `waiting`, or throws `unauthorized` as soon as the token is revoked or expires. */
export async function unlessRevoked<Value>(context: Checking, token: Token, waiting: Promise<Value>): Promise<Value> {
  const { access, clock } = context;
  let timer: Timer | undefined;
  let unwatch = (): void => {};
  const ended = new Promise<never>((_resolve, reject) => {
    const end = (): void => reject(unauthorized(context, token));
    unwatch = access.tokens.watch(token.value.hash, end);
    const leftMs = (token.value.expiresMs ?? Number.POSITIVE_INFINITY) - clock.now();
    if (leftMs <= WAIT_MS_MAX) timer = clock.after(Math.max(0, leftMs), end);
  });
  try {
    const value = await Promise.race([waiting, ended]);
    // The result may arrive before the revocation notice.
    if (await isValid(context, token)) return value;
    throw unauthorized(context, token);
  } finally {
    unwatch();
    timer?.cancel();
  }
}

/** Fails the download at its next chunk, so that a partial file is not mistaken for a complete one. */
export async function* checkedChunks(
  context: Checking,
  token: Token,
  file: AsyncGenerator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of file) {
    if (!(await isValid(context, token))) throw unauthorized(context, token);
    yield chunk;
  }
}

export async function isValid({ access, clock }: Checking, token: Token): Promise<boolean> {
  return !hasExpired(token, clock.now()) && (await access.tokens.look(token.value.hash)) !== undefined;
}

function unauthorized({ clock }: Checking, token: Token): CodedError {
  return invalidatedTokenError(token, clock.now());
}
