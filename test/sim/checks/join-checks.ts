/**
 * Checks joins, which are jobs that wait for several parents. No join mixes two workflow runs. A run gets exactly the
 * parents that its job requires, each parent run counts once, and a job whose parents have all ended as required is not
 * held back.
 */
import { causeOfRun } from '../../../src/jobs/ids.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import type { WorkflowContext } from '../../../src/jobs/workflows/workflow.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import type { ParentRunEnd } from '../../../src/scheduler/state/model/status-row.ts';
import type { StepRow } from '../../../src/scheduler/state/model/workflow-rows.ts';
import { fits, type GraphJob, type JobGraph } from './job-graph.ts';
import { check } from './violation.ts';
import { outcomeOf, type RunRecord, stepName, type WorkflowCounts, type WorkflowRecord } from './workflow-records.ts';

/** Skip reasons caused by a job's parents rather than by its own settings. */
const PARENT_REASONS: ReadonlySet<string | undefined> = new Set([
  'not-needed',
  'upstream-skipped',
  'superseded',
  'unmatched',
  'removed',
]);

export class JoinChecks {
  readonly #graph: JobGraph;
  readonly #runs: ReadonlyMap<string, RunRecord>;
  readonly #counts: WorkflowCounts;
  readonly #find: (id: string) => WorkflowRecord | undefined;
  /** By child and parent run: the workflow run in which that parent run triggered the child. */
  readonly #triggeredIn = new Map<string, WorkflowRecord>();
  /** By join and root job: the entry that created the newest workflow run in which the join has started. */
  readonly #newestJoinIndex = new Map<string, number>();

  constructor(
    graph: JobGraph,
    runs: ReadonlyMap<string, RunRecord>,
    counts: WorkflowCounts,
    find: (id: string) => WorkflowRecord | undefined,
  ) {
    this.#graph = graph;
    this.#runs = runs;
    this.#counts = counts;
    this.#find = find;
  }

