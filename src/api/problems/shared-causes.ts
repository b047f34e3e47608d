/** Groups the problems that one reader sees by their cause, including those beyond the page. */
import type { Clock } from '../../base/clock.ts';
import type { AttentionKind } from '../../jobs/attention.ts';
import { mayShareCause, sharedCauseOf } from '../../jobs/problems/shared-cause.ts';
import { areOneCause, isErrorKey, variantKey, variantOf } from '../../jobs/problems/variants.ts';
import { NAMES_MAX } from '../../messages/incidents/report.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { DescribedProblem, SharedCause } from './reads.ts';
import { byUrgency, type JobProblem } from './select.ts';

type Describe = (problems: readonly JobProblem[]) => Promise<readonly DescribedProblem[]>;

interface KnownCause extends Pick<DescribedProblem, 'cause' | 'lostNode'> {
  readonly key: string | undefined;
  readonly variant: string;
  readonly untilMs: number;
}

interface CausedProblem extends Pick<SharedCause, 'key' | 'kind' | 'cause' | 'sinceMs'> {
  readonly variant: string;
  readonly name: string;
}

const CAUSES_MAX = 50;
/** A cause can also depend on the nodes, whose changes replace no job entry. */
const VALID_MS = 60_000;
/** Concurrent requests use each other's finished batches. */
const BATCH = 100;

export class SharedCauses {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #describe: Describe;
  /** Describing a problem reads rows. The job index replaces an entry when any row of its job changes. */
  readonly #known = new WeakMap<JobEntry, Partial<Record<AttentionKind, KnownCause>>>();

  constructor(clock: Pick<Clock, 'monotonic'>, describe: Describe) {
    this.#clock = clock;
    this.#describe = describe;
  }

  /** Returns the causes with the most jobs first. `page` has those of the problems that were just described. */
  async group(problems: readonly JobProblem[], page: readonly DescribedProblem[]): Promise<readonly SharedCause[]> {
    const open = problems.filter((problem) => problem.taken === undefined && mayShareCause(problem));
    this.#remember(page);
    for (let at = 0; at < open.length; at += BATCH)
      this.#remember(await this.#describe(open.slice(at, at + BATCH).filter((problem) => !this.#isKnown(problem))));
    const caused = open.sort(byUrgency).flatMap(({ job, kind, sinceMs }): readonly CausedProblem[] => {
      const { key, cause = '', variant = '' } = this.#known.get(job)?.[kind] ?? {};
      return key === undefined ? [] : [{ key, variant, kind, cause, sinceMs, name: job.name }];
    });
    return [...Map.groupBy(caused, ({ key }) => key)]
      .flatMap(([key, group]) => byVariant(key, group))
      .flatMap(([key, group]): readonly SharedCause[] => {
        const [first, names] = [group[0], [...new Set(group.map(({ name }) => name))]];
        if (first === undefined || names.length < 2) return [];
        const { kind, cause } = first;
        return [{ key, kind, cause, sinceMs: startOf(group), jobs: names.length, names: names.slice(0, NAMES_MAX) }];
      })
      .sort((left, right) => right.jobs - left.jobs)
      .slice(0, CAUSES_MAX);
  }

  #isKnown({ job, kind, lostNode }: JobProblem): boolean {
    const known = this.#known.get(job)?.[kind];
    return known !== undefined && known.lostNode === lostNode && this.#clock.monotonic() < known.untilMs;
  }

  #remember(problems: readonly DescribedProblem[]): void {
    const untilMs = this.#clock.monotonic() + VALID_MS;
    for (const problem of problems) {
      const { job, kind, cause, lostNode } = problem;
      this.#known.set(job, {
        ...this.#known.get(job),
        [kind]: { key: sharedCauseOf(problem), variant: variantOfProblem(problem), cause, lostNode, untilMs },
      });
    }
  }
}

export function variantOfProblem(problem: DescribedProblem): string {
  return isErrorKey(sharedCauseOf(problem) ?? '') ? variantOf(problem.cause, problem.job.httpHost !== undefined) : '';
}

function byVariant(
  key: string,
  group: readonly CausedProblem[],
): readonly (readonly [string, readonly CausedProblem[]])[] {
  const variants = [...Map.groupBy(group, ({ variant }) => variantKey(key, variant))];
  return areOneCause(variants.map(([, problems]) => startOf(problems))) ? [[key, group]] : variants;
}

function startOf(problems: readonly CausedProblem[]): number {
  return problems.reduce((ms, { sinceMs }) => Math.min(ms, sinceMs), Number.POSITIVE_INFINITY);
}
