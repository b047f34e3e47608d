/** Resolves typed due times. The server would read them in the job's zone or in UTC, not in the displayed zone. */
import { hasOffset, isNow, readInstant, readRelativeDate } from '../../src/jobs/schedule/time/instant.ts';
import { UTC } from '../../src/jobs/schedule/time/zone.ts';
import { instantOf, offsetOf } from '../format/time.ts';
import type { Selector } from './selector.ts';

/** Replaces local due times with timestamps. A time of day refers to today. */
export function withDueInstants(filter: Selector, zone: string): Selector {
  return Object.fromEntries(
    Object.entries(filter).map(([field, text]) => [field, field.startsWith('due_') ? resolved(text, zone) : text]),
  );
}

/** Durations and times with an offset mean the same in every zone, and the server explains invalid text. */
function resolved(text: string, zone: string): string {
  if (isNow(text)) return text;
  const nowMs = Date.now();
  const relative = readRelativeDate(text) ?? readRelativeDate(`today ${text}`);
  const wallMs = hasOffset(text) ? relative?.({ nowMs: nowMs + offsetOf(nowMs, zone), zone: UTC }) : readInstant(text);
  return typeof wallMs === 'number' ? String(instantOf(new Date(wallMs).toISOString().slice(0, -1), zone)) : text;
}
