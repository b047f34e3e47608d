/**
 * Builds a plan: the jobs to create, update and delete so that the cluster matches a set of job files. The server
 * validates and diffs each job. Dependencies are checked here, because the server sees only one batch at a time.
 */
import type { Job, PlannedJob } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { validationErrorText } from '../../../client/client.ts';
import { parentsIn, sortParentsFirst } from '../../../jobs/dependencies.ts';
import { LABEL } from '../../../jobs/import/previous-jobs.ts';
import type { ResourceKind } from '../../../jobs/resources.ts';
import { locationOf } from '../../formats/parse-jobs.ts';
import { metadataQuery } from '../common/name-values.ts';
import { namesText } from '../common/output.ts';
import { fetchList } from '../common/pages.ts';
import { cellText, type Document, itemsOf, type Session } from '../common/session.ts';
import { batchesOf } from '../job/put.ts';
import type { LoadedJob, LoadedJobs } from './job-directory.ts';
import { withRenameWarnings } from './renamed-jobs.ts';
import {
  allJobs,
  limitChangeWarnings,
  namesUsedBy,
  type PrunePatterns,
  planResources,
  type ResourceChange,
  type ResourcePlan,
  usersOf,
} from './resource-plan.ts';

export interface PlannedPut {
  readonly found: Pick<LoadedJob, 'document' | 'file'>;
  readonly planned: PlannedJob;
}

/** Includes the position in the file, for error messages. */
interface LocatedPut extends PlannedPut {
  readonly found: LoadedJob;
}

/** The fields that a saved plan keeps of a job to delete. */
export type RemovedJob = Pick<Job, 'name' | 'modified_index' | 'next' | 'zone'>;

export interface JobPlan {
  /** New and changed jobs, parents first. */
  readonly puts: readonly PlannedPut[];
  /** Stored jobs to delete, children first. */
  readonly removals: readonly RemovedJob[];
  /** Jobs that stay disabled: an operator disabled them and their files do not set `disabled`. */
  readonly kept: readonly string[];
  readonly unchanged: number;
  /** Calendars and limits; absent if only jobs are managed. */
  readonly resources?: ResourcePlan;
  /** If there are any errors, the plan must not be applied. */
  readonly faults: readonly string[];
}

export interface Pruning extends PrunePatterns {
  /** If given, jobs that have all of these labels and are in no file are pruned. */
  readonly labels: readonly string[] | undefined;
}

/** Also prints the warnings about changed limits. */
export async function buildPlan(session: Session, loaded: LoadedJobs, pruning: Pruning): Promise<JobPlan> {
  const resources = await planResources(session, loaded.resources, pruning);
  const plan = await planJobs(session, loaded.jobs, pruning.labels, resources?.changes ?? []);
  if (resources === undefined) return plan;
  if (resources.changes.length === 0) return { ...plan, resources };

  const puts = plan.puts.map(({ found }) => found.document);
  const replaced = new Set([...puts, ...plan.removals].map(({ name }) => name));
  const untouched = (await allJobs(session)).filter(({ name }) => !replaced.has(name));
  const changes = resources.changes.map((change) => ({ ...change, jobs: usersOf(change, [...puts, ...untouched]) }));
  for (const warning of changes.flatMap((change) => limitChangeWarnings(change, untouched))) session.warn(warning);
  const faults = changes.flatMap((change) => pruningErrors(change, loaded));
  return { ...plan, resources: { ...resources, changes }, faults: [...plan.faults, ...faults] };
}

function pruningErrors({ kind, name, after, jobs }: ResourceChange, { resources }: LoadedJobs): readonly string[] {
  if (after !== null) return [];
  const refusal = `${kind} ${name} cannot be removed`;
  if (jobs.length > 0)
    return [`${refusal}: it is used by ${namesText(jobs)}; define it in a file, or narrow --prune-${kind}s`];
  // Guards against the wrong directory, or one that manages only jobs.
  if (resources.some((resource) => resource.kind === kind)) return [];
  return [`${refusal}: the files define no ${kind} at all; to remove it anyway: carillon ${kind} delete ${name}`];
}

async function planJobs(
  session: Session,
  jobs: readonly LoadedJob[],
  labels: readonly string[] | undefined,
  resources: readonly ResourceChange[],
): Promise<JobPlan> {
  const byDocument = new Map(jobs.map((found) => [found.document, found]));
  const planned: LocatedPut[] = [];
  for (const part of batchesOf(sortParentsFirst(jobs.map(({ document }) => document)))) {
    for (const [place, item] of (await planBatch(session, part, resources)).entries())
      planned.push({ found: byDocument.get(part[place] as Document) as LoadedJob, planned: item });
  }
  const names = new Set(jobs.map(({ document }) => document['name']));
  const { removals, faults } =
    labels === undefined ? { removals: [], faults: [] } : await findRemovals(session, labels, names);
  const refusals = await Promise.all(planned.map(errorsOf));
  const puts = planned.filter(({ planned: { outcome } }) => outcome === 'created' || outcome === 'changed');
  return {
    puts: await withRenameWarnings(session, puts, new Set([...names, ...removals.map(({ name }) => name)])),
    removals,
    kept: planned.flatMap(({ planned: { disabled, name } }) => (disabled === true ? [cellText(name)] : [])),
    unchanged: planned.filter(({ planned: { outcome } }) => outcome === 'unchanged').length,
    faults: [...refusals.flat(), ...(await dependencyErrors(planned, removals)), ...faults],
  };
}

