/** The values that a job's `defaults` give to the fields that it omits. */
import { RELEASED_DEFAULTS, resolveDefaults, withoutImplied } from '../../src/jobs/defaults.ts';
import type { JsonMap } from '../../src/jobs/values/field-types.ts';
import { hasDefaultTargets, type Settings } from '../api/settings.ts';
import { type Document, definitionOf, valueAt, withValue } from '../format/job-document.ts';

/** States `defaults` even if it is 2026, so that a copy does not get those of the cluster. */
export function editableDefinition(job: Document, settings: Settings): Document {
  const stated: Document = { ...definitionOf(job), defaults: job['defaults'] ?? RELEASED_DEFAULTS };
  const document = withoutImplied(stated as JsonMap);
  return hasDefaultTargets(settings) ? withValue(document, 'targets', stated['targets']) : document;
}

/** Returns what the server would store at `path` if that were left empty. `document` must have `defaults`. */
export function impliedValue(document: Document, path: string, settings: Settings | undefined): unknown {
  if (path === 'defaults') return document['defaults'];
  const context = { isSupported: true, hasDefaultTargets: settings !== undefined && hasDefaultTargets(settings) };
  return valueAt(resolveDefaults(withValue(document, path, undefined) as JsonMap, context).document, path);
}
