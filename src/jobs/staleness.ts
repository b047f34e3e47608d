/** How a response tells its client that the data may be out of date. Shared by the server, the client and the web UI. */

import { parseInstant, writeInstant } from './schedule/time/instant.ts';
import type { WarningFields } from './warning.ts';

export const STALE_HEADER = 'Carillon-Stale';
export const AS_OF_HEADER = 'Carillon-As-Of';

export interface Staleness {
  /** `lagging`: the server knows a leader, but could not confirm in time that it has the leader's data. */
  readonly reason: 'no-leader' | 'lagging';
  /** The data is complete at least up to this time. Null if the server cannot tell. */
  readonly asOfMs: number | null;
}

export function stalenessHeaders({ reason, asOfMs }: Staleness): Record<string, string> {
  if (asOfMs === null) return { [STALE_HEADER]: reason };
  return { [STALE_HEADER]: reason, [AS_OF_HEADER]: writeAsOf(asOfMs) };
}

/** The sentence in `Carillon-Warning`, for clients that do not know the headers above. */
export function stalenessWarning(staleness: Staleness): WarningFields {
  return { reason: 'stale-read', message: stalenessText(staleness, writeAsOf) };
}

/** Rounds down to whole seconds, which is easier to read and keeps the time a valid lower bound. */
function writeAsOf(asOfMs: number): string {
  return writeInstant(Math.floor(asOfMs / 1_000) * 1_000);
}

/** Returns null if the response is up to date. */
export function readStaleness(header: (name: string) => string | null | undefined): Staleness | null {
  const reason = header(STALE_HEADER);
  if (!reason) return null;
  const asOfMs = parseInstant(header(AS_OF_HEADER) ?? '') ?? null;
  return { reason: reason === 'no-leader' ? reason : 'lagging', asOfMs };
}

/** Returns a human-readable warning that the data may be stale. `formatTime` formats the time in it. */
export function stalenessText({ reason, asOfMs }: Staleness, formatTime: (atMs: number) => string): string {
  const cause = reason === 'no-leader' ? 'this server has no leader' : 'this server lags behind the leader';
  if (asOfMs === null) return `${cause}: its data may be out of date`;
  return `${cause}: its data is as of ${formatTime(asOfMs)}, and later runs and changes may be missing`;
}
