/**
 * Applies `--literal-payloads` to the operations whose payloads could always refer to secrets. Any other way to enqueue
 * is literal whatever the setting, and calls `literalOverrides` itself.
 */
import { isAtLeast } from '../../jobs/role.ts';
import type { SuppliedOverrides } from '../../jobs/run.ts';
import { literalOverrides, unescapedOverrides } from '../../jobs/runs/literal-overrides.ts';
import { secretsOfCaller } from '../../jobs/secrets/referenced-secrets.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import { insufficientRole } from '../access/authorize.ts';
import { coversSecret } from '../access/scope.ts';
import { checkJson } from '../json.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import type { RequestFields } from './overrides.ts';

/** Returns the overrides to store for `job`. `parsed` is what `parseOverrides` made of `requested`. */
export function admitOverrides(
  context: ApiContext,
  { rights }: ApiRequest,
  { job, requested }: { readonly job: string; readonly requested: RequestFields },
  parsed: SuppliedOverrides,
): SuppliedOverrides {
  const { payload = null, inputs } = requested;
  const literal = literalOverrides(parsed, Object.keys(inputs ?? {}));
  if (context.payloads.isLiteral) return literal;
  checkJson({ payload }, 'nowhere');
  if (literal === parsed) return parsed;
  const names = secretsOfCaller(parsed);
  // A lower role could reveal a secret by putting it into a payload.
  if (names.length > 0 && rights !== undefined && !isAtLeast(rights.role, 'operator')) {
    const hint = `. To pass it as literal text, write $secret:${names[0]}`;
    throw insufficientRole(rights, `'run' with secret:${names[0]}`, 'operator', hint);
  }
  const inVariables = secretsOfCaller(literal);
  const secret = names.find((name) => !inVariables.includes(name));
  const limits = rights?.token?.value.limits;
  // A request beyond the token's scope is refused when it is submitted.
  if (secret !== undefined && (limits === undefined || names.every((name) => coversSecret(limits, name))))
    logFirstReference(context, job, secret);
  return parsed;
}

/** Returns the run with the payload that a caller of this server would send to enqueue it again. */
export function runAsSupplied({ payloads }: ApiContext, run: RunView): RunView {
  return payloads.isLiteral && run.change !== undefined ? { ...run, change: unescapedOverrides(run.change) } : run;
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
