/** Describes in one sentence which finished runs a job keeps. The command line and the web UI both show it. */
import { DAY_MS } from '../../base/time-units.ts';
import { JOB_DEFAULTS, JOB_FIELDS } from '../job-fields.ts';
import { parseDuration } from '../schedule/time/duration.ts';
import { shortDuration } from '../values/field-types.ts';
import { retentionPolicy } from './retention-policy.ts';

/** `document` is a job as the API returns it. */
export function describeRetention(document: Readonly<Record<string, unknown>>): string {
  const countOf = (key: 'keepRuns' | 'keepResults' | 'keepFailures'): number =>
    Number(document[JOB_FIELDS[key].json] ?? JOB_DEFAULTS[key]);
  const periodOf = (key: 'keepRunsForMs' | 'keepResultsForMs' | 'keepFailuresForMs'): number | null =>
    parseDuration(String(document[JOB_FIELDS[key].json])) ?? null;
  const keepRunsForMs = periodOf('keepRunsForMs');
  const { keepRuns, resultsForMs, failuresForMs } = retentionPolicy({
    ...JOB_DEFAULTS,
    keepRuns: countOf('keepRuns'),
    keepRunsForMs,
    keepResultsForMs: periodOf('keepResultsForMs'),
    keepFailuresForMs: periodOf('keepFailuresForMs'),
  });
  const [count, runs] = [keepRuns.toLocaleString('en'), keepRuns === 1 ? 'run' : 'runs'];
  const olderFailures = `up to ${count} older failed ${runs}`;
  const history =
    keepRunsForMs === null
      ? `the last ${count} ${runs} and ${olderFailures}`
      : `the runs of the last ${periodText(keepRunsForMs)} (at most ${count}, and ${olderFailures})`;
  const rule = (what: string, forMs: number, max: number): readonly string[] =>
    forMs === 0 ? [] : [`${what} for ${periodText(forMs)} (at most ${max.toLocaleString('en')})`];
  const others = [
    ...rule('enqueued, manual and event runs', resultsForMs, countOf('keepResults')),
    ...rule('failed runs with a payload, key or parent', failuresForMs, countOf('keepFailures')),
  ];
  const also = others.length === 0 ? '' : `; it also keeps ${others.join(', and ')}`;
  return `Keeps ${history}${also}.`;
}

/** Formats whole days as `35d` instead of `840h`. The result is a valid duration. */
function periodText(ms: number): string {
  return ms > 0 && ms % DAY_MS === 0 ? `${ms / DAY_MS}d` : shortDuration(ms);
}
