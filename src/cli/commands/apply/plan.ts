/**
 * Builds a plan: the jobs to create, update and delete so that the cluster matches a set of job files. The server
 * validates and diffs each job. Dependencies are checked here, because the server sees only one batch at a time.
 */
import type { PlannedJob } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseItems, validationErrorText } from '../../../client/client.ts';
import { fetchList } from '../../../client/pagination.ts';
import { parentsIn, sortParentsFirst } from '../../../jobs/dependencies.ts';
import { LABEL } from '../../import/previous-jobs.ts';
import { metadataQuery } from '../common/name-values.ts';
import { cellText, type Document, type Session } from '../common/session.ts';
import { batchesOf } from '../job/put.ts';
import { type LoadedJob, locationOf } from './job-directory.ts';

export interface PlannedPut {
  readonly found: Pick<LoadedJob, 'document' | 'file'>;
  readonly planned: PlannedJob;
}

/** Includes the position in the file, for error messages. */
interface LocatedPut extends PlannedPut {
  readonly found: LoadedJob;
}

export interface JobPlan {
  /** New and changed jobs, parents first. */
  readonly puts: readonly PlannedPut[];
  /** Stored jobs to delete, children first. */
  readonly removals: readonly Document[];
  /** Jobs that stay disabled: an operator disabled them and their files do not set `disabled`. */
  readonly kept: readonly string[];
  readonly unchanged: number;
  /** If there are any errors, the plan must not be applied. */
  readonly faults: readonly string[];
}

/** If `labels` is given, jobs that have all of them and are in no file are pruned. */
export async function planJobs(
  session: Session,
  jobs: readonly LoadedJob[],
  labels: readonly string[] | undefined,
): Promise<JobPlan> {
  const byDocument = new Map(jobs.map((found) => [found.document, found]));
  const planned: LocatedPut[] = [];
  for (const part of batchesOf(sortParentsFirst(jobs.map(({ document }) => document)))) {
    for (const [place, item] of (await ask(session, part)).entries())
      planned.push({ found: byDocument.get(part[place] as Document) as LoadedJob, planned: item });
  }
  const names = new Set(jobs.map(({ document }) => document['name']));
  const { removals, faults } =
    labels === undefined ? { removals: [], faults: [] } : await findRemovals(session, labels, names);
  const refusals = await Promise.all(planned.map(errorsOf));
  return {
    puts: planned.filter(({ planned: { outcome } }) => outcome === 'created' || outcome === 'changed'),
    removals,
    kept: planned.flatMap(({ planned: { disabled, name } }) => (disabled === true ? [cellText(name)] : [])),
    unchanged: planned.filter(({ planned: { outcome } }) => outcome === 'unchanged').length,
    faults: [...refusals.flat(), ...(await dependencyErrors(planned, removals)), ...faults],
  };
}

/** Asks the server to validate and diff a batch of jobs. Splits the batch if the response is too large for NATS. */
async function ask(session: Session, part: readonly Document[]): Promise<readonly PlannedJob[]> {
  try {
    const reply = await session.ask({ operation: 'plan', body: JSON.stringify(part) });
    return parseItems(reply) as unknown as readonly PlannedJob[];
  } catch (error) {
    if (!(error instanceof CodedError && error.code === 'too-large') || part.length === 1) throw error;
    const half = Math.ceil(part.length / 2);
    return [...(await ask(session, part.slice(0, half))), ...(await ask(session, part.slice(half)))];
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
  removals: readonly Document[],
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
  readonly removals: readonly Document[];
  readonly faults: readonly string[];
}

/** Finds the jobs to prune, children first: those that have all `labels` and are not among the files' job `names`. */
async function findRemovals(
  session: Session,
  labels: readonly string[],
  names: ReadonlySet<unknown>,
): Promise<Removals> {
  const reply = await fetchList(session, { operation: 'list', query: metadataQuery(labels) }, {});
  const removals = sortParentsFirst(parseItems(reply).filter(({ name }) => !names.has(name))).toReversed();
  const gone = new Set(removals.map(({ name }) => name));
  const faults = removals.flatMap(({ name, dependent_jobs: children }) => {
    const left = ((children ?? []) as readonly string[]).filter((child) => !gone.has(child) && !names.has(child));
    if (left.length === 0) return [];
    return [`job ${cellText(name)} cannot be removed: ${left.join(', ')} depends on it and would not be pruned`];
  });
  return { removals, faults };
}
