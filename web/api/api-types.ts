import type { Cluster } from '../../src/api/cluster/schemas.ts';
import type { Job, ScoreLine } from '../../src/api/job-schemas.ts';
import type { Failures, Run } from '../../src/api/runs/schemas.ts';

export type RunState = Run['state'];
export type Failure = Failures['items'][number];
export type Server = Cluster['servers'][number];
/** A scheduled time with its run, or a range of scheduled times with the same outcome. */
export type PastFire = ScoreLine['past'][number];

/** Whether the job is a queue whose runs all come from producers, so that one without a payload is probably a mistake. */
export function needsPayload({ executor, on_pause: onPause, schedule }: Readonly<Record<string, unknown>>): boolean {
  return schedule === '@manually' && (executor === 'worker' || onPause === 'hold');
}

/** An expired pause does not count. */
export function isPaused({ paused }: Pick<Job, 'paused'>): boolean {
  return paused !== null && (paused.until === null || Date.parse(paused.until) > Date.now());
}

/** False for Go's zero time, which the API uses for "never". */
export function isTime(text: string | null | undefined): text is string {
  return text !== null && text !== undefined && !text.startsWith('0001');
}
