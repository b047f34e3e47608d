import { type OperationDefinition, param } from '../operation-definition.ts';
import type { QueryParser } from '../query-parsers.ts';
import { CHECK_NAMES, CHECKS, type CheckName, DIAGNOSIS, GROUPS } from './schemas.ts';

const NAMES: readonly string[] = [...CHECK_NAMES, ...GROUPS];
/** Scripts may still skip the checks that 0.17 had. */
const REMOVED_CHECKS: readonly string[] = ['payloads', 'defaults'];

/** A group stands for all its checks. */
export const checkList: QueryParser<readonly CheckName[]> = {
  allowed: `one or more of ${NAMES.join(', ')}, separated by commas`,
  read(text) {
    const names = text.split(',').map((name) => name.trim());
    if (!names.every((name) => NAMES.includes(name) || REMOVED_CHECKS.includes(name))) return undefined;
    return CHECK_NAMES.filter((check) => names.includes(check) || names.includes(CHECKS[check]));
  },
};

export const DOCTOR_OPERATIONS = {
  doctor: {
    does: 'checks whether the cluster would survive the loss of any one machine, and is ready for production',
    role: 'viewer',
    http: ['GET /v1/doctor'],
    nats: 'cluster.doctor',
    query: { skip: param(checkList, 'checks or groups of checks to skip') },
    answer: DIAGNOSIS,
  },
} as const satisfies Record<string, OperationDefinition>;
