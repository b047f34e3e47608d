/**
 * Reads workflow runs. A token with a scope sees only the steps of its own jobs, in workflow runs whose root job it
 * covers or that need its approval.
 */

import { pause } from '../../base/system-clock.ts';
import { parseRunId, parseWorkflowId, partsOfRun } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { HIDDEN_ROOT, logicalDateOf, NO_STEPS, stepKindOf, type WorkflowState } from '../../jobs/workflows/workflow.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { startingParentsOf } from '../../scheduler/state/model/step-units.ts';
import { originsOf } from '../../scheduler/state/model/unit-index.ts';
import type { StepRow, WorkflowRetry, WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow, type WorkflowView, workflowView } from '../../scheduler/state/model/workflow-views.ts';
import { isUndone } from '../../scheduler/state/workflow-repairs/spare-steps.ts';
import { repeatsJoin } from '../failures/repeated-joins.ts';
import type { RetryReview } from '../failures/retry-review.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope, JobScopeFields } from '../state/job-filters.ts';
import { deletedJobAt, readVersions } from '../state/job-versions.ts';
import { type Indexed, jobNamed, type StoredState } from '../state/stored-state.ts';
import { isApprovalStep, restrictedStep, restrictedView, supersedingWorkflow } from './approval-views.ts';
import { byLogicalTime } from './logical-order.ts';
import { fedJoinWarnings } from './manual-joins.ts';
import { type RecentStep, readRecentSteps } from './recent-steps.ts';
import { type PredictedRetry, reviewRetry } from './review-retry.ts';
import { type ExplainedStep, explainStep, stepRows } from './workflow-steps.ts';

export interface WorkflowCursor {
  readonly createdMs: number;
  readonly id: string;
}

/** Logical dates, both inclusive. */
export interface DateRange {
  readonly first: string;
  readonly last: string;
}

export interface StepsWanted extends JobScope {
  /** 0 omits the steps. */
  readonly stepsMax: number;
  /** The `nextStep` of the previous page. */
  readonly afterStep?: string | null;
  readonly onlyStep?: string;
}

export interface WorkflowFilter extends StepsWanted {
  /** In addition to `states`, selects backfilled workflow runs that `concurrency: replace` has left undone. */
  readonly includesReplaced?: boolean;
  /** The root, or a job that the workflow run has reached. */
  readonly job: string | null;
  readonly states: readonly WorkflowState[] | null;
  /** Bounds of the creation time. */
  readonly sinceMs: number | null;
  readonly untilMs: number | null;
  readonly date: DateRange | null;
  readonly limit: number;
  readonly cursor: WorkflowCursor | null;
  readonly order?: 'created' | 'logical' | undefined;
}

export interface ReadWorkflow extends WorkflowView {
  readonly steps: readonly ExplainedStep[];
  /** Null if there are no more steps. */
  readonly nextStep: string | null;
  /** Set if the root is out of scope, but a step in scope requires an approval. */
  readonly approval?: 'pending' | 'closed';
}

export interface WorkflowsPage {
  readonly items: readonly ReadWorkflow[];
  readonly next: WorkflowCursor | null;
}

export type WorkflowReads = Pick<WorkflowReader, keyof WorkflowReader>;

/** Rows scanned, and steps returned, per page. A page that hits either limit is short, but has a cursor. */
const ROWS_MAX = 20_000;
const PAGE_STEPS_MAX = 2_000;
const ROWS_PER_SCAN = 200;

export class WorkflowReader {
  readonly #reader: DiskReader;
  readonly #stored: () => Promise<number>;

  constructor({ reader, stored }: StoredState) {
    this.#reader = reader;
    this.#stored = stored;
  }

