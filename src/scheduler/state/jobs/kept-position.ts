/** Gives a job the stream position that an earlier job of its name had at its deletion, so that no message runs twice. */
import type { StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import { patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { JobRemains } from '../model/audit-rows.ts';
import { hasFeature } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';

type Position = NonNullable<JobRemains['stream']>;

/**
 * Call it when a job gets its stream. A `starts_at` that the deleted job did not have asks for a replay, except in a
 * restore, which passes its own position as `restored`. That one applies if it is later.
 */
export function inheritPosition(state: State, { uid, job }: JobRow, restored: StreamCursor | undefined): void {
  if (job.natsStream === '' || !hasFeature(state, 'corrected-defaults')) return;
  if (statusRow(state, uid).streamCursor !== null) return;
  const { first, next } = state.get(keys.versions(job.name)) ?? { first: 1, next: 1 };
  for (let number = next - 1; number >= first; number -= 1) {
    const version = state.get(keys.version(job.name, number));
    const position = version?.deleted?.stream;
    if (position?.cursor.stream !== job.natsStream) continue;
    const isReplay = job.startsAtMs !== null && job.startsAtMs !== version?.job.startsAtMs;
    if (restored === undefined ? isReplay : restored.storedMs > position.cursor.storedMs) return;
    const { cursor, ledger } = resumedPosition(position, state.meta.restored?.untilMs ?? 0);
    patchStatus(state, uid, { streamCursor: cursor, streamLedger: ledger, hasKeptPosition: true });
    return;
  }
}

/** If the cluster has been restored since the deletion, its predecessor may have run later messages. */
export function resumedPosition({ cursor, ledger }: Position, restoredMs: number): Position {
  if (!ledger) return { cursor, ledger };
  const { source } = ledger;
  const unknownUntilMs = source.restoredMs === restoredMs ? (source.unknownUntilMs ?? 0) : restoredMs;
  return { cursor, ledger: { ...ledger, source: { ...source, unknownUntilMs } } };
}
