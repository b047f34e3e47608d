/** Warns about a join that would pair runs of different nights. This needs the ancestors of the job. */

import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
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

/** Checks the jobs of one request in order, so that earlier ones count as parents before they are stored. */
export class JoinChecker {
  readonly #context: ApiContext;
  readonly #jobs = new Map<string, Job | undefined>();
  readonly #roots = new Map<Job, Root | null>();
  #reads = 0;

  constructor(context: ApiContext) {
    this.#context = context;
  }

  async withWarnings<Prepared extends { readonly full: Job; readonly warnings: readonly string[] }>(
    prepared: Prepared,
  ): Promise<Prepared> {
    const { full: job, warnings } = prepared;
    this.#jobs.set(job.name, job);
    const warning = isJoin(job) ? await this.#warning(job) : undefined;
    return warning === undefined ? prepared : { ...prepared, warnings: [...warnings, warning] };
  }

  async #warning(job: Job): Promise<string | undefined> {
    const earlier: { readonly ancestors: ReadonlySet<string>; readonly roots: readonly Root[] }[] = [];
    for (const parent of triggersOf(job).parents) {
      const own = await this.#ancestry(parent);
      for (const other of earlier) {
        if ([...own.ancestors].some((name) => other.ancestors.has(name))) continue;
        for (const left of other.roots)
          for (const right of own.roots) {
            const warning = pairingWarning(job, left, right);
            if (warning !== undefined) return warning;
          }
      }
      earlier.push(own);
    }
    return undefined;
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

function pairingWarning({ afterMatch, afterWindowMs }: Job, left: Root, right: Root): string | undefined {
  if (Math.abs(left.periodMs - right.periodMs) > PERIOD_TOLERANCE * left.periodMs) return undefined;
  const roots = `${left.name} and ${right.name}`;
  const isDaily = left.periodMs >= (1 - PERIOD_TOLERANCE) * DAY_MS;
  const windowMs = isDaily ? windowFor(left, right) : 0;
  const window = windowMs > (afterWindowMs ?? 0) ? `after_window: ${Math.ceil(windowMs / HOUR_MS)}h` : '';
  if (afterMatch === 'date')
    return window === ''
      ? undefined
      : `${roots} are scheduled on either side of midnight, so after_match: date pairs runs of different nights; set ${window}`;
  const risk = `${roots} are scheduled equally often but independently, so once one of them fails or is late, after_match: newest pairs`;
  return isDaily
    ? `${risk} runs of different days; set after_match: date${window && ` and ${window}`}`
    : `${risk} runs of different periods; to keep them together, give them a common parent`;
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
