/** Finds the warnings for a backfill before it starts. */
import type { BackfillCheck } from '../../../api/backfills/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { openZones } from '../../../jobs/schedule/time/system-zones.ts';
import type { JsonMap } from '../../../jobs/values/field-types.ts';
import { answerOf, type Document, type Session, withoutWarnings } from '../common/session.ts';

/** Returns undefined if the server is too old to check a backfill, or the token may not start one. */
export async function checkBackfill(
  session: Session,
  name: string,
  request: object,
): Promise<BackfillCheck | undefined> {
  try {
    // Without retries: over NATS, an older server does not respond at all.
    const reply = await withoutWarnings(session)({ operation: 'backfill-check', name, body: JSON.stringify(request) });
    return answerOf(reply);
  } catch (error) {
    if (!(error instanceof CodedError) || (error.code === 'invalid' && 'inputs' in request)) throw error;
    return undefined;
  }
}

/** The warnings that need no server. Imports on demand, so that other commands do not load the job parser. */
export async function localWarnings(document: Document, runsAtOnce: number): Promise<readonly string[]> {
  const { readCheckedJob } = await import('../../../api/jobs/job-document.ts');
  const { backfillWarnings } = await import('../../../jobs/field-warnings.ts');
  const job = readCheckedJob(document as JsonMap, { zones: openZones(), defaultZone: 'UTC', nowMs: Date.now() });
  return backfillWarnings(job, runsAtOnce);
}
