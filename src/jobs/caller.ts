/**
 * Who sent a request, as far as the transport (`door`) can tell. The caller is written to the Raft log with the
 * command, stored with the rows that the request changed, and shown to users as `by`.
 */
export interface Caller {
  readonly door: 'http' | 'nats';
  /** The client presented an API token. Absent if no authentication was required. */
  readonly hasToken?: true;
  /** The token's name; absent for the token from `--api-token-file`. Since feature level 8. */
  readonly token?: string;
  /** Unverified name supplied by the client or by a proxy, such as `ann@laptop`. */
  readonly name?: string;
  /** The client's NATS account, if NATS reports it. */
  readonly account?: string;
  readonly address?: string;
  /** Unverified client address forwarded by the proxy at `address`. */
  readonly behind?: string;
}

/** A row that records who changed it. `by` is absent if the cluster itself did, or an old version wrote the row. */
export interface Attributed {
  readonly by?: Caller;
}

/** Formats a caller as `ann@laptop (10.0.0.7)` or `ann@laptop with token deploy (10.0.0.7)`. */
export function formatCaller({ door, name: given, token, account, address, behind }: Caller): string {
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