  /** Newest first. Undefined if the filter names an unknown job. */
  async list(filter: WorkflowFilter): Promise<(WorkflowsPage & Indexed) | undefined> {
    const index = await this.#stored();
    const job = filter.job === null ? null : jobNamed(this.#reader, filter.job);
    if (job === undefined) return undefined;
    const items: ReadWorkflow[] = [];
    let [rows, steps] = [0, 0];
    const listed =
      filter.order === 'logical'
        ? byLogicalTime(this.#newestFirst(job, { ...filter, cursor: null }), filter.cursor)
        : this.#newestFirst(job, filter);
    for await (const { place, row } of listed) {
      if (place.createdMs < (filter.sinceMs ?? 0)) break;
      rows += 1;
      if (row !== undefined && this.#matches(row, job, filter)) {
        const item = await this.#read(row, filter);
        const isRequest = item.approval === 'pending' && filter.states?.includes(item.state) !== false;
        if (isRequest || filter.fits?.(this.#rootOf(row)) !== false) items.push(item);
        for (const { history } of item.steps) steps += Math.max(1, history.length);
        if (filter.fits !== undefined || row.hasBranches) for (const count of Object.values(row.counts)) rows += count;
      }
      if (items.length === filter.limit || rows >= ROWS_MAX || steps >= PAGE_STEPS_MAX)
        return { items, next: place, index };
    }
    return { items, next: null, index };
  }

  /** `id` is that of the workflow run or of one of its runs. */
  async get(
    id: string,
    wanted: StepsWanted,
  ): Promise<(ReadWorkflow & Indexed & { readonly root: JobScopeFields }) | undefined> {
    const index = await this.#stored();
    const isRun = parseRunId(id) !== undefined;
    const own = isRun ? this.#reader.get(keys.run(...partsOfRun(id)))?.workflow?.id : id;
    const row = findWorkflow(this.#reader, own ?? '');
    return row && { ...(await this.#read(row, wanted)), root: this.#rootOf(row), index };
  }

  /**
   * The jobs that cancelling or retrying the workflow run could affect; with `from`, that job and its descendants.
   * `rootRun` is the run of the root, if a retry would repeat it. For an approval, a token's scope need not cover the root.
   */
  async affectedBy(
    id: string,
    from: string | undefined,
    _purpose?: 'approval',
  ): Promise<{ readonly jobs: readonly JobScopeFields[]; readonly rootRun?: string | undefined }> {
    await this.#stored();
    const reader = this.#reader;
    const uids = new Set<string>();
    const add = (name: string): void => void uids.add(jobNamed(reader, name)?.uid ?? '');
    const row = findWorkflow(reader, id);
    if (from !== undefined) add(from);
    else if (row !== undefined) for await (const { job } of stepRows(reader, id)) add(job);
    uids.delete('');
    const jobs: JobScopeFields[] = [];
    for (const uid of uids) {
      const job = reader.get(keys.job(uid))?.job;
      if (job !== undefined) jobs.push(job);
      for (const child of reader.get(keys.status(uid))?.children ?? [])
        if (!uids.has(child) && isStep(reader.get(keys.job(child)))) uids.add(child);
      if (jobs.length % ROWS_PER_SCAN === 0) await pause();
    }
    const root = row && reader.get(keys.step(id, row.job));
    const isRetried = from === undefined ? root?.state !== 'succeeded' : from === root?.job;
    return { jobs, rootRun: isRetried ? root?.run : undefined };
  }

  async reviewRetry(request: WorkflowRetry, review: RetryReview, scope: JobScope = {}): Promise<PredictedRetry> {
    await this.#stored();
    // A preview asks for up to 100 workflow runs in a row.
    await pause();
    return reviewRetry(this.#reader, request, review, scope);
  }

  async fedJoinWarnings(id: string, scope: JobScope = {}): Promise<readonly string[]> {
    await this.#stored();
    return fedJoinWarnings(this.#reader, id, scope);
  }

  async repeatsJoin(id: string, job: string): Promise<boolean> {
    await this.#stored();
    return repeatsJoin(this.#reader, id, job);
  }

  /** Whether some of its undone work descends from other workflow runs too. */
  async owesJoin(id: string): Promise<boolean> {
    await this.#stored();
    for await (const step of stepRows(this.#reader, id))
      if (isUndone(step) && originsOf(this.#reader, id, startingParentsOf(step)).length > 0) return true;
    return false;
  }

  /** For following dependencies. A job outside the token's scope is undefined, instead of an error. */
  async job(name: string): Promise<Job | undefined> {
    await this.#stored();
    return jobNamed(this.#reader, name)?.job;
  }

  /** The job's steps that are waiting or have the outcome `upstream-failed`, by logical time. */
  async recentSteps(job: string, { fits }: JobScope = {}): Promise<readonly RecentStep[]> {
    await this.#stored();
    const row = jobNamed(this.#reader, job);
    const recent = row === undefined ? [] : await readRecentSteps(this.#reader, row);
    return recent.flatMap(({ workflow, step }) => {
      if (fits?.(this.#rootOf(workflow)) !== false) return { workflow, step };
      return step.awaitsApproval ? { workflow: { ...workflow, job: HIDDEN_ROOT }, step } : [];
    });
  }

  /** A job that can only be a root has its own range of rows; other lists use the index by creation time. */
  async *#newestFirst(
    job: JobRow | null,
    { untilMs, cursor }: WorkflowFilter,
  ): AsyncIterable<{ readonly place: WorkflowCursor; readonly row: WorkflowRow | undefined }> {
    const reader = this.#reader;
    if (job !== null && !isStep(job)) {
      const [from, end] = keys.workflowsOfJob(job.uid);
      const to = cursor !== null && parseWorkflowId(cursor.id) === job.uid ? keys.workflow(cursor.id) : end;
      for await (const rows of reader.pages(from, to, ROWS_PER_SCAN, true))
        for (const { value } of rows) {
          const row = decodeRow<WorkflowRow>(value);
          yield { place: { createdMs: row.createdMs, id: row.id }, row: row.isDropped === true ? undefined : row };
        }
      return;
    }
    const [first, last] = rangeOf('workflowStart');
    const end = untilMs === null ? last : `${keys.workflowStart(Math.max(0, untilMs), '')}~`;
    const to = cursor === null ? end : keys.workflowStart(cursor.createdMs, cursor.id);
    for await (const rows of reader.pages(first, to, ROWS_PER_SCAN, true))
      for (const { key } of rows) {
        const [, at, id = ''] = key.split('/');
        yield { place: { createdMs: Number(at), id }, row: findWorkflow(reader, id) };
      }
  }

  #matches(
    row: WorkflowRow,
    job: JobRow | null,
    { untilMs, date, states, includesReplaced, fits }: WorkflowFilter,
  ): boolean {
    return (
      row.createdMs <= (untilMs ?? row.createdMs) &&
      (date === null || (logicalDateOf(row) >= date.first && logicalDateOf(row) <= date.last)) &&
      (job === null || this.#reader.get(keys.step(row.id, job.job.name)) !== undefined) &&
      (fits?.(this.#rootOf(row)) === false
        ? (row.approvals ?? 0) > 0
        : states === null ||
          states.includes(workflowView(this.#reader, row).state) ||
          (includesReplaced === true && this.#hasReplacedStep(row)))
    );
  }

  #hasReplacedStep({ id, overlaps, endedMs, isCancelled }: WorkflowRow): boolean {
    if (overlaps === undefined || endedMs === null || isCancelled) return false;
    return overlaps.jobs.some((job) => this.#reader.get(keys.step(id, job))?.state === 'cancelled');
  }

  /** The steps are read after the workflow run's row, so a finished workflow run never has outdated steps. */
  async #read(row: WorkflowRow, { stepsMax, afterStep = null, onlyStep, fits }: StepsWanted): Promise<ReadWorkflow> {
    const view = workflowView(this.#reader, row);
    const isOwn = (step: StepRow): boolean => fits?.(this.#scopeFieldsOf(step, row.createdMs)) !== false;
    const isCounted = fits !== undefined || row.hasBranches === true;
    const own: StepRow[] = [];
    if (isCounted) for await (const step of stepRows(this.#reader, row.id)) if (isOwn(step)) own.push(step);
    const steps: ExplainedStep[] = [];
    let nextStep: string | null = null;
    if (stepsMax > 0)
      for await (const step of stepRows(this.#reader, row.id, afterStep)) {
        if (step.job !== (onlyStep ?? step.job) || !isOwn(step)) continue;
        if (steps.length === stepsMax) {
          nextStep = steps.at(-1)?.job ?? null;
          break;
        }
        const supersededBy = step.awaitsApproval && (await supersedingWorkflow(this.#reader, row, step));
        steps.push({ ...explainStep(this.#reader, row, step), supersededBy });
      }
    if (!isCounted) return { ...view, steps, nextStep };
    const counts = { ...NO_STEPS };
    for (const step of own) counts[stepKindOf(step)] += 1;
    if (fits?.(this.#rootOf(row)) !== false) return { ...view, counts, steps, nextStep };
    const ownJobs = new Set(own.map(({ job }) => job));
    const gates = row.approvals === undefined ? [] : own.filter((step) => isApprovalStep(this.#reader, step));
    return {
      ...restrictedView({ ...view, counts }, own),
      ...(gates.length > 0 && { approval: gates.some((step) => step.awaitsApproval) ? 'pending' : 'closed' }),
      steps: steps.map((step) => restrictedStep(step, ownJobs)),
      nextStep,
    };
  }

  #rootOf({ id, job, createdMs }: WorkflowRow): JobScopeFields {
    return this.#scopeFieldsOf({ uid: partsOfRun(id)[0], job }, createdMs);
  }

  /** For a deleted job, its version at `atMs`. */
  #scopeFieldsOf({ uid, job: name }: { readonly uid: string; readonly job: string }, atMs: number): JobScopeFields {
    const job = this.#reader.get(keys.job(uid))?.job;
    return job ?? deletedJobAt(name, readVersions(this.#reader, name), atMs);
  }
}

/** Whether the job runs in the workflow runs of its parents. */
function isStep(row: JobRow | undefined): boolean {
  return row !== undefined && !triggersOf(row.job).isScheduled;
}
