import type { Pause } from '../../../api/common-schemas.ts';
import type { Job } from '../../../api/job-schemas.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import { formatTime, relativeTime } from './output.ts';
import { cellText, type Document } from './session.ts';

/** Describes a job's own pause, or a shared pause (of all jobs or those with a label), in the time zone `zone`. */
export function pauseText(paused: unknown, zone?: string): string {
  const nowMs = Date.now();
  const { label, reason, until = null } = (paused ?? {}) as Document;
  if (!isPaused(paused, nowMs)) return 'runs on its schedule';
  const whose =
    label === undefined
      ? 'is paused'
      : label === null
        ? 'all jobs are paused'
        : `jobs with ${cellText(label)} are paused`;
  const end = until === null ? '' : ` until ${formatTime(Date.parse(String(until)), zone)}`;
  return `${whose}${end}${reason === '' ? '' : `: ${cellText(reason)}`}`;
}

/** The short form for tables: which jobs are paused, until when, and why. */
export function shortPauseText({ label, until, reason }: Pause, zone: string | undefined): string {
  const whose = label === undefined ? '' : ` (${label === null ? 'all jobs' : cellText(label)})`;
  const end = typeof until === 'string' ? ` until ${formatTime(Date.parse(until), zone)}` : '';
  return `paused${whose}${end}${cellText(reason) === '-' ? '' : `: ${cellText(reason)}`}`;
}

/** Returns a note to append if only a pause keeps the job from running on its schedule or after its parents, or ''. */
export function pausedSuffix(job: Job): string {
  const { disabled, next, paused, zone } = job;
  const isFired = disabled !== true && (relativeTime(next, 0) !== '-' || parentsIn(job).length > 0);
  if (!isFired || !isPaused(paused, Date.now())) return '';
  const isOwn = paused?.label === undefined;
  return `but held back: ${isOwn ? 'it ' : ''}${pauseText(paused, zone)}`;
}

export function isPaused(paused: unknown, nowMs: number): boolean {
  const { until = null } = (paused ?? { until: 0 }) as Document;
  return until === null || (typeof until === 'string' && Date.parse(until) > nowMs);
}
