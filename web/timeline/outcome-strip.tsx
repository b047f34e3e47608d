/** A job's recent outcomes as narrow bars, which differ in height as well as colour. */
import type { ScoreLine } from '../../src/api/job-schemas.ts';
import type { Status } from '../format/status.ts';
import { formatTimeWithZone } from '../format/time.ts';
import { type Marker, markersOf } from './markers.ts';

const COUNT = 30;
const HEIGHTS: Readonly<Record<Status, number>> = { ok: 10, late: 14, run: 10, bad: 18, missed: 18, skip: 3, next: 3 };

export function Strip({ line, zone }: { readonly line: ScoreLine; readonly zone: string }) {
  const notes = markersOf({ ...line, next: [] }, Date.now()).slice(-COUNT);
  if (notes.length === 0) return null;
  const counts = new Map<string, number>();
  for (const { text } of notes) counts.set(text.replace(/,.*/, ''), (counts.get(text.replace(/,.*/, '')) ?? 0) + 1);
  const label = [...counts].map(([word, count]) => `${count} ${word}`).join(', ');
  return (
    <svg className="strip" width={COUNT * 5} height={20} role="img" aria-label={label}>
      {notes.map((note, at) => (
        <Bar key={note.atMs} note={note} x={at * 5} zone={zone} />
      ))}
    </svg>
  );
}

function Bar({ note, x, zone }: { readonly note: Marker; readonly x: number; readonly zone: string }) {
  const height = HEIGHTS[note.kind];
  return (
    <rect className={note.kind} x={x} y={19 - height} width={3.5} height={height} rx={1.2}>
      <title>{`${formatTimeWithZone(note.atMs, zone)} ${note.text}`}</title>
    </rect>
  );
}
