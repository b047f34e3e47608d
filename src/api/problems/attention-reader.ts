/**
 * Applies the rule to all jobs. Healthy jobs cost one field of the job index, and the others are read once per change.
 *
 *   job index ─► symptoms ─► rule ─► select ─┬─► describe ─► GET /v1/attention, notifications
 *                                            └─► health, metrics
 */

import { pause } from '../../base/system-clock.ts';
import { hasPauseEnded, pausesOf } from '../../jobs/pause.ts';
import {
  type Acknowledgements,
  acknowledgementOf,
  withErrorGroups,
} from '../../scheduler/state/core/acknowledgements.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { type Check, jobChecks } from '../health-checks.ts';
import { clusterNow } from '../request.ts';
import { type ExplainerContext, RunExplainer } from '../runs/run-explainer.ts';
import { typesWithoutWorker } from '../runs/waiting-types.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, type JobScope } from '../state/job-filters.ts';
import { selectPage } from '../state/page.ts';
import { describeProblem } from './describe.ts';
import { blockingAgentOf, type Fleet, neededAgents, readFleet } from './lost-agents.ts';
import type { AttentionFilter, AttentionReads, DescribedProblem } from './reads.ts';
import { problemsOf, type Symptoms } from './rule.ts';
import { byUrgency, countJobs, foldSteps, type JobProblem } from './select.ts';
import { SharedCauses } from './shared-causes.ts';
import { readSymptoms } from './symptoms.ts';

export interface Survey {
  /** The applied log index that it reflects. */
  readonly index: number;
  readonly problems: readonly JobProblem[];
  /** The jobs that were examined. */
  readonly watched: readonly JobEntry[];
  readonly jobs: readonly JobEntry[];
}

interface AttentionOptions extends ExplainerContext {
  readonly reader: DiskReader;
  readonly stored: () => Promise<number>;
  readonly jobs: (index: number) => Promise<Iterable<JobEntry>>;
  readonly growth: (uid: string, spanMs: number) => number;
}

type Examined = Symptoms & Acknowledgements;

const JOBS_PER_TURN = 200;
const DESCRIBED_PER_TURN = 10;
/** With more jobs to examine, requests share a survey for a few seconds. */
const FRESH_JOBS_MAX = 1_000;
const SHARED_MS = 5_000;

export class AttentionReader implements AttentionReads {
  readonly #options: AttentionOptions;
  /** The job index replaces an entry when any row of its job changes. */
  readonly #examined = new WeakMap<JobEntry, Examined>();
  #shared: { readonly survey: Promise<Survey>; untilMs: number } | undefined;
  #checks: readonly Check[] = [];
  readonly #causes: SharedCauses;

  constructor(options: AttentionOptions) {
    this.#options = options;
    // All readers share these descriptions, so they must mention no other job.
    this.#causes = new SharedCauses(options.clock, (problems) => this.describe(problems, { fits: () => false }));
  }

  async list(filter: AttentionFilter): ReturnType<AttentionReads['list']> {
    const { job: name, metadata, fits, limit } = filter;
    const { problems, index } = name === undefined ? await this.survey() : await this.ofJobs([name]);
    const own = foldSteps(problems.filter(({ job }) => hasMetadata(job, metadata) && fits?.(job) !== false));
    const { items, total } = await selectPage(own, { fits: () => true, compare: byUrgency, start: 0, end: limit });
    const page = await this.describe(items, filter);
    const causes = filter.isGrouped ? await this.#causes.group(own, page) : [];
    return { items: page, all: own, causes, total, ...countJobs(own), index };
  }