/** Asks the server to validate and diff a batch of jobs. Splits the batch if the request or response is too large. */
export async function planBatch(
  session: Session,
  part: readonly Document[],
  resources: readonly ResourceChange[],
): Promise<readonly PlannedJob[]> {
  const assumed = (kind: ResourceKind) => {
    const used = new Set(resources.length === 0 ? [] : part.flatMap((job) => namesUsedBy(job, kind)));
    return resources.flatMap((change) => (change.kind === kind && used.has(change.name) ? (change.after ?? []) : []));
  };
  const [calendars, limits] = [assumed('calendar'), assumed('limit')];
  const isPlain = calendars.length + limits.length === 0;
  try {
    const body = JSON.stringify(isPlain ? part : { jobs: part, calendars, limits });
    const reply = await session.ask({ operation: 'plan', body });
    return itemsOf(reply);
  } catch (error) {
    if (!(error instanceof CodedError && error.code === 'too-large') || part.length === 1) throw error;
    const half = Math.ceil(part.length / 2);
    return [
      ...(await planBatch(session, part.slice(0, half), resources)),
      ...(await planBatch(session, part.slice(half), resources)),
    ];
  }
}

async function errorsOf({ found, planned: { name, problem, changes = [] } }: LocatedPut): Promise<readonly string[]> {
  const moved = changes.find(({ field, before, after }) => field === `metadata.${LABEL}` && before && after);
  if (moved !== undefined)
    return [
      `${await locationOf(found)}: job ${cellText(name)} already exists and comes from the crontab ${cellText(moved.before)}, not ${cellText(moved.after)}: import this one with --host, or delete that job first`,
    ];
  if (problem === undefined) return [];
  const { detail, errors = [] } = problem;
  if (errors.length === 0) return [`${await locationOf(found)}: ${detail}`];
  const lines: string[] = [];
  for (const fault of errors)
    lines.push(`${await locationOf(found, fault.field)}: job ${cellText(name)}: ${validationErrorText(fault)}`);
  return lines;
}

async function dependencyErrors(
  planned: readonly LocatedPut[],
  removals: readonly RemovedJob[],
): Promise<readonly string[]> {
  const removed = new Set(removals.map(({ name }) => name));
  const inFiles = new Map(planned.map(({ found }) => [String(found.document['name']), parentsIn(found.document)]));
  const known = new Set([...inFiles.keys(), ...planned.flatMap((put) => put.planned.parents ?? [])]);

  const faults: string[] = [];
  for (const { found, planned: now } of planned) {
    const { after = null } = found.document;
    const name = String(found.document['name']);
    const field = after === null ? 'parent_job' : 'after';
    const { parents: stored = [] } = now;
    // A cycle through jobs stored in the cluster counts only if no file redefines any of those jobs.
    const isStoredCycle = stored.includes(name) && stored.every((one) => one === name || !inFiles.has(one));
    const isCycle = isStoredCycle || ancestorsOf(found.document, inFiles).has(name);
    for (const parent of parentsIn(found.document)) {
      const fault = known.has(parent) ? undefined : 'there is no such job, neither here nor in the cluster';
      const cycle = isCycle ? 'the dependencies form a cycle' : undefined;
      const reason = removed.has(parent) ? 'that job would be removed' : (fault ?? cycle);
      if (reason !== undefined)
        faults.push(`${await locationOf(found, field)}: job ${name}: ${field} ${parent}: ${reason}`);
    }
  }
  return faults;
}

function ancestorsOf(document: Document, parents: ReadonlyMap<string, readonly string[]>): ReadonlySet<unknown> {
  const above = new Set(parentsIn(document));
  for (const name of above) for (const parent of parents.get(name) ?? []) above.add(parent);
  return above;
}

interface Removals {
  readonly removals: readonly RemovedJob[];
  readonly faults: readonly string[];
}

/** Finds the jobs to prune, children first: those that have all `labels` and are not among the files' job `names`. */
async function findRemovals(
  session: Session,
  labels: readonly string[],
  names: ReadonlySet<unknown>,
): Promise<Removals> {
  const reply = await fetchList(session, { operation: 'list', query: metadataQuery(labels) }, {});
  const removals = sortParentsFirst(itemsOf(reply).filter(({ name }) => !names.has(name))).toReversed();
  const gone = new Set(removals.map(({ name }) => name));
  const faults = removals.flatMap(({ name, dependent_jobs: children }) => {
    const left = (children ?? []).filter((child) => !gone.has(child) && !names.has(child));
    if (left.length === 0) return [];
    return [`job ${cellText(name)} cannot be removed: ${left.join(', ')} depends on it and would not be pruned`];
  });
  return { removals, faults };
}
