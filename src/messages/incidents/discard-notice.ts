/** Gathers the deletions and purges that a recipient has not heard of into one notice: an incident that has already ended. */
import { HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { firstBytes, firstNames } from './alerts.ts';
import { DISCARDED_RUNS, type Incident } from './report.ts';
import { elapsedMs, type TrackedIncident } from './track-incident.ts';
import { unsentEnd } from './unsent-end.ts';

/** A deletion or purge that has discarded active runs. */
export interface Discard {
  /** The number of its audit row. */
  readonly number: number;
  readonly atMs: number;
  readonly job: string;
  readonly runs: number;
  /** Such as `deleted by ann@laptop (10.0.0.7)`. */
  readonly action: string;
  /** The command that undoes it, if there is one. */
  readonly undo: string | undefined;
}

/** A script deletes jobs one by one, so a notice waits for a quiet moment, but no longer than `max`. */
const GATHER_MS = { quiet: 30_000, max: 4.5 * MINUTE_MS };
/** The gap after a notice grows with each notice of the last day, because an application may purge routinely. */
const GAP_MS = { step: 5 * MINUTE_MS, max: HOUR_MS };
/** Longer than any wait for a notice, and shorter than the day for which its row shows that it was sent. */
export const DISCARD_KEPT_MS = 2 * GAP_MS.max;
const SUMMARY_BYTES_MAX = 300;
const ADVICE = {
  undo: 'To undo this, run the command soon: retention limits how long it works.',
  list: 'The command lists what was discarded. If a backup has the runs, carillon restore BACKUP --job NAME --merge brings them back.',
};

/** `discards` are oldest first. Each notice has its own key, so a later one cannot replace an undelivered one. */
export function addDiscardNotice(
  tracked: Map<string, TrackedIncident>,
  discards: readonly Discard[],
  nowMs: number,
): void {
  const notices = [...tracked.values()].filter(({ incident }) => incident.kind === DISCARDED_RUNS);
  const toldNumber = Math.max(-1, ...notices.map(({ incident }) => Number(incident.key.split(' ')[1])));
  const untold = discards.filter(({ number }) => number > toldNumber);
  const [first, last] = [untold[0], untold.at(-1)];
  if (first === undefined || last === undefined) return;
  if (elapsedMs(last.atMs, nowMs) < GATHER_MS.quiet && elapsedMs(first.atMs, nowMs) < GATHER_MS.max) return;
  const gapMs = Math.min(GAP_MS.max, notices.length * GAP_MS.step);
  if (notices.some(({ changedMs }) => elapsedMs(changedMs, nowMs) < gapMs)) return;
  const names = new Set(untold.map(({ job }) => job));
  const undo = untold.length === 1 ? first.undo : undefined;
  const list = `carillon audit --operation delete,queue-purge --since ${writeInstant(first.atMs)}`;
  const notice: Incident = {
    ...{ key: `${DISCARDED_RUNS} ${last.number}`, kind: DISCARDED_RUNS, sinceMs: first.atMs, cause: '', zone: 'UTC' },
    ...{ jobs: names.size, names: firstNames(names), count: untold.reduce((sum, { runs }) => sum + runs, 0) },
    summary: firstBytes([...new Set(untold.map(({ action }) => action))].join('; '), SUMMARY_BYTES_MAX),
    ...(undo === undefined ? { command: list, advice: ADVICE.list } : { command: undo, advice: ADVICE.undo }),
  };
  tracked.set(notice.key, unsentEnd(notice, last.atMs, nowMs));
}
