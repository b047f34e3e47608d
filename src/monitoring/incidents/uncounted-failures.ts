/** Marks a streak that began after the job's failures did: failures are not counted while a job has no subscribers. */
import { MINUTE_MS } from '../../base/time-units.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { historyEntry } from '../../scheduler/state/model/run-history.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobAlert } from './failure-alerts.ts';

export class UncountedFailures {
  /** The history is read only once per streak. */
  #checked: { readonly streakMs: number; readonly earlierMs: number | undefined } | undefined;

  mark(alert: JobAlert, uid: string, status: StatusRow, reader: DiskReader): JobAlert {
    if (alert.kind !== 'failed-run' || alert.percent !== undefined) return alert;
    if (this.#checked?.streakMs !== alert.sinceMs)
      this.#checked = { streakMs: alert.sinceMs, earlierMs: firstUncountedMs(alert, uid, status, reader) };
    const { earlierMs } = this.#checked;
    return earlierMs === undefined ? alert : { ...alert, sinceMs: earlierMs, isUndercounted: true };
  }
}

function firstUncountedMs(alert: JobAlert, uid: string, status: StatusRow, reader: DiskReader): number | undefined {
  const firstMs = status.lastFailure?.sinceMs;
  // The run that ended just before the counted ones.
  const number = status.finishedNext - alert.count - 1;
  if (firstMs === undefined || firstMs > alert.sinceMs || number < 0) return undefined;
  // If it has left the history, compare the times, and allow for the delay before a failure is logged.
  if (number < status.finishedFirst) return alert.sinceMs - firstMs > MINUTE_MS ? firstMs : undefined;
  const entry = historyEntry(reader, uid, number);
  if (entry === undefined || entry.seal !== undefined) return undefined;
  return (reader.get(keys.run(uid, entry.run))?.finishedMs ?? 0) >= firstMs ? firstMs : undefined;
}
