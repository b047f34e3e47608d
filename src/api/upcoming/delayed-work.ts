/** Counts the delayed runs and retries that fall due in a window, from their jobs' timers. */
import { pause } from '../../base/system-clock.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { partsOfTimer, timeText } from '../../scheduler/state/model/run-index.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import { kindOfTimer } from '../../scheduler/state/model/timer-kinds.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';

export interface DelayedWork {
  readonly job: JobEntry;
  readonly delayed: number;
  readonly retries: number;
  readonly firstMs: number;
  readonly lastMs: number;
  /** Later runs of the window were not counted. */
  readonly isCut: boolean;
}

interface Window {
  readonly fromMs: number;
  /** Exclusive. */
  readonly toMs: number;
}

const RUNS_PER_JOB_MAX = 10_000;
/** Once a request has read this many timers, it counts only the first run of each further job. */
const TIMERS_MAX = 200_000;
const TIMERS_PER_TURN = 1_000;
/** Opening a job's timers costs about as much as this many of them. */
const TIMERS_PER_JOB = 20;

/** Returns a function for the jobs of one request. It gives undefined for a job with nothing in the window. */
export function delayedWorkCounter(reader: DiskReader, { fromMs, toMs }: Window) {
  let [timers, turnEnd] = [0, TIMERS_PER_TURN];
  const nextTurn = (): Promise<void> => {
    turnEnd = timers + TIMERS_PER_TURN;
    return pause();
  };
  return async (job: JobEntry): Promise<DelayedWork | undefined> => {
    const work = { job, delayed: 0, retries: 0, firstMs: 0, lastMs: 0, isCut: false };
    const runsMax = timers < TIMERS_MAX ? RUNS_PER_JOB_MAX : 1;
    timers += TIMERS_PER_JOB;
    if (timers >= turnEnd) await nextTurn();
    for (const entry of entriesOf(reader, keys.timers(job.uid), { after: timeText(fromMs) })) {
      const [id, atMs] = partsOfTimer(entry);
      if (atMs >= toMs) break;
      if (++timers >= turnEnd) await nextTurn();
      const kind = kindOfTimer(id);
      if (kind !== 'delay' && kind !== 'backoff') continue;
      work.isCut = work.delayed + work.retries === runsMax;
      if (work.isCut) break;
      work[kind === 'delay' ? 'delayed' : 'retries'] += 1;
      work.firstMs ||= atMs;
      work.lastMs = atMs;
    }
    return work.firstMs === 0 ? undefined : work;
  };
}
