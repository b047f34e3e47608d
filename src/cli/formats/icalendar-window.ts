/**
 * Selects the occurrences of an iCalendar file that fit in a calendar: future ones first, then past ones for backfills.
 * The selection depends on the date as little as possible, so that `plan` rarely shows a change for an unchanged file.
 */
import { DAY_MS } from '../../base/time-units.ts';
import { ALL_DAYS_MAX, CALENDAR_BYTES_MAX, CLOSURES_MAX } from '../../jobs/schedule/calendar.ts';
import { dayText } from '../../jobs/schedule/closed-period.ts';
import type { Occurrence } from './icalendar-events.ts';

export interface Selection {
  readonly closed: readonly string[];
  /** Absent if no past occurrence was omitted. */
  readonly firstFullDay: string | undefined;
  /** Absent if no future occurrence was omitted. */
  readonly lastFullDay: string | undefined;
}

type LinesOf = (occurrence: Occurrence) => readonly string[];

/** Leaves room for the `# starts:` and `# ends:` lines, and for one that the user adds. */
const RESERVED = { lines: 3, bytes: 60 };
/** A full calendar moves on in the largest of these steps that holds back at most `STEP_OCCURRENCES_MAX`. */
const STEP_DAYS = [32, 16, 8, 4, 2];
const STEP_OCCURRENCES_MAX = 100;

/** `occurrences` are sorted by their start. Those that end before `fromMs` are past. */
export function selectOccurrences(occurrences: readonly Occurrence[], fromMs: number, linesOf: LinesOf): Selection {
  const readable = occurrences.filter(({ start }) => start.zone?.isUnknown !== true);
  const since = (atMs: number): readonly Occurrence[] => readable.filter(({ endMs }) => endMs >= atMs);
  const current = since(fromMs);
  const past = readable.filter(({ endMs }) => endMs < fromMs).sort((one, other) => other.endMs - one.endMs);
  let kept = fitting([...current, ...past], linesOf);
  if (kept.size < current.length) {
    const steps = STEP_DAYS.map((days) => since(fromMs - (fromMs % (days * DAY_MS))));
    kept = fitting(steps.find(({ length }) => length - current.length <= STEP_OCCURRENCES_MAX) ?? current, linesOf);
  }
  const next = current.find((one) => !kept.has(one));
  const omittedEndMs = occurrences
    .filter((one) => one.endMs < fromMs && !kept.has(one))
    .reduce((latestMs, { endMs }) => Math.max(latestMs, endMs), 0);
  return {
    closed: [...new Set(occurrences.flatMap((one) => kept.get(one) ?? []))],
    firstFullDay: omittedEndMs === 0 ? undefined : dayText(Math.ceil(omittedEndMs / DAY_MS) * DAY_MS),
    lastFullDay: next && dayText(next.start.wallMs - DAY_MS),
  };
}

/** Returns the lines of the leading occurrences that fit within a calendar's limits. */
function fitting(occurrences: readonly Occurrence[], linesOf: LinesOf): ReadonlyMap<Occurrence, readonly string[]> {
  const kept = new Map<Occurrence, readonly string[]>();
  const closed = new Set<string>();
  let [bytes, days] = [RESERVED.bytes, 0];
  for (const occurrence of occurrences) {
    const lines = linesOf(occurrence);
    for (const line of lines.filter((text) => !closed.has(text))) {
      closed.add(line);
      bytes += Buffer.byteLength(line) + 1;
      days += daysAtMost(line);
    }
    if (closed.size > CLOSURES_MAX - RESERVED.lines || bytes > CALENDAR_BYTES_MAX || days > ALL_DAYS_MAX) break;
    kept.set(occurrence, lines);
  }
  return kept;
}

/** Adds a day, because a period's UTC offsets can move its ends. */
function daysAtMost(line: string): number {
  const [first = '', last = first] = line.replace(/#.*/, '').match(/\d{4}-\d\d-\d\d/g) ?? [];
  return (Date.parse(last) - Date.parse(first)) / DAY_MS + 2;
}
