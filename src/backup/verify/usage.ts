/** Measures a state's rows by kind and by job. Bytes are those of keys and values, without compression. */
import { type Pair, Totals } from '../../scheduler/invariants/totals.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { jobOfKey, kindOfKey, labelOfKind } from '../../scheduler/state/model/row-kinds.ts';
import type { RowLookup } from '../../scheduler/state/model/state-row.ts';

export interface Size {
  readonly rows: number;
  readonly bytes: number;
}

export interface KindUsage extends Size {
  readonly kind: string;
}

export interface JobUsage extends Size {
  readonly uid: string;
  /** Null if the job has been deleted. */
  readonly name: string | null;
  readonly kinds: readonly KindUsage[];
}

/** Each list has its largest item first. */
export interface Usage extends Size {
  readonly kinds: readonly KindUsage[];
  readonly jobs: readonly JobUsage[];
  readonly omittedJobs: number;
}

type JobTotals = AsyncIterable<readonly [name: string, pair: Pair]>;

export class UsageMeter {
  /** Rows and bytes by `<uid> <kind>`. */
  readonly byJob = new Totals();
  readonly #byKind = new Totals();

  add(key: string, valueBytes: number): void {
    const [kind, uid] = [kindOfKey(key), jobOfKey(key)];
    const label = kind === undefined ? 'unknown' : labelOfKind(kind);
    this.#byKind.add(label, 1, key.length + valueBytes);
    if (uid !== undefined) this.byJob.add(`${uid} ${label}`, 1, key.length + valueBytes);
  }

  /** `byJob` has all that was added to `this.byJob`, with each job's totals adjacent. */
  async usage(byJob: JobTotals, source: RowLookup, jobsMax: number): Promise<Usage> {
    const largest: Omit<JobUsage, 'name'>[] = [];
    let omittedJobs = 0;
    const trim = (): void => {
      omittedJobs += largest.sort(bySize).splice(jobsMax).length;
    };
    for await (const [uid, kinds] of groupByJob(byJob))
      if (largest.push({ uid, ...sumOf(kinds) }) > 2 * jobsMax) trim();
    trim();
    const jobs = largest.map((job) => ({ name: nameOf(source, job.uid), ...job }));
    return { ...sumOf(this.#byKind), jobs, omittedJobs };
  }
}

async function* groupByJob(byJob: JobTotals): AsyncIterable<readonly [uid: string, kinds: Totals]> {
  let group: readonly [string, Totals] | undefined;
  for await (const [name, pair] of byJob) {
    const [uid = '', kind = ''] = name.split(' ');
    if (group?.[0] !== uid) {
      if (group !== undefined) yield group;
      group = [uid, new Totals()];
    }
    group[1].set(kind, pair);
  }
  if (group !== undefined) yield group;
}

function sumOf(byKind: Totals): Pick<Usage, 'rows' | 'bytes' | 'kinds'> {
  const kinds = [...byKind].map(([kind, [rows, bytes]]) => ({ kind, rows, bytes })).sort(bySize);
  const sum = (field: keyof Size): number => kinds.reduce((total, kind) => total + kind[field], 0);
  return { rows: sum('rows'), bytes: sum('bytes'), kinds };
}

function nameOf(source: RowLookup, uid: string): string | null {
  try {
    return source.get(keys.job(uid))?.job.name ?? null;
  } catch {
    // The malformed row is reported elsewhere.
    return uid;
  }
}

function bySize(left: Size, right: Size): number {
  return right.bytes - left.bytes;
}
