/** The error for a run that cannot be found, which tells an expired run from one that never existed. */
import { CodedError } from '../../base/errors.ts';
import { quotedName } from '../problem.ts';
import type { ApiContext } from '../request.ts';

/** `job` is the job that the request specified, or ''. */
export async function unknownRun({ backend }: ApiContext, id: string, job = ''): Promise<CodedError> {
  const whose = job === '' ? 'there is' : `job ${quotedName(job)} has`;
  const unknown = `${whose} no run ${quotedName(id)}`;
  const owner = await backend.runs.jobOfExpired(id);
  if (owner === undefined || (job !== '' && owner !== job))
    return new CodedError('not-found', unknown, { reason: 'unknown-name', subject: { kind: 'run', name: id } });
  const fields = 'keep_results_for, keep_failures_for, keep_runs';
  const message = `${unknown} any more: it has expired (see ${fields} of job ${quotedName(owner)}), or was deleted`;
  return new CodedError('not-found', message, { reason: 'expired' });
}
