/** What the job index keeps of each job. Jobs with the same times and labels share what they have in common. */
import type { Job } from '../../jobs/job.ts';
import type { Pause } from '../../jobs/pause.ts';
import { readingIn, type Timed } from '../../jobs/reading.ts';
import { dependsOnName } from '../../jobs/schedule.ts';
import { startsBy } from '../../jobs/starts-by.ts';
import { runsLeft } from '../../scheduler/state/max-runs.ts';
import { newestMiss } from '../../scheduler/state/reader.ts';
import { keys } from '../../scheduler/state/row-keys.ts';
import type { FireRow, JobRow } from '../../scheduler/state/rows.ts';
import type { StatusRow } from '../../scheduler/state/status-row.ts';
import type { DiskReader } from './disk-reader.ts';

export interface JobEntry extends Pick<Job, 'name' | 'displayName' | 'disabled' | 'metadata' | 'tags' | 'owner'> {
  readonly uid: string;
  readonly timing: Timed;
  readonly successCount: number;
  readonly errorCount: number;
  readonly lastSuccessMs: number | null;
  readonly lastErrorMs: number | null;
  readonly nextMs: number | null;
  readonly status: StatusRow['status'];
  readonly paused: Pause | null;
  readonly isMissed: boolean;
  /** The newest stretch of equal outcomes; null: there is none. */
  readonly newest: NewestFire | null;
  /** Of its schedule, by `max_runs`. Absent: no number ends it. */
  readonly runsLeft?: number;
  /** Absent: none. */
  readonly subjects?: readonly string[];
  /** Absent unless the job is quarantined. */
  readonly quarantinedMs?: number;
}

interface NewestFire {
  readonly firstMs: number;
  readonly lastMs: number;
  /** Whether runs began, or may still. */
  readonly hasRun: boolean;
  /** Its times are those of the job's schedule as it is now. */
  readonly isCurrent: boolean;
}

/** Different ones that are found again; beyond, those that come later have their own. */
const SHARED_MAX = 100_000;

export class JobEntries {
  readonly all = new Map<string, JobEntry>();
  readonly #reader: DiskReader;
  readonly #timings = new Map<string, Timed>();
  /** And tags. */
  readonly #labels = new Map<string, Job['metadata']>();

  constructor(reader: DiskReader) {
    this.#reader = reader;
  }

  /** As it is on disk now, or no more. */
  read(uid: string): void {
    const row = this.#reader.get<JobRow>(keys.job(uid));
    const status = this.#reader.get<StatusRow>(keys.status(uid));
    if (row === undefined || status === undefined) this.all.delete(uid);
    else this.take(row, status);
  }

  take(row: JobRow, status: StatusRow): void {
    const { uid, job } = row;
    const { fireHead } = status;
    const fire = fireHead === null ? undefined : this.#reader.get<FireRow>(keys.fire(uid, fireHead));
    this.all.set(uid, {
      uid,
      name: job.name,
      displayName: job.displayName,
      disabled: job.disabled,
      owner: job.owner,
      metadata: shared(this.#labels, JSON.stringify(job.metadata), () => job.metadata),
      tags: shared(this.#labels, JSON.stringify(job.tags), () => job.tags),
      timing: this.#timingOf(row),
      successCount: status.successCount,
      errorCount: status.errorCount,
      lastSuccessMs: status.lastSuccessMs,
      lastErrorMs: status.lastErrorMs,
      nextMs: status.nextMs,
      status: status.status,
      paused: status.paused,
      // One that is still open says nothing of those before it.
      isMissed:
        fire?.outcome === 'open'
          ? newestMiss(this.#reader, uid, fireHead) !== null
          : fire?.outcome === 'missed' && fire.isMadeUp !== true,
      newest: fire === undefined ? null : newestOf(fire, row),
      ...(job.maxRuns === null ? {} : { runsLeft: runsLeft({ job, startedRuns: status.startedRuns }) }),
      ...(job.natsSubjects === null ? {} : { subjects: startsBy(job).subjects }),
      ...(status.quarantine === null ? {} : { quarantinedMs: status.quarantine.sinceMs }),
    });
  }

  #timingOf(row: JobRow): Timed {
    const timing = timedIn(row);
    return shared(this.#timings, JSON.stringify(timing), () => timing);
  }
}

function newestOf({ firstMs, lastMs, outcome, generation }: FireRow, row: JobRow): NewestFire {
  const hasRun = outcome === 'ran' || outcome === 'open';
  return { firstMs, lastMs, hasRun, isCurrent: generation === row.generation };
}

function shared<Value>(known: Map<string, Value>, key: string, make: () => Value): Value {
  const one = known.get(key);
  if (one !== undefined) return one;
  const made = make();
  if (known.size < SHARED_MAX) known.set(key, made);
  return made;
}

/** Alike for jobs with the same times, so that these can share it. */
function timedIn({ job, ...row }: Timed): Timed {
  const { disabled, startsAtMs, expiresAtMs } = job;
  const schedule = startsBy(job).isScheduled ? job.schedule : '@manually';
  const name = dependsOnName(schedule) ? job.name : '';
  const reading = readingIn(row);
  // Nothing else counts from it.
  const anchorMs = /every/i.test(schedule) ? reading.anchorMs : 0;
  return { job: { name, schedule, disabled, startsAtMs, expiresAtMs }, ...reading, anchorMs };
}
