import { LABELS, type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, plain } from '../query-parsers.ts';
import { ATTENTION } from './schemas.ts';

export const ATTENTION_OPERATIONS = {
  attention: {
    does: 'lists the current problems of jobs, queues and workflows',
    role: 'viewer',
    http: ['GET /v1/attention'],
    nats: 'job.attention',
    query: {
      job: param(plain, 'only this job'),
      metadata: LABELS,
      limit: param(numberUpTo(1_000), 'number of items, at most 1000; default: 100'),
    },
    answer: ATTENTION,
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
