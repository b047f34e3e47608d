/** Reports the periods of a continuous backup that can be restored, for `backup list` and `drill`. */
import { type Coverage, readCoverage } from '../../../backup/archive/periods.ts';
import { readSpans, spanText } from '../../../backup/archive/span.ts';
import type { TreeStore } from '../../../backup/backup-store.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';

export interface PeriodsReport {
  readonly text: string;
  readonly json: readonly object[];
  readonly hasDamage: boolean;
}

/** For each timeline. Reading a whole archive can take an hour. */
const QUICK = { files: 500, bytes: 32_000_000 } as const;
const EVERYTHING = { files: Infinity, bytes: Infinity } as const;

export async function reportPeriods(store: TreeStore, readsAll = false): Promise<PeriodsReport> {
  const lines: string[] = [];
  const json: object[] = [];
  let hasDamage = false;
  for (const span of await readSpans(store)) {
    const coverage = await readCoverage(span, readsAll ? EVERYTHING : QUICK);
    const periods = coverage.periods.map(({ firstMs, lastMs, firstIndex, lastIndex }) => ({
      from: writeInstant(firstMs),
      to: writeInstant(lastMs),
      first_index: firstIndex,
      last_index: lastIndex,
    }));
    json.push({ id: span.timeline.id, periods, damaged_files: coverage.damaged, unread_files: coverage.unread });
    lines.push(`timeline ${spanText(span)}\n  ${[...coverageLines(coverage, store.place)].join('\n  ')}\n`);
    hasDamage ||= coverage.damaged.length > 0;
  }
  return { text: lines.join(''), json, hasDamage };
}

function* coverageLines({ periods, damaged, unread }: Coverage, place: string): Generator<string> {
  if (periods.length === 0) yield 'nothing can be restored';
  for (const { firstMs, lastMs, firstIndex, lastIndex } of periods)
    yield `restorable from ${writeInstant(firstMs)} to ${writeInstant(lastMs)} (entries ${firstIndex} to ${lastIndex})`;
  for (const path of damaged) yield `damaged or unreadable: ${path}`;
  if (unread > 0)
    yield `files that were listed but not read: ${unread}. To read them, run carillon backup list ${place} --verify`;
}