  async ofJobs(names: readonly string[]): ReturnType<AttentionReads['ofJobs']> {
    const { stored, jobs } = this.#options;
    const [index, wanted] = [await stored(), new Set(names)];
    const watched = [...(await jobs(index))].filter(({ isWatched, name }) => isWatched && wanted.has(name));
    return { problems: await this.#problems(watched), index };
  }

  async neededAgents({ fits = () => true }: JobScope = {}): Promise<readonly string[]> {
    const { reader, stored, jobs } = this.#options;
    const fleet = await readFleet(reader);
    return fleet.lost.length === 0 ? [] : neededAgents(fleet, [...(await jobs(await stored()))].filter(fits));
  }

  async describe(problems: readonly JobProblem[], scope: JobScope = {}): Promise<readonly DescribedProblem[]> {
    const explainer = new RunExplainer(this.#options);
    const described: DescribedProblem[] = [];
    for (const problem of problems) {
      const description = await describeProblem(this.#options.reader, explainer, problem, scope);
      if (described.push({ ...problem, ...description }) % DESCRIBED_PER_TURN === 0) await pause();
    }
    return described;
  }

  /** A health warning, as of the last survey. */
  checks(): readonly Check[] {
    return this.#checks;
  }

  async survey(): Promise<Survey> {
    const { stored, jobs, clock } = this.#options;
    const index = await stored();
    const all = [...(await jobs(index))];
    const watched = all.filter(({ isWatched }) => isWatched);
    const examine = async (): Promise<Survey> => {
      const problems = await this.#problems(watched);
      const open = foldSteps(problems).filter(({ taken }) => taken === undefined);
      this.#checks = jobChecks(
        countJobs(open).jobs,
        open.map(({ kind }) => kind),
      );
      return { problems, watched, jobs: all, index };
    };
    if (watched.length <= FRESH_JOBS_MAX) return examine();
    if (this.#shared !== undefined && clock.monotonic() < this.#shared.untilMs) return this.#shared.survey;
    const shared = { survey: examine(), untilMs: Number.POSITIVE_INFINITY };
    this.#shared = shared;
    return shared.survey.finally(() => {
      shared.untilMs = clock.monotonic() + SHARED_MS;
    });
  }

  async #problems(jobs: readonly JobEntry[]): Promise<readonly JobProblem[]> {
    const { reader, backend, clock, growth } = this.#options;
    const [nowMs, clusterMs, { pauses }] = [clock.now(), clusterNow(this.#options), reader];
    const problems: JobProblem[] = [];
    let fleet: Fleet | undefined;
    for (const [at, job] of jobs.entries()) {
      if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
      const examined = this.#examined.get(job) ?? (await this.#examine(job));
      const ownPauses = pausesOf(job, job.paused, pauses);
      const found = problemsOf(examined, {
        nowMs,
        isDisabled: job.disabled,
        isPaused: ownPauses.some((one) => !hasPauseEnded(one, clusterMs)),
        openPauseMs: ownPauses.find(({ untilMs }) => untilMs === null)?.sinceMs,
        blocker: (run) => backend.runs.blocker(run),
        withoutWorker: (types) => typesWithoutWorker(types, job.name, backend.cluster.facts(0).nodes ?? []),
        growth: (spanMs) => growth(job.uid, spanMs),
      });
      for (const problem of found) {
        // Only an acknowledged job costs another read.
        const taken =
          (examined.taken ?? examined.takenProblems) === null
            ? undefined
            : acknowledgementOf(examined, withErrorGroups(reader, job.uid, problem), nowMs);
        let { lostNode } = problem;
        if (lostNode === undefined && problem.mayLackNode && job.executor !== 'worker') {
          fleet ??= await readFleet(reader);
          lostNode = blockingAgentOf(fleet, job);
        }
        problems.push({ ...problem, job, taken, lostNode });
      }
    }
    return problems;
  }

  async #examine(job: JobEntry): Promise<Examined> {
    const { reader } = this.#options;
    const status = findStatus(reader, job.uid);
    if (status === undefined) return { taken: null, takenProblems: null };
    const { taken, takenProblems } = status;
    const examined = { ...(await readSymptoms(reader, job.uid, status)), taken, takenProblems };
    // The repair of a step changes only rows of the workflow's root, and its discard only those of its own job.
    if ((examined.lastRun?.workflow ?? examined.workflow) === undefined) this.#examined.set(job, examined);
    return examined;
  }
}
