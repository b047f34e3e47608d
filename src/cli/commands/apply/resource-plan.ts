/** Plans the changes to calendars and limits, by comparing those in the files with those in the cluster. */
import { matchesGlob } from '../../../api/access/scope.ts';
import type { Job } from '../../../api/job-schemas.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { JOB_FIELDS } from '../../../jobs/job-fields.ts';
import { limitWarnings, type Units } from '../../../jobs/placement/concurrency-limit.ts';
import {
  type Definitions,
  type LimitDefinition,
  RESOURCE_KINDS,
  type ResourceKind,
  sharedLimitOf,
} from '../../../jobs/resources.ts';
import type { Json } from '../../../jobs/values/field-types.ts';
import { fetchList } from '../common/pages.ts';
import { type Document, itemsOf, type Session, withoutWarnings } from '../common/session.ts';
import type { LoadedResource } from './resource-files.ts';

export type Definition = Definitions[ResourceKind];

export interface ResourceChange {
  readonly kind: ResourceKind;
  readonly name: string;
  /** Null if it is new. */
  readonly before: Definition | null;
  /** Null if it is removed. */
  readonly after: Definition | null;
  /** Absent if it is removed. */
  readonly file?: string;
  /** The jobs that use it once the plan has been applied. */
  readonly jobs: readonly string[];
}

export interface ResourcePlan {
  readonly changes: readonly ResourceChange[];
  readonly unchanged: Readonly<Record<ResourceKind, number>>;
}

/** Name patterns of what may be pruned. Calendars and limits have no labels, so `--prune` never removes them. */
export type PrunePatterns = Readonly<Record<ResourceKind, readonly string[]>>;

/** Returns undefined, without a request, if only jobs are managed. The caller fills in each change's `jobs`. */
export async function planResources(
  session: Session,
  loaded: readonly LoadedResource[],
  patterns: PrunePatterns,
): Promise<ResourcePlan | undefined> {
  const kinds = RESOURCE_KINDS.filter((kind) => patterns[kind].length > 0 || loaded.some((one) => one.kind === kind));
  if (kinds.length === 0) return undefined;
  const changes: ResourceChange[] = [];
  const unchanged = { calendar: 0, limit: 0 };
  for (const kind of kinds) {
    const stored = await storedResources(session, kind);
    for (const { definition: after, file } of loaded.filter((one) => one.kind === kind)) {
      const { name } = after;
      const before = stored.get(name) ?? null;
      stored.delete(name);
      if (isSameJson(before, after)) unchanged[kind] += 1;
      else changes.push({ kind, name, before, after, file, jobs: [] });
    }
    for (const [name, before] of stored)
      if (patterns[kind].some((pattern) => matchesGlob(name, pattern)))
        changes.push({ kind, name, before, after: null, jobs: [] });
  }
  return { changes, unchanged };
}

/** Omits the server's warnings about ending calendars, which the files may be about to extend. */
export async function storedResources(session: Session, kind: ResourceKind): Promise<Map<string, Definition>> {
  const ask = withoutWarnings(session);
  const query = { consistent: 'true' };
  if (kind === 'calendar') {
    const calendars = itemsOf(await ask({ operation: 'calendars', query }));
    return new Map(calendars.map(({ name, closed }) => [name, { name, closed }]));
  }
  const limits = itemsOf(await ask({ operation: 'limits', query }));
  return new Map(
    limits.map(({ name, units, rate }) => [name, { name, units, ...(rate === undefined ? {} : { rate }) }]),
  );
}

export async function allJobs(session: Session): Promise<readonly Job[]> {
  return itemsOf(await fetchList(session, { operation: 'list', query: { consistent: 'true' } }, {}));
}

/** Returns the names of the calendars or limits that a job document refers to. */
export function namesUsedBy(job: Document, kind: ResourceKind): readonly string[] {
  if (kind === 'limit') return Object.keys(unitsOf(job));
  return [JOB_FIELDS.calendars, JOB_FIELDS.blackout].flatMap(
    ({ json, kind: type }) => type.read((job[json] ?? []) as Json, json, []) ?? [],
  );
}

export function usersOf({ kind, name }: ResourceChange, jobs: readonly Document[]): readonly string[] {
  return jobs.filter((job) => namesUsedBy(job, kind).includes(name)).map((job) => String(job['name']));
}

function unitsOf({ limits = null }: Document): Units {
  return JOB_FIELDS.limits.kind.read((limits ?? {}) as Json, 'limits', []) ?? {};
}

/** Warns of what a changed limit does to `jobs`, which the plan leaves as they are. */
export function limitChangeWarnings(
  { kind, name, before, after }: ResourceChange,
  jobs: readonly Document[],
): readonly string[] {
  if (kind !== 'limit' || after === null) return [];
  const limit = sharedLimitOf(after as LimitDefinition);
  const isReleased = (before as LimitDefinition | null)?.units === 0 && limit.units > 0;
  return [
    ...(isReleased ? [`limit ${name} is set to 0, which holds its jobs; this change releases them`] : []),
    ...jobs.flatMap((job) => limitWarnings([limit], unitsOf(job)).map((warning) => `job ${job['name']}: ${warning}`)),
  ];
}
