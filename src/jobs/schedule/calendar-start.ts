/** The comment line `# starts: DATE` says that a calendar omits earlier closures, which matters only to backfills. */
import { dayText } from './closed-period.ts';

const START_LINE = /^#\s*starts:\s*(\d{4}-\d\d-\d\d)\s*$/i;

/** Returns a warning if the calendar starts after `neededMs`. */
export function startWarnings(name: string, closed: readonly string[], neededMs: number): readonly string[] {
  const firstDay = closed.flatMap((line) => START_LINE.exec(line)?.[1] ?? []).at(-1);
  if (firstDay === undefined || firstDay <= dayText(neededMs)) return [];
  return [`calendar ${name} omits its dates before ${firstDay}, so the backfill also runs on earlier closed days`];
}
