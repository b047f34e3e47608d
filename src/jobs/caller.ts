/**
 * Who sent a request, as far as the transport (`door`) can tell. The caller is written to the Raft log with the
 * command, stored with the rows that the request changed, and shown to users as `by`.
 */
export interface Caller {
  readonly door: 'http' | 'nats';
  /** The client presented an API token. Absent if no authentication was required. */
  readonly hasToken?: true;
  /** The token's name; absent for the token from `--api-token-file`. */
  readonly token?: string;
  /** A name such as `ann@laptop`, supplied by the client or by a proxy. It is unverified unless `signIn` is set. */
  readonly name?: string;
  /** How the person in `name` was authenticated. */
  readonly signIn?: SignInMethod;
  /** The client's NATS account, if NATS reports it. */
  readonly account?: string;
  readonly address?: string;
  /** Unverified client address forwarded by the proxy at `address`. */
  readonly behind?: string;
}

export type SignInMethod = 'oidc' | 'proxy';

/** A row that records who changed it. `by` is absent if the cluster itself did, or the row was stored without it. */
export interface Attributed {
  readonly by?: Caller;
}

/**
 * Formats a caller as `ann@laptop (10.0.0.7)`, `ann@laptop with token deploy (10.0.0.7)` or
 * `ann@example.org (10.0.0.7) via SSO`. The mark of a sign-in follows the address, where no client can put it.
 */
export function formatCaller(caller: Caller): string {
  const { signIn } = caller;
  return nameAndAddress(caller) + (signIn === undefined ? '' : signIn === 'oidc' ? ' via SSO' : ' via trusted proxy');
}

function nameAndAddress({ door, name: given, token, account, address, behind }: Caller): string {
  const name = token === undefined ? given : `${given === undefined ? '' : `${given} with `}token ${token}`;
  const through = [behind, address].filter((one) => one !== undefined).join(' through ') || undefined;
  const where = door === 'nats' ? `NATS${account === undefined ? '' : ` account ${account}`}` : through;
  if (where === undefined) return name ?? 'a client';
  return name === undefined && door === 'http' ? where : `${name ?? 'a client'} (${where})`;
}

/** Returns a suffix such as ` by ann@laptop (10.0.0.7)`, or '' if the caller is unknown. */
export function byCallerSuffix(caller: Caller | undefined): string {
  return caller === undefined ? '' : ` by ${formatCaller(caller)}`;
}
