/**
 * Backpressure: refuses work when disks are nearly full. `backlog-caps.ts` limits the number of waiting runs.
 *
 * A disk shortage is part of the replicated state, so a server can refuse a request before forwarding it. That costs no
 * log entry, and no copy of the request can succeed later. A shortage has two grades (see `isScarce`):
 *
 *   low      requests that add, enable or run jobs are refused; updates, disabling and deletions are accepted
 *   scarce   in addition, due runs are missed (`shed`) and waiting runs are not assigned
 *
 * Long before that, a payload shortage refuses further large payloads of the jobs that hold a quota's worth of them.
 */

import { storedResponse } from '../core/idempotency.ts';
import type { State } from '../core/state.ts';
import { intentRules } from '../core/writes.ts';
import type { WriteCall } from '../model/intent.ts';
import { type ClusterShortage, shortageText } from '../model/meta-fields.ts';
import { PAYLOAD_QUOTA } from '../model/payload-rows.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';

export function setShortage(state: State, found: ClusterShortage | null): void {
  const { shortage: _past, ...meta } = state.meta;
  state.meta = found === null ? meta : { ...meta, shortage: found };
}

export function setPayloadShortage(state: State, servers: readonly string[]): void {
  const { payloadShortage: _past, ...meta } = state.meta;
  state.meta = servers.length === 0 ? meta : { ...meta, payloadShortage: servers };
}

/** Whether the job's new large payloads are refused. Its pinned payloads may always fill the quota. */
export function lacksPayloadSpace(source: StateSource, uid: string): boolean {
  const pinned = source.meta.payloadShortage && source.get(keys.payloads(uid))?.pinned;
  return pinned !== undefined && (pinned.count >= PAYLOAD_QUOTA.count || pinned.bytes >= PAYLOAD_QUOTA.bytes);
}

export function isDiskScarce({ meta }: Pick<State, 'meta'>): boolean {
  return meta.shortage?.isScarce === true;
}

/** Whether retention removes more than usual, because disk space is low. */
export function isFreeingSpace(state: State): boolean {
  return state.meta.shortage !== undefined;
}

/** Returns why the request is refused, or null if it is accepted. */
export function refusalFor(state: State, { request, intent }: WriteCall): string | null {
  const { shortage } = state.meta;
  if (shortage === undefined || !intentRules(intent).needsSpace(intent, state)) return null;
  // A repeated request gets its stored response.
  if (storedResponse(state, request) !== undefined) return null;
  return (
    'nothing was done: no job is added, enabled or run while the servers have less disk space than min-free-mib ' +
    `(free: ${shortageText(shortage)}). Free space, delete jobs, set a short keep_runs_for, or purge with --delete-payloads; ` +
    '`carillon cluster disk` lists the largest jobs'
  );
}
