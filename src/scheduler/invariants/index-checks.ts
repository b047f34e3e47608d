/**
 * Invariants of sorted indexes. Each page claims its number of entries, and each row counts those that it finds by
 * searching from the root. The two agree only if no entry is stale, duplicated or unreachable.
 */
import { keys } from '../state/model/row-keys.ts';
import { kindOfKey } from '../state/model/row-kinds.ts';
import type { IndexRow } from '../state/model/rows.ts';
import { partsOfTimer, waitIdOfEntry } from '../state/model/run-index.ts';
import { kindOfTimer } from '../state/model/timer-kinds.ts';
import { checkHistoryEntry } from './history-checks.ts';
import { type Checks, ENTRIES, type Inspection, owned } from './inspection.ts';

export const INDEX_CHECKS = {
  runs: checkPage,
  units: checkPage,
  history: checkPage,
  ended: checkPage,
  statisticsOrder: checkPage,
  joins: checkPage,
  pinnedPayloads: checkPage,
  schedulesDue: checkPage,
  scheduleVariants: checkPage,
  timers: checkTimers,
  later: owned,
  page: checkPage,
} satisfies Checks;

function checkPage(inspection: Inspection, { lists }: IndexRow, uid: string): void {
  const root = rootOf(inspection.key);
  const kind = kindOfKey(root);
  const entries = lists.flat();
  const isSorted = lists.every((list) => list.every((entry, at) => at === 0 || (list[at - 1] as string) < entry));
  inspection.expect(isSorted && entries.length > 0, 'is empty or out of order');
  inspection.claim(ENTRIES, entries.length, root);
  for (const entry of entries) {
    if (kind === 'history') checkHistoryEntry(inspection, entry, uid);
    // The count would reveal a missing run too, but not which one.
    else if (kind === 'runs') inspection.need(keys.runById(waitIdOfEntry(uid, entry).run));
    else if (kind === 'timers') checkTimer(inspection, ...partsOfTimer(entry));
  }
}

function checkTimers(inspection: Inspection, row: IndexRow, uid: string): void {
  checkPage(inspection, row, uid);
  const owner = inspection.suffix;
  const first = inspection.firstEntry(keys.timers(owner));
  if (first !== undefined) inspection.own(keys.later(partsOfTimer(first)[1], owner));
}

function checkTimer(inspection: Inspection, id: string, atMs: number): void {
  const kind = kindOfTimer(id);
  inspection.count(keys.meta, 'timers');
  if (kind === 'delay') inspection.need(keys.runById(id));
  // No row records this timer.
  else if (kind === 'key-sweep') inspection.expectTimer(id, atMs);
}

function rootOf(key: string): string {
  if (kindOfKey(key) !== 'page') return key;
  const [, kind, owner] = key.split('/');
  return kind === keys.ended || kind === keys.statisticsOrder ? kind : `${kind}/${owner}`;
}
