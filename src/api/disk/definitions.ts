import type { OperationDefinition } from '../operation-definition.ts';
import { DISK_USAGE } from './schemas.ts';

export const DISK_OPERATIONS = {
  'disk-usage': {
    does: "shows this server's free disk space, and estimates for the 20 jobs that use the most",
    role: 'viewer',
    http: ['GET /v1/cluster/disk'],
    nats: 'cluster.disk',
    answer: DISK_USAGE,
  },
} as const satisfies Record<string, OperationDefinition>;
