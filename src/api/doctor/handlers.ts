/** The handler of `carillon doctor`: gathers the facts, and applies the rules. */
import { CodedError } from '../../base/errors.ts';
import { isCorruptionError } from '../../store/open-error.ts';
import { readFields } from '../query.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { unhealed } from './damage-rule.ts';
import { DOCTOR_OPERATIONS } from './definitions.ts';
import { diagnosisOf, type Result, unknown } from './findings.ts';
import { gatherFacts } from './gather-facts.ts';
import { GO_LIVE_RULES } from './go-live-rules.ts';
import type { CheckName } from './schemas.ts';
import { SURVIVAL_RULES } from './survival-rules.ts';

export const DOCTOR_HANDLERS = { doctor: diagnose };

const RULES = { ...SURVIVAL_RULES, ...GO_LIVE_RULES };

async function diagnose(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { skip = [] } = readFields(DOCTOR_OPERATIONS.doctor.query, request.query);
  return { status: 200, headers: {}, body: diagnosisOf(await examine(context, request), skip) };
}

async function examine(context: ApiContext, request: ApiRequest): Promise<(check: CheckName) => readonly Result[]> {
  if (request.rights?.token?.value.limits !== undefined)
    return () => [unknown('this token is restricted to some jobs or nodes', 'Use a token without restrictions.')];
  try {
    const facts = await gatherFacts(context, request);
    return (check) => RULES[check](facts);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const unchecked = unknown(error.message, 'See carillon health for this server, or ask another one.');
    return (check) => [check === 'disks' && isCorruptionError(error) ? unhealed(error.message) : unchecked];
  }
}
