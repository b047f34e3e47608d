/** Judges the backups that other clusters of the same name have stored in `backup-dir`. */
import { pluralize } from '../base/text/pluralize.ts';
import { DAY_MS, HOUR_MS } from '../base/time-units.ts';
import type { BackupListing } from './catalog.ts';

export interface ForeignBackups {
  /** False for leftovers, which only use space. */
  readonly isProblem: boolean;
  readonly text: string;
  readonly advice: string;
}

export interface OwnHistory {
  readonly nowMs: number;
  readonly everyMs: number;
  /** When this server started. */
  readonly startedMs: number;
  /** Whether the cluster then had neither jobs nor backups. */
  readonly startedEmpty: boolean;
  /** When the latest restore or recovery finished; undefined if there was none. */
  readonly restoredMs: number | undefined;
}

const REMOVAL = 'find the files with carillon backup list, and delete or move them';

export function judgeForeignBackups({ own, others }: BackupListing, history: OwnHistory): ForeignBackups | null {
  const { nowMs, everyMs, startedMs, startedEmpty, restoredMs } = history;
  if (others.length === 0) return null;
  const newest = others.find(({ head, atMs }) => head !== undefined && atMs <= nowMs);
  const ownSinceMs = Math.max(Math.min(startedMs, own.at(-1)?.atMs ?? startedMs), restoredMs ?? 0);
  const recentMs = nowMs - everyMs - Math.min(everyMs, HOUR_MS);
  if (newest !== undefined && newest.atMs > Math.max(ownSinceMs, recentMs))
    return {
      isProblem: true,
      text: `another cluster of the same name (${newest.head?.uuid}) is writing backups to backup-dir`,
      advice: `If it is a copy, it runs your jobs too: stop it. Otherwise give it its own backup-dir. Then ${REMOVAL}.`,
    };
  if (newest !== undefined && startedEmpty && restoredMs === undefined && nowMs - startedMs < DAY_MS)
    return {
      isProblem: true,
      text: `this cluster started empty, but backup-dir has backups of an earlier cluster of the same name (${newest.head?.uuid})`,
      advice: `If data was lost, run carillon restore, which explains how to keep any new work too: with backup-dir and --timeline if carillon backup list shows a timeline of that cluster, or else with ${newest.name}. If not, ${REMOVAL}.`,
    };
  const unreadable = others.filter(({ head }) => head === undefined);
  if (unreadable.length > 0)
    return {
      isProblem: false,
      text: `backup-dir has ${pluralize(unreadable.length, 'backup')} that cannot be read, and may be this cluster's (${unreadable[0]?.readError})`,
      advice:
        "Allow the servers' user to read the files. Move a file away only if carillon backup show finds it damaged.",
    };
  const uuids = [...new Set(others.map(({ head }) => head?.uuid))];
  return {
    isProblem: false,
    text: `backup-dir has ${pluralize(others.length, 'backup')} that this cluster does not own and never deletes (${uuids.slice(0, 3).join(', ')}${uuids.length > 3 ? ', …' : ''})`,
    advice: `When you no longer need them, ${REMOVAL}.`,
  };
}
