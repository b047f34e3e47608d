/** Completes the document of a job that is being saved, with the values that it keeps and with the defaults. */

import { CodedError, jobSubject } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import {
  decidingFields,
  hasFixedHours,
  isBlank,
  shellLineOf,
  withDefaultValues,
  withoutDstRule,
  withValues,
} from '../../jobs/defaults.ts';
import {
  CURRENT_DEFAULTS,
  OLD_DEFAULTS,
  OLD_DEFAULTS_REMEDY,
  PUBLIC_DEFAULTS,
} from '../../jobs/fields/defaults-field.ts';
import type { Job } from '../../jobs/job.ts';
import { valuesToKeep, withPreviousMeaning } from '../../jobs/kept-values.ts';
import { keptFieldsOf, type MigrationSettings, migratedJob } from '../../jobs/migration.ts';
import { errexitRefusal, pipefailRefusal } from '../../jobs/shell-refusals.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import type { DesiredJob } from '../../scheduler/state/model/intent.ts';
import { type FormedCluster, hasDefaultTargets } from '../../scheduler/state/model/settings.ts';
import { invalid } from '../problem.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import type { JobLookup } from './job-lookup.ts';
import { withFieldNames } from './unknown-fields.ts';

export interface CompletedDocument {
  readonly document: Json;
  /** Replaces the document's `defaults` in the stored job. */
  readonly stamp?: Pick<Job, 'defaults'>;
  /** Any lookup may be outdated, even that of a server that believes it leads, so the leader checks it. */
  readonly assumed?: Pick<DesiredJob, 'assumesDefaults' | 'assumesKept'>;
  /** The omitted fields whose stored values are kept. */
  readonly keptFields?: readonly string[];
  /** A join gets the `after_match` that suits its parents. */
  readonly choosesMatch?: boolean;
  readonly warnings?: readonly string[];
}

type Cluster = Pick<FormedCluster, 'featureLevel'> & { readonly settings: ApiContext['firstSettings'] };

/** How often to try a save while other requests keep changing the values that it would keep. */
const TRIES_MAX = 5;

/** The jobs of a list share one lookup. */
const lookups = new WeakMap<ApiRequest, JobLookup>();

export async function withJobDefaults(
  context: ApiContext,
  request: ApiRequest,
  given: Json,
): Promise<CompletedDocument> {
  const fields = isJsonMap(given) ? withFieldNames(given) : undefined;
  const name = fields?.['name'] ?? request.name;
  if (fields === undefined || typeof name !== 'string') return { document: given };
  const own = isBlank(fields['defaults']) ? undefined : Number(fields['defaults']);
  // Validation refuses any other value.
  if (own !== undefined && own !== OLD_DEFAULTS && own !== PUBLIC_DEFAULTS) return { document: given };
  const { job: stored, cluster: formed } = await lookupOf(context, request)(name);
  // A request can arrive while the cluster is being formed from this server's settings.
  const cluster = formed ?? { settings: context.firstSettings, featureLevel: levelOf('corrected-defaults') };
  const { settings, featureLevel } = cluster;
  const isSwitched = featureLevel >= levelOf('corrected-defaults');
  const assumed = isSwitched
    ? { assumesKept: keptFieldsOf(stored, settings) }
    : { ...(own !== PUBLIC_DEFAULTS && { assumesDefaults: true as const }) };
  if (!isSwitched && keepsOldDefaults(cluster, stored, own)) return { document: given, assumed };

  const isWhole = isExported(fields);
  if (own === OLD_DEFAULTS && stored === null && !isWhole) throw oldDefaultsError(name);
  const before = stored && migratedJob(stored, settings);
  const kept = before === null ? {} : valuesToKeep(before, fields);
  const hasTargets = hasDefaultTargets(settings);
  const stated =
    before === null && isWhole ? withPreviousMeaning(fields, hasNumberOfTargets(settings)) : withValues(fields, kept);
  // A job that got one node by default stays there if the cluster's default changes.
  const keepsOneTarget = before?.targets === 1 && fields['targets'] !== null;
  const document = withDefaultValues(stated, hasTargets && !keepsOneTarget);
  if (isBlank(stated['pipefail']) && document['pipefail'] === true) await checkPipeline(name, document, before);
  if (isSwitched && isBlank(stated['errexit']) && document['errexit'] === true)
    await checkScript(name, document, before);
  const errexit = isSwitched ? {} : { errexit: stated['errexit'] ?? null };
  return {
    document: { ...document, ...errexit, defaults: PUBLIC_DEFAULTS },
    stamp: { defaults: isSwitched ? CURRENT_DEFAULTS : PUBLIC_DEFAULTS },
    assumed,
    keptFields: Object.keys(kept),
    choosesMatch: isSwitched && isBlank(stated['after_match']),
    warnings: before !== null && isWhole && hasLeftoverRule(before, fields) ? [LEFTOVER_RULE] : [],
  };
}

