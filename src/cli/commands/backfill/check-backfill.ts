/** Finds the warnings for a backfill before it starts. */
import type { BackfillCheck } from '../../../api/backfills/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { openZones } from '../../../jobs/schedule/time/system-zones.ts';
import type { JsonMap } from '../../../jobs/values/field-types.ts';
import { answerOf, type Document, type Session, withoutWarnings } from '../common/session.ts';

/** Returns undefined if the check fails, for example because the token may not start a backfill. */
export async function checkBackfill(
  session: Session,
  name: string,
  request: object,
): Promise<BackfillCheck | undefined> {
  try {
    const reply = await withoutWarnings(session)({ operation: 'backfill-check', name, body: JSON.stringify(request) });
    return answerOf(reply);
  } catch (error) {
    if (!(error instanceof CodedError) || (error.code === 'invalid' && 'inputs' in request)) throw error;
    return undefined;
  }
}

/** Throws unless the server knows, for every time, whether it has already run. */
export function refuseUnknown(name: string, check: BackfillCheck | undefined): void {
  if (check?.warning_reasons?.includes('unknown-result') === false) return;
  const why = check === undefined ? 'the server could not check them' : 'its older runs are no longer retained';
  throw new CodedError(
    'conflict',
    `these times of job ${name} may already have run, and ${why}. If you have not backfilled them before, or the work is safe to repeat, omit --refuse-unknown`,
  );
}

/** The warnings that need no server. Imports on demand, so that other commands do not load the job parser. */
export async function localWarnings(document: Document, runsAtOnce: number): Promise<readonly string[]> {
  const { readCheckedJob } = await import('../../../api/jobs/job-document.ts');
  const { backfillWarnings } = await import('../../../jobs/field-warnings.ts');
  const job = readCheckedJob(document as JsonMap, { zones: openZones(), defaultZone: 'UTC', nowMs: Date.now() });
  return backfillWarnings(job, runsAtOnce);
}
