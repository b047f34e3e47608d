/** Sorts the warnings of a previewed crontab, so that each is stated once. */
import type { CrontabPreview, PreviewedJob } from './crontab-requests.ts';

export interface SharedNote {
  /** Such as `Lines 3–5, 9`. Empty if the note is about no line. */
  readonly subject: string;
  readonly text: string;
  readonly isLeftOut: boolean;
}

export function warningsOf({ notes, plan }: PreviewedJob): readonly string[] {
  return [...new Set([...notes, ...(plan?.warnings ?? [])])];
}

/** The notes on lines without a job, and the warnings that several jobs have. */
export function sharedNotes({ jobs, notes }: CrontabPreview): readonly SharedNote[] {
  const ofLines = [...linesByText(notes)].map(([text, lines]) => {
    const isLeftOut = notes.some((note) => note.text === text && note.isLeftOut);
    const verb = isLeftOut ? ` ${lines.length === 1 ? 'is' : 'are'} skipped` : '';
    return { subject: lines.length === 0 ? '' : `${linesText(lines)}${verb}`, text, isLeftOut };
  });
  const warnings = jobs.flatMap((job) => warningsOf(job).map((text) => ({ place: job.place, text })));
  const ofJobs = [...linesByText(warnings)]
    .filter(([, lines]) => lines.length > 1)
    .map(([text, lines]) => ({
      subject: lines.length === jobs.length ? 'All jobs' : linesText(lines),
      text,
      isLeftOut: false,
    }));
  return [...ofLines, ...ofJobs];
}

function linesByText(notes: CrontabPreview['notes']): ReadonlyMap<string, readonly number[]> {
  const lines = new Map<string, number[]>();
  for (const { place, text } of notes) {
    const own = lines.get(text) ?? [];
    if (typeof place === 'number') own.push(place);
    lines.set(text, own);
  }
  return lines;
}

/** Three or more consecutive lines become a range. */
function linesText(lines: readonly number[]): string {
  const ranges: number[][] = [];
  for (const line of lines) {
    const last = ranges.at(-1);
    if (last?.at(-1) === line - 1) last.push(line);
    else ranges.push([line]);
  }
  const texts = ranges.map((range) => (range.length > 2 ? `${range[0]}–${range.at(-1)}` : range.join(', ')));
  return `${lines.length === 1 ? 'Line' : 'Lines'} ${texts.join(', ')}`;
}
