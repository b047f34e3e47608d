/** Has the server validate the draft as the user types, and say when and where it would run. */
import { useQuery } from '@tanstack/react-query';
import type { Check, Effects } from '../../src/api/job-schemas.ts';
import { ApiError, fetchJson } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { type Document, isWithin } from '../format/job-document.ts';
import { useDebounced } from '../format/time.ts';

export interface JobCheck {
  /** The document that was checked, which lags behind the draft. */
  readonly document: Document;
  /** Only for a valid job. */
  readonly answer?: Check;
  readonly refusal?: ApiError;
  /** These are known even if unrelated fields are invalid. */
  readonly timing?: Check | undefined;
  readonly recipients?: Effects['recipients'] | undefined;
  readonly receivers?: Effects['receivers'] | undefined;
}

export interface LiveCheck extends JobCheck {
  readonly isCurrent: boolean;
  /** Why the server could not check the draft. */
  readonly error: Error | null;
}

export function useJobCheck(document: Document): LiveCheck {
  const { caller, isLimited } = usePermissions();
  const text = JSON.stringify(document);
  const settled = useDebounced(text);
  const { data, error, isPlaceholderData } = useQuery({
    queryKey: ['check', settled],
    enabled: caller !== undefined,
    queryFn: ({ signal }) => checkDraft(settled, isLimited, signal),
    // Nodes and receivers change, so an earlier result must not be reused.
    gcTime: 0,
  });
  return { document, ...data, error, isCurrent: data !== undefined && !isPlaceholderData && settled === text };
}

const TIMING_FIELDS = [
  ...['schedule', 'timezone', 'starts_at', 'expires_at', 'parent_job', 'after', 'after_any'],
  ...['calendars', 'on_closed', 'clock_change', 'jitter', 'max_runs', 'blackout'],
];
const RECIPIENT_FIELDS = ['notify', 'owner_email', 'metadata', 'must_start_within', 'must_succeed_by'];

async function checkDraft(text: string, isScoped: boolean, signal: AbortSignal): Promise<JobCheck> {
  const document = JSON.parse(text) as Document;
  const result = await requestCheck(text, signal);
  if (!(result instanceof ApiError)) return { ...result.effects, document, answer: result, timing: result };

  const validPart = (...fields: readonly string[]): Document | undefined =>
    result.faults.some(({ field }) => fields.some((own) => isWithin(field, own)))
      ? undefined
      : Object.fromEntries(fields.map((field) => [field, document[field]]));
  const name = document['name'] ? validPart('name') : undefined;
  // A made-up name is outside a token's scope, and the server would record a denial.
  if (result.faults.length === 0 || (isScoped && name === undefined)) return { document, refusal: result };
  const [timing, recipients] = [validPart(...TIMING_FIELDS), validPart(...RECIPIENT_FIELDS)];
  const minimalJob = { name: 'new', schedule: '@daily', command: 'true', ...name, ...validPart('tags') };
  const partial = await requestCheck(JSON.stringify({ ...minimalJob, ...timing, ...recipients }), signal);
  if (partial instanceof ApiError) return { document, refusal: result };
  return {
    document,
    refusal: result,
    timing: timing && partial,
    recipients: recipients && partial.effects?.recipients,
    receivers: partial.effects?.receivers,
  };
}

/** Returns a refusal as data, so that it stays visible until the next response arrives. */
async function requestCheck(body: string, signal: AbortSignal): Promise<Check | ApiError> {
  try {
    return (await fetchJson<Check>('/v1/check?effects=true', { method: 'POST', body, signal })).body;
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) return error;
    throw error;
  }
}
