/** Puts a problem into words, and finds its cause. Only the problems that are shown or sent pay for this. */

import { pluralize } from '../../base/text/pluralize.ts';
import { hashKey } from '../../jobs/ids.ts';
import { describeTypes } from '../../jobs/placement/worker-types.ts';
import { placementCauseOf } from '../../jobs/problems/placement-cause.ts';
import { describeRanges, summarizeRanges } from '../../jobs/runs/describe-ranges.ts';
import { describeLostAgent, describeMiss, describeWait } from '../../jobs/runs/describe-wait.ts';
import { visibleRanges } from '../../jobs/runs/stream-ledger.ts';
import { shortDuration } from '../../jobs/values/field-types.ts';
import { describeOwedJoin, logicalDateOf, stepKindOf } from '../../jobs/workflows/workflow.ts';
import { findStatus, jobRow } from '../../scheduler/state/core/apply-context.ts';
import { errorGroupOf } from '../../scheduler/state/failures/error-groups.ts';
import { attemptsOfTarget } from '../../scheduler/state/history/large-run.ts';
import { lacksPayloadSpace } from '../../scheduler/state/limits/backpressure.ts';
import { newestMiss, runView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { behindPrefix, idsIn } from '../../scheduler/state/model/run-index.ts';
import { attemptOf, findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { scheduleMisses } from '../../scheduler/state/model/schedule-lookup.ts';
import { NEW_STATUS, type StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { StepRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow } from '../../scheduler/state/model/workflow-views.ts';
import type { RunExplainer } from '../runs/run-explainer.ts';
import { COUNTED_RUNS_MAX, countRuns, type WaitingType } from '../runs/waiting-types.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope } from '../state/job-filters.ts';
import { stepRows } from '../workflows/workflow-steps.ts';
import { commonestFailure, commonestRetry } from './commonest-error.ts';
import { hasOverlapSince } from './longest-run.ts';
import type { Description } from './reads.ts';
import { withRedirect } from './redirected-cause.ts';
import type { JobProblem } from './select.ts';
import { missedRun } from './symptoms.ts';

export async function describeProblem(
  reader: DiskReader,
  explainer: RunExplainer,
  problem: JobProblem,
  scope: JobScope,
): Promise<Description> {
  const description = withRunType(reader, problem, await describeKind(reader, explainer, problem, scope));
  if (problem.lostNode === undefined) return description;
  const [{ cause }, loss] = [description, describeLostAgent(problem.lostNode)];
  return cause.includes(loss) ? description : { ...description, cause: cause === '' ? loss : `${loss}; ${cause}` };
}

/** Whether a problem of this kind is about a single run, or its run is an example. */
const RUN_ROLES: Readonly<Partial<Record<JobProblem['kind'], 'single' | 'example'>>> = {
  'failed-run': 'single',
  'slow-run': 'single',
  'failing-attempts': 'example',
  'unretried-failures': 'example',
  'snoozed-runs': 'example',
};

/** `source` is the run whose error it gives, so that this need not be read again. */
type Sourced = Description & { readonly source?: RunRow };

function withRunType(
  reader: DiskReader,
  { kind, count, run }: JobProblem,
  { source, ...description }: Sourced,
): Description {
  const id = RUN_ROLES[kind] && (description.run ?? run);
  const type = id && (source?.id === id ? source : findRun(reader, id))?.options?.type;
  if (type === undefined) return description;
  const isExample = RUN_ROLES[kind] === 'example' && count > 1;
  return { ...description, summary: `${description.summary} (${isExample ? 'such as ' : ''}type ${type})` };
}

async function describeKind(
  reader: DiskReader,
  explainer: RunExplainer,
  problem: JobProblem,
  scope: JobScope,
): Promise<Sourced> {
  const { kind, count, job } = problem;
  const status = findStatus(reader, job.uid) ?? NEW_STATUS;
  const run = problem.run === undefined ? undefined : findRun(reader, problem.run);
  switch (kind) {
    case 'quarantined':
      return { summary: 'quarantined after an internal error', cause: '' };
    case 'broken-source':
      return { summary: 'its NATS source is not working', cause: status.natsProblem ?? '' };
    case 'failing-attempts': {
      const retrying = status.backoffRuns === 0 ? '' : `, ${pluralize(status.backoffRuns, 'run')} retrying`;
      return {
        summary: `${pluralize(count, 'attempt')} failed${retrying}`,
        ...(commonestRetry(reader, job.uid) ?? errorOf(reader, run && beforeRetry(reader, run))),
      };
    }
    case 'unattended-backlog':
      if (problem.untakenTypes !== undefined) return describeUntaken(reader, job.uid, problem.untakenTypes);
      return {
        summary: `${pluralize(count, 'run')} waiting with no worker or node`,
        ...(await waitOf(explainer, run)),
      };
    case 'growing-backlog':
      return { summary: `behind, with ${pluralize(count, 'run')} waiting`, ...(await waitOf(explainer, run)) };
    case 'paused-backlog': {
      const type = status.typePauses?.find(({ runType }) => runType === run?.options?.type)?.runType;
      if (type !== undefined)
        return {
          summary: `type ${type} paused, with ${pluralize(count, 'run')} held`,
          cause: `the pause has no end time; queue resume --type ${type} ends it`,
        };
      return {
        summary: `paused, with ${pluralize(count, 'run')} waiting`,
        cause: 'the pause has no end time',
        placement: 'paused',
      };
    }
    case 'full-queue': {
      const meta = reader.get(keys.meta);
      if (meta !== undefined && lacksPayloadSpace({ ...reader.asSource(), meta }, job.uid))
        return {
          summary: 'its queue refuses large payloads',
          cause: `too little disk space on ${meta.payloadShortage?.join(', ')}`,
        };
      return { summary: 'its queue is full and refuses new runs', cause: `${pluralize(count, 'run')} in the backlog` };
    }
    case 'snoozed-runs':
      return {
        summary: `${pluralize(count, 'run')} unfinished`,
        cause: 'the handler keeps snoozing, and no run succeeds',
      };
    case 'slow-run':
      return { summary: 'a run is taking too long', cause: blockedWork(reader, status, problem) };
    case 'missed-deadline': {
      const { what, limitMs = 0 } = status.missedDeadline ?? {};
      const [field, verb] =
        what === 'not-started' ? ['must_start_within', 'started'] : ['must_succeed_by', 'succeeded'];
      return {
        summary: `missed its ${field} deadline`,
        cause: `no run had ${verb} ${shortDuration(limitMs)} after its scheduled time`,
      };
    }
    case 'failed-workflow':
      return describeWorkflow(reader, problem.workflow ?? '', scope);
    case 'incomplete-backfill': {
      const dates = reader.get(keys.backfills(job.uid))?.incomplete?.dates.join('..');
      return {
        summary: `${pluralize(count, 'backfilled time')} with skipped steps`,
        cause: dates === undefined ? '' : `overlaps in ${dates}; use workflow retry --state incomplete`,
      };
    }
    case 'pending-approval':
      return { summary: `${pluralize(count, 'step')} waiting for approval`, cause: '' };
    case 'failed-run':
      return { summary: 'the latest run failed', ...errorOf(reader, run) };
    case 'missed': {
      const { reason = '', lastMs = 0 } =
        newestMiss(reader, job.uid, status.fireHead) ?? scheduleMisses(reader, job.uid).at(-1) ?? {};
      const missed = await missedRun(reader, job.uid, status, lastMs);
      const context = await explainer.lacking({ ...missed, job: job.name, state: 'missed', reason });
      return {
        summary: `missed ${pluralize(count, 'scheduled time')}`,
        cause: describeMiss(reason, context),
        placement: placementCauseOf(reason, context),
      };
    }
    case 'missed-messages': {
      const ranges = visibleRanges(status.streamLedger).filter(
        ({ state, recordedMs }) => state !== 'dismissed' && recordedMs >= problem.sinceMs,
      );
      return { summary: summarizeRanges(ranges, count), cause: describeRanges(ranges) };
    }
    case 'unretried-failures': {
      const kept = run?.failure === undefined ? undefined : reader.get(keys.failure(job.uid, run.failure));
      return {
        summary: `${pluralize(count, 'failed run')} to retry or discard`,
        ...errorOf(reader, run),
        group: kept?.group,
        errorId: kept?.group,
        ...commonestFailure(reader, job.uid, status),
      };
    }
  }
}

function describeUntaken(reader: DiskReader, uid: string, types: readonly WaitingType[]): Description {
  const count = countRuns(reader, uid, types);
  return {
    summary: `${count === COUNTED_RUNS_MAX ? 'at least ' : ''}${pluralize(count, 'run')} waiting with no worker`,
    cause: `no connected worker takes ${describeTypes(types.map(({ type }) => type))}`,
    count,
  };
}

function blockedWork(reader: DiskReader, status: StatusRow, { job, run = '', sinceMs }: JobProblem): string {
  if (hasOverlapSince(reader, job.uid, status, { run, sinceMs })) return 'later scheduled times are being skipped';
  const key = findRun(reader, run)?.line;
  if (key && hasRunsBehind(reader, job.uid, key)) return `it blocks the concurrency key ${JSON.stringify(key)}`;
  const { waiting } = runCounts(status);
  return waiting === 0 ? '' : `${pluralize(waiting, 'run')} waiting`;
}

function hasRunsBehind(reader: DiskReader, uid: string, key: string): boolean {
  const [next] = idsIn(reader, uid, { prefix: behindPrefix(hashKey(key)) });
  return next !== undefined;
}

/** A retry that is running has no error yet, so the attempt before it stands for the run. */
function beforeRetry(reader: DiskReader, run: RunRow): RunRow {
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    const attempts = attemptsOfTarget(reader, run, ordinal);
    if (attempts > 1 && attemptOf(reader, run, ordinal, attempts)?.state === 'assigned')
      return { ...run, judgedBy: [ordinal, attempts - 1] };
  }
  return run;
}

function errorOf(reader: DiskReader, run: RunRow | undefined): Pick<Sourced, 'cause' | 'group' | 'errorId' | 'source'> {
  if (run === undefined) return { cause: '' };
  const { error, group, errorId } = errorGroupOf(reader, run);
  return { cause: withRedirect(reader, error, run.id), group, errorId, source: run };
}

/** Omits the holders of a limit: they change constantly, and may belong to another team. */
async function waitOf(
  explainer: RunExplainer,
  run: RunRow | undefined,
): Promise<Pick<Description, 'cause' | 'placement'>> {
  if (run === undefined) return { cause: '' };
  const view = { ...runView(run), state: 'pending' } as const;
  const context = await explainer.lacking(view);
  if (context.blocker === 'concurrency_key')
    return { cause: `the concurrency key ${JSON.stringify(run.line)} is blocked by an earlier run` };
  const limits = (context.limits ?? []).map((limit) => ({ ...limit, holders: [] }));
  return {
    cause: `waiting ${describeWait(view.reason, { ...context, limits })}`,
    placement: placementCauseOf(view.reason, context),
  };
}

async function describeWorkflow(reader: DiskReader, id: string, { fits }: JobScope): Promise<Description> {
  const row = findWorkflow(reader, id);
  const subject = `the workflow run${row === undefined ? '' : ` for ${logicalDateOf(row)}`}`;
  const summary = `${subject} ${row?.counts.failed === 0 ? 'has not run a join' : 'failed'}`;
  let owed: StepRow | undefined;
  let first: StepRow | undefined;
  let count = 0;
  for await (const step of stepRows(reader, id)) {
    if (!step.isOwed && (stepKindOf(step) !== 'failed' || step.state === 'upstream-failed')) continue;
    const job = jobRow(reader, step.uid)?.job;
    if (fits !== undefined && (job === undefined || !fits(job))) continue;
    if (step.isOwed) {
      owed ??= step;
      continue;
    }
    count += 1;
    if (first === undefined || (step.endedMs ?? 0) < (first.endedMs ?? 0)) first = step;
  }
  if (first === undefined && owed !== undefined)
    return {
      summary: `${subject} has not run the join ${owed.job}`,
      cause: describeOwedJoin(owed.reason),
      step: owed.job,
    };
  if (first === undefined) return { summary, cause: '' };
  const run = first.run === undefined ? undefined : findRun(reader, first.run);
  const cause = errorOf(reader, run).cause || (first.reason ?? '');
  return { summary: `${summary} at step ${first.job}`, cause, count, step: first.job, run: run?.id };
}
