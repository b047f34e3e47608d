/**
 * Applies a plan: saves calendars and limits, then jobs, and deletes in the opposite order. Whatever has changed since
 * the plan was made is left untouched.
 */
import { aboutJob, CodedError } from '../../../base/errors.ts';
import { failureOf, isRequestError, type Problem } from '../../../client/client.ts';
import { cellText, type Document, itemsOf, type Session } from '../common/session.ts';
import { pauseOf, putPaused } from '../job/carry-over-pauses.ts';
import { noteRestore, noteUndo } from '../job/delete.ts';
import { batchesOf } from '../job/put.ts';
import { storedJob } from '../job/stored-jobs.ts';
import { applyResources } from './apply-resources.ts';
import { type WarnedJob, warnAboutJobs } from './job-warnings.ts';
import type { JobPlan, PlannedPut, RemovedJob } from './plan.ts';
import { resourceCounts } from './plan-text.ts';
import type { ResourceChange } from './resource-plan.ts';

export interface Applied {
  readonly stored: number;
  readonly removed: number;
  readonly failed: number;
  /** The changes made to calendars and limits. */
  readonly resources: readonly ResourceChange[];
}

/** `printed` has the warnings that the user has just seen with the plan. `retry` tells the user how to try again. */
export async function applyPlan(
  session: Session,
  plan: JobPlan,
  printed: readonly WarnedJob[],
  retry = 'plan and apply again',
): Promise<Applied> {
  const { removals, resources: { changes = [] } = {} } = plan;
  const applied = { stored: 0, removed: 0, failed: 0, resources: [] as ResourceChange[] };
  /** Why a job must not be saved, by its name. */
  const blocked = new Map<unknown, string>();
  const warned = new Map<string | null, WarnedJob>();
  const deleted: string[] = [];
  const save: Save = (documents) => applyBatch(session, documents, warned);
  const changeResources = async (wanted: readonly ResourceChange[]): Promise<void> => {
    for await (const [change, failure] of applyResources(session, wanted)) {
      if (failure === undefined) applied.resources.push(change);
      else {
        applied.failed += 1;
        session.fail(failure);
        for (const job of change.jobs) blocked.set(job, `${change.kind} ${change.name}`);
      }
    }
  };
  try {
    await changeResources(changes.filter(({ after }) => after !== null));
    for (const {
      planned: { name },
    } of plan.puts.filter(({ planned }) => blocked.has(planned.name))) {
      applied.failed += 1;
      session.fail(new CodedError('conflict', `job ${name} was not saved, because its ${blocked.get(name)} was not`));
    }
    const puts = plan.puts.filter(({ planned }) => !blocked.has(planned.name));
    const documents = puts.map(versionedDocument);
    const paused = new Set(
      documents.filter((document, place) => puts[place]?.planned.outcome === 'created' && pauseOf(document)),
    );
    for (const part of batchesOf(documents, paused)) {
      const [first = {}] = part;
      const outcomes = paused.has(first) ? [await applyPaused(session, first, save)] : await save(part);
      for (const [place, outcome] of outcomes.entries()) {
        if (outcome === undefined) applied.stored += 1;
        else {
          applied.failed += 1;
          session.fail(withJobName(outcome, part[place], retry));
        }
      }
      if (documents.length > part.length) session.note(`${applied.stored} of ${documents.length} jobs are stored`);
    }
    // Delete last, and only if all updates succeeded: they may remove dependencies on the jobs to be deleted.
    for (const job of applied.failed > 0 ? [] : removals) {
      const failure = await remove(session, job, deleted);
      if (failure === undefined) applied.removed += 1;
      else {
        applied.failed += 1;
        session.fail(withJobName(failure, job, retry));
      }
    }
    if (applied.failed === 0) await changeResources(changes.filter(({ after }) => after === null));
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const done = `${summaryText(applied)}; ${retry} to continue`;
    throw new CodedError(error.code, `${error.message}\n${done}`, { cause: error });
  } finally {
    warnAboutJobs(session, [...warned.values()], printed);
    // Dependent jobs are deleted first, and must be restored last.
    if (deleted.length > 0) await noteRemedies(session, deleted.toReversed());
  }
  return applied;
}

const RESTORE_COMMANDS_MAX = 10;

async function noteRemedies(session: Session, names: readonly string[]): Promise<void> {
  await noteUndo(session, ...names);
  if (session.isJson) return;
  if (names.length <= RESTORE_COMMANDS_MAX) for (const name of names) await noteRestore(session, name);
  else
    session.note(
      `to restore only their definitions, apply their files again, or see: carillon job list --deleted${session.where}`,
    );
}

export function summaryText({ stored, removed, failed, resources }: Applied): string {
  const count = (jobs: number) => `${jobs} ${jobs === 1 ? 'job is' : 'jobs are'}`;
  const others = [
    ...(removed > 0 ? [`${removed} removed`] : []),
    ...resourceCounts(resources.filter(({ after }) => after !== null)).map((text) => `${text} stored`),
    ...resourceCounts(resources.filter(({ after }) => after === null)).map((text) => `${text} removed`),
    ...(failed > 0 ? [`${failed} refused`] : []),
  ];
  return [`${count(stored)} stored`, ...others].join(', ');
}

/** Adds the job version that the plan was based on, so that the server rejects the job if it has changed since. */
function versionedDocument({ found: { document }, planned }: PlannedPut): Document {
  const kept = planned.disabled === true ? { disabled: true } : {};
  return { ...document, ...kept, modified_index: planned.modified_index ?? null };
}

/** Returns one entry per job: its error, or undefined if it was stored. */
type Save = (documents: readonly Document[]) => Promise<readonly (CodedError | undefined)[]>;

async function applyBatch(
  session: Session,
  part: readonly Document[],
  warned: Map<string | null, WarnedJob>,
): ReturnType<Save> {
  const reply = await session.ask({ operation: 'apply', body: JSON.stringify(part) });
  const outcomes = itemsOf(reply);
  for (const { name, warnings } of outcomes) warned.set(name, { name, warnings });
  return outcomes.map(({ outcome, problem }) =>
    outcome === 'refused' ? failureOf((problem ?? {}) as Problem, session.where) : undefined,
  );
}

/** Creates a job that its file marks as paused, without letting it fire before the pause is set. */
async function applyPaused(session: Session, document: Document, save: Save): Promise<CodedError | undefined> {
  let isStored = false;
  const outcome = await putPaused(session, document, async (wanted) => {
    const version = isStored ? (await storedJob(session, document))?.modified_index : null;
    const [failure] = await save([{ ...wanted, modified_index: version ?? null }]);
    isStored = true;
    return failure ?? { isReplaced: false, text: JSON.stringify((await storedJob(session, document)) ?? {}) };
  });
  return outcome instanceof CodedError ? outcome : undefined;
}

async function remove(session: Session, job: RemovedJob, deleted: string[]): Promise<CodedError | undefined> {
  try {
    await session.ask({ operation: 'delete', name: job.name, ifMatch: `"${job.modified_index}"` });
    deleted.push(job.name);
  } catch (error) {
    if (error instanceof CodedError && error.code === 'not-found') return undefined;
    if (error instanceof CodedError && isRequestError(error)) return error;
    throw error;
  }
  return undefined;
}

function withJobName(error: CodedError, job: Document | undefined, retry: string): CodedError {
  const { code, message } = aboutJob(cellText(job?.['name']), error);
  return new CodedError(code, code === 'changed' ? `${message}: it was left as it is; ${retry}` : message);
}
