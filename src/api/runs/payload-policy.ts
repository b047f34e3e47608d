/**
 * Applies `--literal-payloads` to the operations whose payloads could always refer to secrets. Any other way to enqueue
 * is literal whatever the setting, and calls `withLiteralInputs` itself.
 */

import type { Job } from '../../jobs/job.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import {
  mapInputs,
  overridesMentionSecrets,
  readReferences,
  withEscapedPayload,
  withLiteralInputs,
} from '../../jobs/secrets/payload-references.ts';
import { secretsOfCaller } from '../../jobs/secrets/referenced-secrets.ts';
import { resolveOptions, unescapeExactly } from '../../jobs/secrets/references.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import { insufficientRole } from '../access/authorize.ts';
import { coversSecret } from '../access/scope.ts';
import { checkJson } from '../json.ts';
import { invalid } from '../problem.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import type { RequestFields } from './overrides.ts';
import { fitsInRow } from './store-payload.ts';

/** Returns the overrides to store for `job`. `parsed` is what `parseOverrides` made of `requested`. */
export function admitOverrides(
  context: ApiContext,
  { rights }: ApiRequest,
  job: Job,
  requested: RequestFields,
  parsed: RunOverrides,
): RunOverrides {
  if (context.payloads.isLiteral) return withLiteralInputs(parsed);
  checkJson({ payload: requested['payload'] ?? null }, 'nowhere');
  if (!overridesMentionSecrets(parsed)) return parsed;
  const change = readReferences(parsed);
  const names = secretsOfCaller(change);
  // A lower role could reveal a secret by putting it into a payload.
  if (names.length > 0 && rights !== undefined && !isAtLeast(rights.role, 'operator')) {
    const hint = `. To pass it as literal text, write $secret:${names[0]}`;
    throw insufficientRole(rights, `'run' with secret:${names[0]}`, 'operator', hint);
  }
  // Nodes unpack a stored payload after they have resolved secrets.
  if (change.hasReferences === true && !fitsInRow(job, change)) {
    const allowed = `secret references in up to ${RUN_OVERRIDES_BYTES_MAX} bytes; write $secret:NAME for literal text`;
    const fault = { field: 'payload', value: null, allowed, message: 'is too large to refer to a secret' };
    throw invalid(`the run of job ${job.name}`, [fault]);
  }
  const inVariables = secretsOfCaller(withLiteralInputs(parsed));
  const secret = names.find((name) => !inVariables.includes(name));
  const limits = rights?.token?.value.limits;
  // A request beyond the token's scope is refused when it is submitted.
  if (secret !== undefined && (limits === undefined || names.every((name) => coversSecret(limits, name))))
    logFirstReference(context, job.name, secret);
  return change;
}

/** Returns the run with the payload that a caller of this server would send to enqueue it again. */
export function runAsSupplied({ payloads }: ApiContext, run: RunView): RunView {
  const { change } = run;
  if (change === undefined || !overridesMentionSecrets(change)) return run;
  // Next to a reference, escapes are needed to tell text from it.
  if (!payloads.isLiteral || secretsOfCaller(change).length > 0)
    return { ...run, change: withEscapedPayload(change.acceptedFor ?? '', change) };
  const { executor = '', executorConfig: config } = change;
  const options = config && { executorConfig: resolveOptions(executor, config, () => '') };
  return { ...run, change: { ...mapInputs(change, unescapeExactly), ...options } };
}

/** At this number, all jobs are forgotten, and each is logged once more. */
const LOGGED_JOBS_MAX = 10_000;

function logFirstReference({ payloads: { loggedJobs }, log }: ApiContext, job: string, secret: string): void {
  if (loggedJobs.has(job)) return;
  if (loggedJobs.size >= LOGGED_JOBS_MAX) loggedJobs.clear();
  loggedJobs.add(job);
  log.warn('a payload refers to a secret: if payloads contain untrusted text, set --literal-payloads', {
    job,
    reference: `secret:${secret}`,
  });
}
