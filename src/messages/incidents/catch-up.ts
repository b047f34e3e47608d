/** Makes incidents due again for a recipient whose last word may differ from what the cluster has stored. */
import { HOUR_MS } from '../../base/time-units.ts';
import type { Audience } from '../subscriptions.ts';
import { addDiscardNotice, type Discard } from './discard-notice.ts';
import { RESTORE } from './report.ts';
import type { TrackedIncident } from './track-incident.ts';
import { unsentEnd } from './unsent-end.ts';

export interface Circumstances {
  readonly nowMs: number;
  readonly readers: Audience;
  /** The fingerprint of the receiver's options. */
  readonly destination?: string | undefined;
  /** When the cluster was restored. It does not know what was sent between its backup and this time. */
  readonly restoredMs?: number | undefined;
  readonly discards?: readonly Discard[] | undefined;
}

/** Differs from every alert's key: `restore` is the key of the scheduled times that a restore has missed. */
const RESTORE_KEY = 'cluster-restored';

export function catchUp(tracked: Map<string, TrackedIncident>, circumstances: Circumstances): void {
  const { nowMs, destination, restoredMs, discards = [] } = circumstances;
  addDiscardNotice(tracked, discards, nowMs);
  // The restore's own row stays for a day, so it is reported only once.
  const isRestored = restoredMs !== undefined && restoredMs <= nowMs && nowMs - restoredMs < HOUR_MS;
  for (const [key, one] of tracked) {
    if (one.toldMs === null || (one.unsent !== null && one.unsent !== 'updated')) continue;
    const isFromBackup = isRestored && one.toldMs < restoredMs;
    const isMoved = destination !== undefined && one.destination !== destination;
    if (one.goneMs === null && (isFromBackup || isMoved))
      tracked.set(key, { ...one, unsent: 'repeated', changedMs: nowMs });
  }
  if (!isRestored || tracked.get(RESTORE_KEY)?.incident.sinceMs === restoredMs) return;
  const restore = {
    key: RESTORE_KEY,
    kind: RESTORE,
    sinceMs: restoredMs,
    summary: 'the cluster was restored',
  } as const;
  tracked.set(
    RESTORE_KEY,
    unsentEnd({ ...restore, cause: '', jobs: 0, names: [], count: 0, zone: 'UTC' }, restoredMs, nowMs),
  );
}
