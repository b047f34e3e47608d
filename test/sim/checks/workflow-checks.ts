/**
 * Every job has exactly one outcome per branch of a workflow run. The outcome is that of its run, only a retry changes it or adds a
 * run, and a workflow run ends only when every descendant of its root has one. Follows the rows that each entry writes.
 */
import { isDeepStrictEqual } from 'node:util';
import { causeOfRun, partsOfRun } from '../../../src/jobs/ids.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { hasExpired } from '../../../src/scheduler/state/model/run-expiry.ts';
import { hasEnded, type RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import { isOutdated, isOverruled } from '../../../src/scheduler/state/model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../../../src/scheduler/state/model/workflow-rows.ts';
import { JobGraph } from './job-graph.ts';
import { JoinChecks } from './join-checks.ts';
import type { Write } from './row-writes.ts';
import { StepTriggerChecks } from './step-trigger-checks.ts';
import { check } from './violation.ts';
import { isOpen, NO_WORKFLOW_COUNTS, type RunRecord, stepName, type WorkflowRecord } from './workflow-records.ts';

/** What the current entry has done to one workflow run. */
interface Change {
  readonly before: WorkflowRow;
  /** The jobs whose step outcomes were reset. */
  readonly reopened: string[];
  readonly created: { readonly run: RunRecord; readonly earlier: RunRecord | undefined }[];
}

export class WorkflowChecks {
  readonly counts = { ...NO_WORKFLOW_COUNTS };
  readonly #graph = new JobGraph();
  /** By row key prefix. Workflow runs from before a restore or recovery are not checked. */
  readonly #workflows = new Map<string, WorkflowRecord>();
  readonly #unfinished = new Set<WorkflowRecord>();
  readonly #runs = new Map<string, RunRecord>();
  readonly #changes = new Map<WorkflowRecord, Change>();
  readonly #joins = new JoinChecks(this.#graph, this.#runs, this.counts, (id) => this.#find(id));
  readonly #triggers = new StepTriggerChecks(this.#graph);
  readonly #deletedJobs = new Set<string>();

  /** Oldest first. */
  get runs(): readonly RunRecord[] {
    return [...this.#runs.values()];
  }

  get approvals(): readonly { readonly workflow: string; readonly step: string }[] {
    return [...this.#unfinished].flatMap(({ row, steps }) =>
      [...steps.values()].flatMap(({ job, awaitsApproval }) =>
        awaitsApproval ? [{ workflow: row.id, step: job }] : [],
      ),
    );
  }

  /** The IDs of the unfinished workflow runs. */
  unfinished(): readonly string[] {
    return [...this.#unfinished].map(({ row }) => row.id);
  }

  elected(): void {
    this.counts['active at a failover'] += this.#unfinished.size;
  }

  /** Once no run is active, a step may wait only for an approval or a parent from another workflow run. */
  checkIdle(): void {
    for (const { row, steps } of this.#unfinished) {
      const unfinishedSteps = [...steps.values()].filter(isOpen);
      check(
        unfinishedSteps.every(({ state }) => state === 'waiting') &&
          unfinishedSteps.some(({ match, awaitsApproval }) => match !== undefined || awaitsApproval),
        () =>
          `workflow run ${row.id} is stuck: ${unfinishedSteps.map(({ job, state }) => `${job} is ${state}`).join(', ')}`,
      );
    }
  }

  applied(state: State, writes: readonly Write[], events: readonly StateEvent[]): void {
    const index = state.meta.appliedIndex;
    for (const event of events) {
      if (event.type !== 'job-deleted') continue;
      this.#graph.delete(event.name);
      this.#deletedJobs.add(event.uid);
    }
    for (const { key, row } of writes) {
      if (row.type === 'job' && !this.#deletedJobs.has(row.uid)) this.#graph.put(row, index);
      else if (row.type === 'triggers') this.#triggers.lists.add(key);
      else if (state.meta.restoring !== undefined) this.#triggers.exemptAll();
      else if (row.type === 'workflow') this.#recordWorkflow(row, index);
      else if (row.type === 'step') this.#recordStep(key, row);
      else if (row.type === 'run') this.#recordRun(state, row);
    }
    for (const [workflow, change] of this.#changes) this.#checkChange(workflow, change);
    this.#changes.clear();
    this.#joins.settle(state, this.#unfinished);
    this.#triggers.settle(state, events);
  }

  #find(id: string): WorkflowRecord | undefined {
    return this.#workflows.get(pathOf(keys.workflow(id)));
  }

  #changeOf(workflow: WorkflowRecord): Change {
    const change = this.#changes.get(workflow) ?? { before: workflow.row, reopened: [], created: [] };
    this.#changes.set(workflow, change);
    return change;
  }

  #recordWorkflow(row: WorkflowRow, index: number): void {
    const known = this.#find(row.id);
    if (known !== undefined) {
      this.#changeOf(known);
      known.row = row;
    } else if (row.newestStep === null && row.endedMs === null) {
      this.#workflows.set(pathOf(keys.workflow(row.id)), {
        row,
        index,
        steps: new Map(),
        runs: new Map(),
        rerun: new Set(),
      });
      this.counts['workflow runs'] += 1;
      if (row.isBackfill === true) this.counts.backfilled += 1;
      if ([...this.#unfinished].some((other) => other.row.job === row.job)) this.counts.overlapping += 1;
    }
  }

  #recordStep(key: string, step: StepRow): void {
    const workflow = this.#workflows.get(pathOf(key));
    if (workflow === undefined) return this.#triggers.exemptAll();
    const name = stepName(step.job, step);
    const before = workflow.steps.get(name);
    if (step.isVacant === true) {
      check(before?.state !== 'active', () => `workflow run ${workflow.row.id} has lost its run ${before?.run}`);
      return this.#forgetStep(workflow, name);
    }
    workflow.steps.set(name, step);
    if (step.isAlone && !before?.isAlone) {
      workflow.rerun.add(step.job);
      this.counts['reruns of one step'] += 1;
    }
    if (step.awaitsApproval && !before?.awaitsApproval) this.#triggers.postpone(workflow, step);
    // A retry moves an active run to an outdated branch.
    const movedRun = before === undefined && isOutdated(step) ? this.#runs.get(step.run ?? '') : undefined;
    if (movedRun !== undefined) {
      const from = [...workflow.runs].find(([, run]) => run === movedRun)?.[0] ?? '';
      workflow.runs.set(name, movedRun).delete(from);
      return this.#forgetStep(workflow, from);
    }
    if (before?.state === step.state && before.run === step.run) return;
    const description = `${step.job} in workflow run ${workflow.row.id}`;
    if (before !== undefined && !isOpen(before)) {
      check(isOpen(step), () => `${description} has two outcomes: ${before.state}, then ${step.state}`);
      this.#changeOf(workflow).reopened.push(step.job);
    }
    if (before?.state === 'active') this.#checkOutcomeOfRun(description, before.run as string, step);
    else if (isOverruled(step)) {
      Object.assign(this.#runs.get(step.run ?? '') ?? {}, { isOverruled: true });
      this.counts['marked steps'] += 1;
    } else check(isOpen(step) || !hasRun(step), () => `${description} is ${step.state} without a run`);
    if (step.state === 'upstream-failed') this.counts['upstream failures'] += 1;
    if (step.reason === 'parents' || step.reason === 'unmatched') this.counts['expired joins'] += 1;
    this.#triggers.record(workflow, before, step);
  }

  #forgetStep(workflow: WorkflowRecord, name: string): void {
    workflow.steps.delete(name);
    this.#changeOf(workflow).reopened.push(name);
  }

  #checkOutcomeOfRun(description: string, id: string, step: StepRow): void {
    const run = this.#runs.get(id);
    const isDeleted = run?.end === null && this.#deletedJobs.has(partsOfRun(id)[0]);
    const expected = isDeleted || (run?.end != null && run.isVoid) ? 'cancelled' : run?.end;
    check(
      step.run === id && step.state === expected,
      () => `${description} is ${step.state}, but its run ${id} is ${expected}`,
    );
    if (run !== undefined) run.end ??= 'cancelled';
  }

  #recordRun(state: State, row: RunRow): void {
    const isVoid = row.isStopped === true || hasExpired(row) || row.change?.executorConfig?.['command'] !== undefined;
    if (row.workflow === undefined) return isVoid ? undefined : this.#checkHasNoChildren(state, row);
    const workflow = this.#find(row.workflow.id);
    if (workflow === undefined) return;
    const run = this.#runs.get(row.id) ?? this.#addRun(workflow, row, row.workflow);
    if (hasEnded(row) && run.end === null) Object.assign(run, { end: row.phase, isVoid });
  }

  #checkHasNoChildren(state: State, { id, job, createdMs, finishedMs, retriesFailure }: RunRow): void {
    if (finishedMs !== state.meta.loggedMs) return;
    // A job's restore adds earlier failures as ended runs, which must not trigger its children again.
    if (retriesFailure && createdMs === finishedMs && state.get(keys.status(partsOfRun(id)[0]))?.restores) return;
    const child = this.#graph.childrenOf(job).find(({ index }) => index < state.meta.appliedIndex - 1);
    check(
      child === undefined || this.#graph.get(job)?.uid !== partsOfRun(id)[0],
      () => `${id} ended outside any workflow run, but ${child?.job.name} depends on it`,
    );
  }

  #addRun(workflow: WorkflowRecord, row: RunRow, context: RunRecord['context']): RunRecord {
    const { id, job } = row;
    const inheritedFields = ({ logicalMs, offsetMs, isBackfill, inputs }: RunRecord['context']): unknown[] => {
      return [logicalMs, offsetMs, isBackfill, inputs];
    };
    check(
      isDeepStrictEqual(inheritedFields(context), inheritedFields(workflow.row)),
      () => `${id} does not have the logical time and inputs of its workflow run ${context.id}`,
    );
    const name = stepName(job, context);
    const step = workflow.steps.get(name);
    if (context.branch !== undefined) this.counts['runs in further branches'] += 1;
    check(
      name !== workflow.row.job || causeOfRun(id) !== CAUSE.parent || !row.parents?.some((parent) => parent.workflow),
      () => `${id} has left the workflow run of its parent`,
    );
    check(step?.run === id, () => `${id} is in workflow run ${context.id}, where the run of ${job} is ${step?.run}`);
    if (this.#graph.get(job)?.job.approveWithinMs && !hasEnded(row)) {
      check(step?.mark?.as === 'approved', () => `${id} of ${job} runs without an approval`);
      this.counts['approved runs'] += 1;
    }
    const origins = this.#joins.checkParents(workflow, row);
    const run: RunRecord = { id, job, context, origins, retries: 0, end: null, isVoid: false };
    this.#changeOf(workflow).created.push({ run, earlier: workflow.runs.get(name) });
    this.#runs.set(id, run);
    workflow.runs.set(name, run);
    return run;
  }

  /** A retry is counted after its steps have been reset, so this waits for the end of the entry. */
  #checkChange(workflow: WorkflowRecord, { before, reopened, created }: Change): void {
    const { id, retries = 0, endedMs, isCancelled } = workflow.row;
    const isRetried = retries > (before.retries ?? 0);
    check(
      isRetried || reopened.length === 0,
      () => `${reopened} in workflow run ${id} lost its outcome without a retry`,
    );
    for (const { run, earlier } of created) {
      run.retries = retries;
      check(
        earlier === undefined || (earlier.end !== null && earlier.retries < retries),
        () => `${run.job} runs twice in workflow run ${id}: ${earlier?.id} and ${run.id}`,
      );
    }
    if (isRetried) this.counts.retried += 1;
    if (isCancelled !== before.isCancelled) this.#triggers.exempt(workflow);
    if (isCancelled === true && before.isCancelled !== true) this.counts.cancelled += 1;
    if (endedMs === null) return void this.#unfinished.add(workflow);
    this.#unfinished.delete(workflow);
    if (before.endedMs === null || isRetried) this.#checkEnd(workflow);
  }

  #checkEnd(workflow: WorkflowRecord): void {
    const { row, steps, index } = workflow;
    if ([...steps.values()].some(({ job }) => !this.#graph.isUnedited(job, index)))
      this.counts['edited while active'] += 1;
    for (const step of steps.values()) {
      check(!isOpen(step), () => `workflow run ${row.id} has ended, but ${step.job} is ${step.state}`);
      for (const { job, isStep, index: editedIndex } of this.#graph.childrenOf(step.job))
        check(
          steps.has(stepName(job.name, step)) || !isStep || editedIndex >= index,
          () => `workflow run ${row.id} has ended without an outcome for ${job.name}, a child of ${step.job}`,
        );
      this.#joins.checkOutcome(workflow, step);
    }
  }
}

function hasRun({ state }: StepRow): boolean {
  return state === 'succeeded' || state === 'failed' || state === 'partially-failed';
}

/** The workflow run's path in a `workflow/` or `step/` key. */
function pathOf(key: string): string {
  return key.split('/', 3).slice(1).join('/');
}