  /** Call for each new run. Returns its origins. */
  checkParents(workflow: WorkflowRecord, { id, job, parents = [], workflow: context }: RunRow): RunRecord['origins'] {
    const origins = new Map([[workflow.row.job, workflow.row.id]]);
    const child = this.#graph.get(job);
    const sources = [workflow, ...parents.flatMap((parent) => this.#workflowOf(parent) ?? [])];
    const isUnedited = this.#graph.isUnedited(job, Math.min(...sources.map(({ index }) => index)));
    const isTriggered = causeOfRun(id) === CAUSE.parent;
    if (child === undefined || !child.isStep || !isUnedited) return origins;
    if (isTriggered) this.#checkTrigger(workflow, child, id, parents, context?.branch);
    const inherited = parents.flatMap(({ run }) => [...(this.#runs.get(run)?.origins ?? [])]);
    for (const [root, origin] of inherited) if (!origins.has(root)) origins.set(root, origin);
    if (isTriggered && inherited.some(([root, origin]) => origins.get(root) !== origin))
      this.#checkMixed(id, job, parents);
    return origins;
  }

  /** Parents that all descend from one root must share a workflow run, unless an operator has intervened. */
  #checkMixed(id: string, job: string, parents: readonly ParentRunEnd[]): void {
    const parentOrigins = parents.map(({ run }) => this.#runs.get(run)?.origins ?? new Map<string, string>());
    const isUndisturbed = parentOrigins
      .flatMap((origins) => [...origins])
      .every(([root, origin]) => this.#graph.get(root)?.isStep === false && !this.#find(origin)?.row.retries);
    const root = [...(parentOrigins[0]?.keys() ?? [])].find((name) =>
      parentOrigins.every((origins) => origins.has(name)),
    );
    check(
      root === undefined || !isUndisturbed || this.#shareOrigin(parents),
      () =>
        `${id} of ${job} mixes the workflow runs ${parentOrigins.map((origins) => origins.get(root ?? ''))} of ${root}`,
    );
    this.#counts['joins with mixed ancestors behind another join'] += 1;
  }

  #shareOrigin(parents: readonly ParentRunEnd[]): boolean {
    const parentOrigins = parents.map((parent) => [
      ...(this.#runs.get(parent.run)?.origins.values() ?? []),
      ...(parent.run === '' ? [parent.workflow] : []),
    ]);
    return parentOrigins[0]?.some((origin) => parentOrigins.every((origins) => origins.includes(origin))) === true;
  }

  #workflowOf({ run, workflow = '' }: ParentRunEnd): WorkflowRecord | undefined {
    // A missed range of scheduled times has no run.
    const id = run === '' ? workflow : this.#runs.get(run)?.context.id;
    return id === undefined ? undefined : this.#find(id);
  }

  #checkTrigger(
    workflow: WorkflowRecord,
    child: GraphJob,
    id: string,
    parents: readonly ParentRunEnd[],
    branch?: string,
  ): void {
    const { name } = child.job;
    const names = parents.map(({ job }) => job);
    check(
      new Set(names).size === names.length && names.length === (child.isJoin ? child.parents.size : 1),
      () => `${id} of ${name} started after ${names}, but requires ${child.job.after}`,
    );
    for (const parent of parents) {
      const run = this.#runs.get(parent.run);
      const end = run === undefined || run.isOverruled ? parent.state : run.isVoid ? 'cancelled' : run.end;
      check(fits(child.parents.get(parent.job), end ?? ''), () => `${id} of ${name} starts after ${parent.job} ${end}`);
      if (end === 'missed') this.#counts['runs after a miss'] += 1;
      const step =
        workflow.steps.get(stepName(parent.job, { branch })) ?? workflow.steps.get(stepName(parent.job, parent));
      if (this.#graph.followsOnly(parent.job, workflow.row.job))
        check(
          this.#workflowOf(parent) === workflow &&
            (parent.run === (step?.run ?? '') || (branch !== undefined && workflow.rerun.has(parent.job))),
          () => `${id} of ${name} in workflow run ${workflow.row.id} got ${parent.run} from another workflow run`,
        );
      if (run !== undefined) this.#checkTriggeredOnce(workflow, name, run);
    }
    if (child.isJoin) this.#checkJoin(workflow, child, id, parents);
  }

  /** Retrying either workflow run may reuse the parent run. */
  #checkTriggeredOnce(workflow: WorkflowRecord, child: string, parent: RunRecord): void {
    const earlier = this.#triggeredIn.get(`${child} ${parent.id}`);
    const isRetried = [workflow, this.#find(parent.context.id)].some((record) => record?.row.retries !== undefined);
    check(earlier === undefined || isRetried, () => `${parent.id} starts ${child} twice`);
    this.#triggeredIn.set(`${child} ${parent.id}`, workflow);
  }

  #checkJoin(workflow: WorkflowRecord, { job }: GraphJob, id: string, parents: readonly ParentRunEnd[]): void {
    const sources = new Set(parents.map((parent) => this.#workflowOf(parent)));
    const workflowRows = [...sources].flatMap((record) => record?.row ?? []);
    check(
      new Set(workflowRows.map((row) => row.job)).size === workflowRows.length,
      () =>
        `${id} of ${job.name} mixes the workflow runs ${workflowRows.map((row) => `${row.id} of ${row.job}`).join(', ')}`,
    );
    if (sources.size === 1) {
      const key = `${job.name} ${workflow.row.job}`;
      this.#counts['joins within a workflow run'] += 1;
      if (workflow.index < (this.#newestJoinIndex.get(key) ?? 0)) this.#counts['joins that overtook another'] += 1;
      else this.#newestJoinIndex.set(key, workflow.index);
    } else if (this.#shareOrigin(parents)) this.#counts['joins by a shared ancestor'] += 1;
    else if (job.afterMatch === 'date') {
      const dates = workflowRows.map((row) => dateOf(row, job.afterWindowMs ?? 0));
      check(new Set(dates).size <= 1, () => `${id} of ${job.name} joins the dates ${dates}`);
      this.#counts['joins by date'] += 1;
    } else this.#counts['joins by newest run'] += 1;
  }

  /** Call when the workflow run has ended. Checks the jobs that have no dependencies outside it. */
  checkOutcome({ row, steps, index, rerun }: WorkflowRecord, step: StepRow): void {
    const { job, state, reason, sinceMs, endedMs = 0 } = step;
    const child = this.#graph.get(job);
    const hasExpired =
      reason === 'parents' || (state === 'skipped' && endedMs >= sinceMs + (child?.job.afterTimeoutMs ?? Infinity));
    if (child === undefined || job === row.job || state === 'cancelled' || hasExpired) return;
    if (!this.#graph.isUnedited(job, index) || !this.#graph.followsOnly(job, row.job)) return;
    if (step.mark !== undefined || [...child.parents.keys()].some((name) => rerun.has(name))) return;
    const parentOutcomes = [...child.parents].map(([name, required]) => {
      const parent = steps.get(stepName(name, step));
      // A step that a restore has ended may have run in the lost cluster, so it satisfies no dependency.
      return { required, end: parent?.reason === 'restored' ? 'restored' : outcomeOf(parent) };
    });
    // An additional branch need not reach all parents.
    if (step.opensBranch || (step.branch !== undefined && parentOutcomes.some(({ end }) => end === undefined))) return;
    const satisfiedOutcomes = parentOutcomes.filter(({ required, end }) => fits(required, end));
    const isSatisfied = satisfiedOutcomes.length >= (child.isJoin ? parentOutcomes.length : 1);
    const isHeldBack = state === 'upstream-failed' || state === 'continued' || PARENT_REASONS.has(reason);
    const describe = (): string =>
      `${job} is ${state} ${reason ?? ''} in workflow run ${row.id}: ${JSON.stringify(parentOutcomes)}`;
    check(isSatisfied !== isHeldBack, describe);
    const hasFailedParent = parentOutcomes.some(
      ({ required, end }) => required === 'succeeded' && (end === 'failed' || end === 'upstream-failed'),
    );
    check(isSatisfied || !hasFailedParent || state === 'upstream-failed', describe);
  }

  /** Call after each entry. Fails if waiting steps together have all the parents that their job requires. */
  settle(state: State, unfinished: Iterable<WorkflowRecord>): void {
    const finishedParents = new Map<string, Set<string>>();
    for (const { steps, index } of unfinished)
      for (const { job, match } of steps.values()) {
        const child = match === undefined ? undefined : this.#graph.get(job);
        if (child === undefined || !this.#graph.isUnedited(job, index)) continue;
        const satisfiedParents = [...child.parents].filter(([name, required]) =>
          fits(required, outcomeOf(steps.get(name))),
        );
        // One of several parents may have been withdrawn by a later failure.
        if (satisfiedParents.length !== 1) continue;
        const names = finishedParents.get(`${job} ${match}`) ?? new Set();
        const [[name]] = satisfiedParents as [[string, string]];
        check(!names.has(name), () => `entry ${state.meta.appliedIndex}: two runs of ${name} wait to start ${job}`);
        finishedParents.set(`${job} ${match}`, names.add(name));
        check(
          names.size < child.parents.size,
          () => `entry ${state.meta.appliedIndex}: ${job} is still waiting although all its parents have finished`,
        );
      }
  }
}

function dateOf({ logicalMs, offsetMs = 0 }: WorkflowContext, windowMs: number): string {
  return new Date(logicalMs + offsetMs + windowMs).toISOString().slice(0, 10);
}
