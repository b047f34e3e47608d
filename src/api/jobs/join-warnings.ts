/** Makes a join of independent daily jobs pair runs by date, and warns about other mismatches. This needs its ancestors. */

import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import { fullJob, type Job, type ShortJob, shortJob } from '../../jobs/job.ts';
import { previewTimes } from '../../jobs/schedule/preview.ts';
import { isJoin, triggersOf } from '../../jobs/triggers.ts';
import type { ApiContext } from '../request.ts';

/** Maximum stored jobs that one request reads. Beyond that, there are no more warnings. */
const READS_MAX = 2_000;
const ANCESTORS_MAX = 200;
const SAMPLED_TIMES = 8;
/** Months differ in length, and so do days with a DST change. */
const PERIOD_TOLERANCE = 0.1;
/** Daily times this close belong to one night. */
const NIGHT_MS = 6 * HOUR_MS;

interface Root {
  readonly name: string;
  /** The median interval between its scheduled times. */
  readonly periodMs: number;
  readonly times: readonly { readonly atMs: number; readonly local: string }[];
}

type Pair = readonly [Root, Root];

interface PreparedJoin {
  readonly job: ShortJob;
  readonly full: Job;
  readonly warnings: readonly string[];
  readonly choosesMatch: boolean;
}

/** Checks the jobs of one request in order, so that earlier ones count as parents before they are stored. */
export class JoinChecker {
  readonly #context: ApiContext;
  readonly #jobs = new Map<string, Job | undefined>();
  readonly #roots = new Map<Job, Root | null>();
  #reads = 0;

  constructor(context: ApiContext) {
    this.#context = context;
  }

  async check<Prepared extends PreparedJoin>(prepared: Prepared): Promise<Prepared> {
    const { full: given, warnings, choosesMatch } = prepared;
    this.#jobs.set(given.name, given);
    if (!isJoin(given)) return prepared;
    const pairs = await this.#independentRoots(given);
    const full = choosesMatch ? withDateMatch(given, pairs) : given;
    const warning = pairs.map(([left, right]) => pairingWarning(full, left, right)).find((text) => text !== undefined);
    return {
      ...prepared,
      full,
      job: shortJob(full),
      warnings: warning === undefined ? warnings : [...warnings, warning],
    };
  }

  /** Returns the pairs of roots that are scheduled equally often, and reach the job through different parents. */
  async #independentRoots(job: Job): Promise<readonly Pair[]> {
    const pairs: Pair[] = [];
    const earlier: { readonly ancestors: ReadonlySet<string>; readonly roots: readonly Root[] }[] = [];
    for (const parent of triggersOf(job).parents) {
      const own = await this.#ancestry(parent);
      for (const other of earlier.filter(({ ancestors }) => ancestors.isDisjointFrom(own.ancestors)))
        for (const left of other.roots)
          for (const right of own.roots)
            if (Math.abs(left.periodMs - right.periodMs) <= PERIOD_TOLERANCE * left.periodMs) pairs.push([left, right]);
      earlier.push(own);
    }
    return pairs;
  }

  /** Returns the job with its ancestors, and those of them whose schedules start workflow runs. */
  async #ancestry(name: string): Promise<{ readonly ancestors: ReadonlySet<string>; readonly roots: readonly Root[] }> {
    const ancestors = new Set([name]);
    const roots: Root[] = [];
    for (const one of ancestors) {
      const job = await this.#job(one);
      if (job === undefined) continue;
      const { isScheduled, parents } = triggersOf(job);
      const root = isScheduled ? this.#rootOf(job) : null;
      if (root !== null) roots.push(root);
      if (!isScheduled && ancestors.size < ANCESTORS_MAX) for (const parent of parents) ancestors.add(parent);
    }
    return { ancestors, roots };
  }

  async #job(name: string): Promise<Job | undefined> {
    if (!this.#jobs.has(name) && this.#reads < READS_MAX) {
      this.#reads += 1;
      const stored = await this.#context.backend.workflows.job(name);
      this.#jobs.set(name, stored && fullJob(stored));
    }
    return this.#jobs.get(name);
  }

  /** Null if the schedule does not repeat. */
  #rootOf(job: Job): Root | null {
    const known = this.#roots.get(job);
    if (known !== undefined) return known;
    const { backend, clock } = this.#context;
    const origin = { nowMs: clock.now(), defaultZone: backend.cluster.facts().defaultZone, anchorMs: undefined };
    const { times } = previewTimes(backend.schedules.preview({ ...job, disabled: false }, origin), SAMPLED_TIMES);
    const gaps = times.slice(1).map(({ atMs }, at) => atMs - (times[at]?.atMs ?? 0));
    const periodMs = gaps.sort((left, right) => left - right)[gaps.length >> 1];
    const root = periodMs === undefined ? null : { name: job.name, periodMs, times };
    this.#roots.set(job, root);
    return root;
  }
}

function withDateMatch(job: Job, pairs: readonly Pair[]): Job {
  const daily = pairs.filter(([left]) => isDaily(left));
  if (daily.length === 0) return job;
  const hours = Math.ceil(daily.reduce((most, pair) => Math.max(most, windowFor(...pair)), 0) / HOUR_MS);
  return { ...job, afterMatch: 'date', afterWindowMs: job.afterWindowMs ?? (hours === 0 ? null : hours * HOUR_MS) };
}

function pairingWarning({ afterMatch, afterWindowMs }: Job, left: Root, right: Root): string | undefined {
  const roots = `${left.name} and ${right.name}`;
  if (afterMatch === 'newest')
    return isDaily(left)
      ? undefined
      : `${roots} are scheduled equally often but independently, so once one of them fails or is late, after_match: newest pairs runs of different periods; to keep them together, give them a common parent`;
  const windowMs = isDaily(left) ? windowFor(left, right) : 0;
  return windowMs > (afterWindowMs ?? 0)
    ? `${roots} are scheduled on either side of midnight, so after_match: date pairs runs of different nights; set after_window: ${Math.ceil(windowMs / HOUR_MS)}h`
    : undefined;
}

/** Whether it is scheduled at most once a day. */
function isDaily({ periodMs }: Root): boolean {
  return periodMs >= (1 - PERIOD_TOLERANCE) * DAY_MS;
}

/** Returns how long before midnight the earlier of two times in one night is, or 0 if midnight is not between them. */
function windowFor(left: Root, right: Root): number {
  for (const one of left.times) {
    const other = right.times.find(({ atMs }) => Math.abs(atMs - one.atMs) <= NIGHT_MS);
    if (other === undefined) continue;
    const [first = '', second = ''] = [one.local, other.local].sort();
    return first.slice(0, 10) === second.slice(0, 10)
      ? 0
      : (24 - Number(first.slice(11, 13))) * HOUR_MS - Number(first.slice(14, 16)) * MINUTE_MS;
  }
  return 0;
}
