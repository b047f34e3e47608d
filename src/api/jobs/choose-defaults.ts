/** Decides which set of defaults a job that is being saved gets, and adds their values to its document. */

import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { LATEST_DEFAULTS, leftoverWarnings, RELEASED_DEFAULTS, resolveDefaults } from '../../jobs/defaults.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import { type DesiredJob, STALE_DEFAULTS_MESSAGE } from '../../scheduler/state/model/intent.ts';
import { hasDefaultTargets } from '../../scheduler/state/model/settings.ts';
import { DEFAULTS_MARKER } from '../job-json.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { notStoredWarning } from './dropped-fields.ts';
import { writeDocument } from './job-diff.ts';
import type { JobLookup } from './job-lookup.ts';
import { withFieldNames } from './unknown-fields.ts';

interface Chosen extends Pick<DesiredJob, 'assumesDefaults'> {
  readonly document: Json;
  readonly warnings: readonly string[];
}

/** How often to try a save while other requests keep changing the defaults that it assumes. */
const TRIES_MAX = 5;

/** The jobs of a list share one lookup. */
const lookups = new WeakMap<ApiRequest, JobLookup>();

export async function withJobDefaults(context: ApiContext, request: ApiRequest, given: Json): Promise<Chosen> {
  const fields = isJsonMap(given) ? withFieldNames(given) : undefined;
  const name = fields?.['name'] ?? request.name;
  if (fields === undefined || typeof name !== 'string') return { document: given, warnings: [] };
  const { job: stored, cluster } = await lookupOf(context, request)(name);
  const own = ownDefaults(fields);
  // Any lookup may be outdated, even that of a server that believes it leads, so the leader checks the choice.
  const assumed = own === null ? { assumesDefaults: true as const } : {};
  // A request can arrive while the cluster is being formed from this server's settings.
  const { settings, featureLevel } = cluster ?? {
    settings: context.firstSettings,
    featureLevel: levelOf('job-defaults'),
  };
  const defaults = own ?? stored?.defaults ?? (isExported(fields) ? null : settings.defaults);
  if (Number(defaults) !== LATEST_DEFAULTS) return { document: given, warnings: [], ...assumed };

  const isSupported = featureLevel >= levelOf('job-defaults');
  const keepsOneTarget = stored?.defaults === LATEST_DEFAULTS && stored.targets === 1 && fields['targets'] !== null;
  const { document, unset } = resolveDefaults(
    { ...fields, defaults: defaults ?? null },
    { isSupported, hasDefaultTargets: !keepsOneTarget && hasDefaultTargets(settings) },
  );
  const wasRead = stored?.defaults === LATEST_DEFAULTS && isExported(fields);
  const leftovers = wasRead ? leftoverWarnings(writeDocument(stored) as JsonMap, fields) : [];
  if (isSupported) return { document, warnings: leftovers, ...assumed };
  const warnings = [
    `${notStoredWarning(context, 'defaults', levelOf('job-defaults'))}, with --defaults ${LATEST_DEFAULTS}`,
    ...unset.map((what) => `cannot set the default "${what}"`),
  ];
  return { document: { ...document, defaults: RELEASED_DEFAULTS }, warnings: [warnings.join('; ')] };
}

/**
 * Calls `save` again if the leader refuses the defaults that it has assumed; `save` must then prepare its jobs again.
 * The leader does not remember this refusal, so every try can use the same request ID.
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
  return error instanceof CodedError && error.message === STALE_DEFAULTS_MESSAGE;
}

/** A caller that does not know `description` cannot mean to remove it. */
export async function withKeptDescription(context: ApiContext, request: ApiRequest, given: Json): Promise<Json> {
  if (request.dropsDescription !== true || !isJsonMap(given)) return given;
  const { name = request.name, description } = withFieldNames(given);
  if (typeof name !== 'string' || description !== undefined) return given;
  const { job } = await lookupOf(context, request)(name);
  return job?.description ? { ...given, description: job.description } : given;
}

function lookupOf(context: ApiContext, request: ApiRequest): JobLookup {
  const lookup = lookups.get(request) ?? context.backend.jobs.lookup();
  lookups.set(request, lookup);
  return lookup;
}

export function ownDefaults({ defaults, warnings }: JsonMap): Json {
  return defaults ?? (Array.isArray(warnings) && warnings.includes(DEFAULTS_MARKER) ? LATEST_DEFAULTS : null);
}

/** Whether the document is a whole response of Carillon or Dkron. These omit `defaults` if the job has the released ones. */
function isExported({ id, success_count: successes }: JsonMap): boolean {
  return typeof id === 'string' && id !== '' && successes !== undefined;
}