/** Below feature level 18, a job stays with the old set of defaults, so that all servers change together. */
function keepsOldDefaults({ settings }: Cluster, stored: Job | null, own: number | undefined): boolean {
  return own !== PUBLIC_DEFAULTS && (stored?.defaults ?? own ?? settings.defaults ?? OLD_DEFAULTS) === OLD_DEFAULTS;
}

/** Whether `default-targets` is a number. Unlike `all`, that also decides for the jobs of other schedulers. */
export function hasNumberOfTargets({ defaultTargets }: MigrationSettings): boolean {
  return defaultTargets !== 'all';
}

function oldDefaultsError(name: string): CodedError {
  const message = `is no longer supported: ${OLD_DEFAULTS_REMEDY}`;
  return invalid(jobSubject(name), [{ field: 'defaults', value: OLD_DEFAULTS, allowed: 'none', message }]);
}

/** Refuses a new command in which the default `pipefail` could change a branch. */
async function checkPipeline(name: string, document: JsonMap, before: Job | null): Promise<void> {
  const line = shellLineOf(document);
  if (before?.pipefail === true && shellLineOf(decidingFields(before)) === line) return;
  const refusal = await pipefailRefusal(line, 'true');
  if (refusal !== undefined) throw invalid(jobSubject(name), [refusal]);
}

/** Refuses a new script in which the default `errexit` would skip commands. */
async function checkScript(name: string, document: JsonMap, before: Job | null): Promise<void> {
  const [line, config] = [shellLineOf(document), document['executor_config'] ?? null];
  const hasCodes = isJsonMap(config) && !isBlank(config['success_exit_codes']);
  const gainsCodes = hasCodes && isBlank(before?.executorConfig?.['success_exit_codes']);
  if (before?.errexit === true && shellLineOf(decidingFields(before)) === line && !gainsCodes) return;
  const refusal = await errexitRefusal(line, hasCodes);
  if (refusal !== undefined) throw invalid(jobSubject(name), [refusal]);
}

const LEFTOVER_RULE =
  'clock_change was a default for the previous version, but not for this one: remove it unless you want it';

/** For a job that was read, edited and sent back whole. */
function hasLeftoverRule(before: Job, after: JsonMap): boolean {
  if (isBlank(after['clock_change']) || hasFixedHours(after)) return false;
  return !(
    'clock_change' in withoutDstRule({ ...decidingFields(before), clock_change: after['clock_change'] ?? null })
  );
}

/**
 * Calls `save` again if the leader refuses what it has assumed about the stored job; `save` must then prepare its jobs
 * again. The leader does not remember this refusal, so every try can use the same request ID.
 */
export async function retryOnStaleDefaults<Saved>(
  { backend }: ApiContext,
  save: (isRetry: boolean) => Promise<Saved>,
): Promise<Saved> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await save(tries > 1);
    } catch (error) {
      if (tries === TRIES_MAX || !isStaleDefaults(error)) throw error;
    }
    await backend.catchUp();
  }
}

export function isStaleDefaults(error: unknown): boolean {
  return error instanceof CodedError && error.reason === 'stale-job';
}

export function lookupOf(context: ApiContext, request: ApiRequest): JobLookup {
  const lookup = lookups.get(request) ?? context.backend.jobs.lookup();
  lookups.set(request, lookup);
  return lookup;
}

/** Whether the document is a whole response of Carillon or Dkron, which describes a job that has run elsewhere. */
function isExported({ id, success_count: successes }: JsonMap): boolean {
  return typeof id === 'string' && id !== '' && successes !== undefined;
}
