/**
 * `history/<uid>`: a job's newest ended runs, numbered in the order of their ends. The entry of a plain success is
 * "sealed": it has all that retention needs to delete the run without reading it.
 */

import { cacheLast } from '../../../base/cache-last.ts';
import { padded } from './key-parts.ts';
import { keys } from './row-keys.ts';
import type { RunRow } from './run-row.ts';
import { entriesOf, type IndexSource, readIndex } from './sorted-index.ts';
import type { StatusRow } from './status-row.ts';

export interface HistoryEntry {
  readonly number: number;
  /** As `<cause><key>`. */
  readonly run: string;
  readonly seal?: Seal;
  /** As stored in the index. */
  readonly text: string;
}

export interface Seal {
  readonly finishedMs: number;
  readonly isSubmitted: boolean;
  /** The share of the run's row in the state's row hash. */
  readonly hash: number;
}

const NUMBER_LENGTH = 12;

export function historyText({ number, run, seal }: Omit<HistoryEntry, 'text'>): string {
  const text = `${historyPrefix(number)}${run}`;
  return seal === undefined ? text : `${text}/${seal.finishedMs}/${Number(seal.isSubmitted)}/${seal.hash}`;
}

export function historyEntry(source: IndexSource, uid: string, number: number): HistoryEntry | undefined {
  return readIndex(source, keys.history(uid), (index) => {
    // Retention asks for the oldest several times per ended run.
    const oldest = index.first();
    const text =
      oldest === undefined || parseHistoryEntry(oldest).number === number ? oldest : index.first(historyPrefix(number));
    return text === undefined ? undefined : parseHistoryEntry(text);
  });
}

/** Yields ended runs numbered below `before`, newest first, then older failures. Numbers may have gaps. */
export function* retainedRuns(
  source: IndexSource,
  uid: string,
  { finishedFirst, finishedNext, failedFirst, failedNext }: StatusRow,
  before = finishedNext,
): Iterable<{ readonly number: number; readonly run: RunRow | undefined }> {
  const after = historyPrefix(Math.min(before, finishedNext));
  for (const text of entriesOf(source, keys.history(uid), { isReversed: true, after })) {
    const { number, run } = parseHistoryEntry(text);
    if (number < finishedFirst) break;
    yield { number, run: source.get(keys.run(uid, run)) };
  }
  for (let position = failedNext - 1; position >= failedFirst; position -= 1) {
    const row = source.get(keys.failed(uid, position));
    const number = row?.number ?? 0;
    if (number < before) yield { number, run: row && source.get(keys.run(uid, row.run)) };
  }
}

/** Returns the times after which all ended runs, and all failed runs, are retained; null if none was dropped. */
export function historyOf(
  source: IndexSource,
  uid: string,
  { finishedFirst, failuresSinceMs }: StatusRow,
): { readonly allMs: number | null; readonly failuresMs: number | null } {
  const oldest = finishedFirst === 0 ? undefined : historyEntry(source, uid, finishedFirst);
  const allMs = (oldest && (oldest.seal ?? source.get(keys.run(uid, oldest.run))))?.finishedMs ?? null;
  return { allMs, failuresMs: failuresSinceMs === null ? allMs : failuresSinceMs || null };
}

export function historyPrefix(number: number): string {
  return `${padded(number, NUMBER_LENGTH)}/`;
}

/** Much cheaper than parsing the entry. A run without a seal may have succeeded too. */
export function isSealed(text: string): boolean {
  return text.includes('/', NUMBER_LENGTH + 1);
}

const ENTRY = /^(\d+)\/([^/]*)(?:\/([^/]*)\/(\d)\/(\d+))?/;

export const parseHistoryEntry = cacheLast((text): HistoryEntry => {
  const [, number, run = '', finishedMs, isSubmitted, hash] = ENTRY.exec(text) ?? [];
  if (hash === undefined) return { number: Number(number), run, text };
  const seal = { finishedMs: Number(finishedMs), isSubmitted: isSubmitted === '1', hash: Number(hash) };
  return { number: Number(number), run, text, seal };
});
