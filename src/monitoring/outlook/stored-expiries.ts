/** What expires in the replicated state and is in use: tokens, join tokens and calendars. */

import { DAY_MS } from '../../base/time-units.ts';
import { joinTokenState } from '../../scheduler/state/agents/admission.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { RowLookup } from '../../scheduler/state/model/state-row.ts';
import type { TokenCache } from '../../api/access/token-cache.ts';
import { UsedCalendars } from '../../api/calendars/used-calendars.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import { type Expiry, expiryOf } from '../../api/expiry/expiry.ts';
import type { ExpirySource } from './expiry-watch.ts';

/** A token is in use for this share of its lifetime after a request: minutes for a CI token, months for a yearly one. */
const IN_USE_SHARE = 1 / 4;
/** An expired join token is reported this long, unless it is revoked. */
const EXPIRED_JOIN_TOKEN_MS = 7 * DAY_MS;

export function storedExpiries(reader: DiskReader, tokens: Pick<TokenCache, 'takeUsed'>): readonly ExpirySource[] {
  const calendars = new UsedCalendars(reader);
  return [
    tokensInUse(reader, tokens),
    (nowMs) => joinTokensInUse(reader, nowMs),
    () => calendars.ends().map(([name, expiresMs]) => expiryOf('calendar', name, { issuedMs: 0, expiresMs })),
  ];
}

/** Each server remembers only the use that it has seen, and only in memory, so that a request causes no write. */
function tokensInUse(reader: DiskReader, tokens: Pick<TokenCache, 'takeUsed'>): ExpirySource {
  const usedMs = new Map<string, number>();
  return async (nowMs) => {
    for (const hash of tokens.takeUsed()) usedMs.set(hash, nowMs);
    if (usedMs.size === 0) return [];
    const unused = new Set(usedMs.keys());
    const expiries: Expiry[] = [];
    await reader.each('token', ({ name, modifiedMs: issuedMs, value: { hash, expiresMs } }) => {
      const lastMs = usedMs.get(hash);
      if (expiresMs === undefined || lastMs === undefined) return;
      unused.delete(hash);
      if (nowMs - lastMs <= (expiresMs - issuedMs) * IN_USE_SHARE)
        expiries.push(expiryOf('token', name, { issuedMs, expiresMs }));
    });
    for (const hash of unused) usedMs.delete(hash);
    return expiries;
  };
}

/** Whether the token would have a warning now, if it was used until it expired. */
export function mayBeInUse(rows: RowLookup, name: string, nowMs: number): boolean {
  const row = rows.get(keys.token(name));
  if (row?.value.expiresMs === undefined) return false;
  const [issuedMs, expiresMs] = [row.modifiedMs, row.value.expiresMs];
  const { warnFromMs } = expiryOf('token', name, { issuedMs, expiresMs });
  return warnFromMs <= nowMs && nowMs - expiresMs <= (expiresMs - issuedMs) * IN_USE_SHARE;
}

/** A short-lived token for setting up some machines is meant to expire. A fleet's token is needed again and again. */
async function joinTokensInUse(reader: DiskReader, nowMs: number): Promise<readonly Expiry[]> {
  const expiries: Expiry[] = [];
  await reader.each('joinToken', (token) => {
    const { id, uses, createdMs: issuedMs, expiresMs, maxOfflineMs } = token;
    if (expiresMs === undefined || uses === 0 || joinTokenState(token, nowMs) === 'used') return;
    const isForFleet = maxOfflineMs !== undefined || expiresMs - issuedMs > DAY_MS;
    if (isForFleet && nowMs < expiresMs + EXPIRED_JOIN_TOKEN_MS)
      expiries.push(expiryOf('join-token', id, { issuedMs, expiresMs }));
  });
  return expiries;
}
