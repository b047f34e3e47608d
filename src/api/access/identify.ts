/** Whom a call comes from, by the token that it brings, and so what it may do. The same for both doors. */
import type { Caller } from '../../jobs/caller.ts';
import { writeInstant } from '../../jobs/instant.ts';
import type { Role } from '../../jobs/role.ts';
import { bearerToken, hashOfToken, isSameToken } from './token-text.ts';
import type { Token, Tokens } from './tokens.ts';

export interface Rights {
  readonly role: Role;
  /** The caller brought the token of `--api-token-file`, or the one that follows. */
  readonly hasToken?: true;
  readonly token?: Token;
}

/** What a door asks for. */
export interface Lock {
  /** As it is now: it may be renewed. Null: there is no file. */
  readonly apiToken: (() => string) | null;
  /** Null: the node keeps no state. */
  readonly tokens: Pick<Tokens, 'find'> | null;
  /** Of calls without a token; null: they are refused. */
  readonly openTo: Role | null;
}

/** `reason`: for the log. `advice`: for the client. */
export interface Stranger {
  readonly reason: string;
  readonly advice: string;
}

/** Throws if nobody can say now whether there is such a token. */
export async function identify(
  { apiToken, tokens, openTo }: Lock,
  authorization: string | undefined,
  nowMs: number,
): Promise<Rights | Stranger> {
  const given = bearerToken(authorization);
  if (given !== undefined && apiToken !== null && isSameToken(given, apiToken())) return ADMIN;
  const hash = tokens === null ? null : hashOfToken(given);
  if (hash !== null) {
    const token = await tokens?.find(hash);
    if (token === undefined) return UNKNOWN;
    return hasExpired(token, nowMs) ? expired(token) : { role: token.value.role, hasToken: true, token };
  }
  // Clients may bring a token to a door that asks for none.
  if (openTo !== null) return { role: openTo };
  return given === undefined ? NONE : OTHER;
}

export function hasExpired({ value: { expiresMs } }: Token, nowMs: number): boolean {
  return expiresMs !== undefined && expiresMs <= nowMs;
}

/** The caller with its token. */
export function withToken(by: Caller, { hasToken, token }: Rights): Caller {
  if (hasToken === undefined) return by;
  return { ...by, hasToken, ...(token === undefined ? {} : { token: token.name }) };
}

const ADMIN: Rights = { role: 'admin', hasToken: true };

const HOW = 'send it as "Authorization: Bearer <token>"';
const NONE: Stranger = {
  reason: 'it has no token',
  advice: `this node asks for its API token, and got none: ${HOW}`,
};
const OTHER: Stranger = {
  reason: 'its token is another one',
  advice: `this node asks for its API token, and got another one: ${HOW}`,
};
const ANOTHER = 'an admin makes another one by: carillon token create';
const UNKNOWN: Stranger = {
  reason: 'its token is not known',
  advice: `this cluster does not know the token, which may have been revoked: ${ANOTHER}`,
};

/** For a request whose token was valid when it arrived. */
export function invalidAdvice(token: Token, nowMs: number): string {
  return (hasExpired(token, nowMs) ? expired(token) : UNKNOWN).advice;
}

function expired({ name, value: { expiresMs = 0 } }: Token): Stranger {
  const at = writeInstant(expiresMs);
  return { reason: `its token ${name} has expired`, advice: `token ${name} expired at ${at}: ${ANOTHER}` };
}
