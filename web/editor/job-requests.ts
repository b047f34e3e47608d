/** Loads, saves and starts the job that is being edited. */
import type { Job } from '../../src/api/job-schemas.ts';
import { messageOf } from '../../src/base/errors.ts';
import { ApiError, encodeSegment, fetchJson, fetchResponse, isOutcomeUnknown } from '../api/client.ts';
import type { Started } from '../api/queries.ts';
import { hasDefaultTargets, type Settings } from '../api/settings.ts';
import type { Document } from '../format/job-document.ts';
import { runPath } from '../runs/run-again.ts';
import { type BaseVersion, bodyToSave, openJob } from './definition.ts';

export async function readJob(name: string, signal?: AbortSignal): Promise<BaseVersion> {
  try {
    const response = await fetchResponse(`/v1/jobs/${encodeSegment(name)}`, signal === undefined ? {} : { signal });
    const { body: settings } = await fetchJson<Settings>('/v1/settings');
    return openJob(await response.text(), hasDefaultTargets(settings));
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return { document: {}, index: null };
    throw error;
  }
}

export interface Saving {
  readonly document: Document;
  readonly base: BaseVersion;
  readonly runsNow: boolean;
}

export type SaveResult =
  /** `path` is the page to show next. */
  | { readonly type: 'saved'; readonly path: string; readonly message: string; readonly error?: string }
  /** The stored version has no index if the job was deleted. */
  | { readonly type: 'conflict'; readonly stored: BaseVersion };

export async function saveJob({ document, base, runsNow }: Saving): Promise<SaveResult> {
  const isNew = isNewJob(document, base);
  const headers = isNew ? { 'If-None-Match': '*' } : { 'If-Match': `"${base.index}"` };
  try {
    const { body } = await fetchJson<Job>('/v1/jobs', { method: 'POST', body: bodyToSave(document, base), headers });
    const { name } = body;
    const saved = { type: 'saved', path: `/jobs/${encodeSegment(name)}`, message: `${name} was saved.` } as const;
    return runsNow ? { ...saved, ...(await startRun(name)) } : saved;
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 412) throw error;
    if (isNew) throw nameTakenError(String(document['name']));
    return { type: 'conflict', stored: await readJob(String(document['name'])) };
  }
}

/** Changing the name creates a new job. */
export function isNewJob(document: Document, { document: before, index }: BaseVersion): boolean {
  return index === null || document['name'] !== before['name'];
}

/** Does not throw, because the job has been saved by then. */
async function startRun(
  name: string,
): Promise<{ readonly path?: string; readonly message?: string; readonly error?: string }> {
  try {
    const { body } = await fetchJson<Started>(`/v1/jobs/${encodeSegment(name)}/run?wait=false`, { method: 'POST' });
    return body.run === undefined ? {} : { path: runPath(name, body.run.id) };
  } catch (error) {
    const outcome = isOutcomeUnknown(error) ? 'may not have started' : 'did not start';
    return { message: `${name} was saved, but ${outcome}: `, error: messageOf(error) };
  }
}

function nameTakenError(name: string): ApiError {
  const message = `A job named ${name} already exists`;
  return new ApiError(412, message, { errors: [{ field: 'name', value: name, message, allowed: 'an unused name' }] });
}
