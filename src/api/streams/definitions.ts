import { type OperationDefinition, param } from '../operation-definition.ts';
import type { QueryParser } from '../query-parsers.ts';
import { STREAM_RANGES } from './schemas.ts';

const sequences: QueryParser<{ readonly from: number; readonly to: number } | 'all'> = {
  allowed: 'a sequence number, a range such as 5-29, or all',
  read(given) {
    if (given === 'all') return given;
    const [, from, to = from] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(given) ?? [];
    return Number(from) <= Number(to) ? { from: Number(from), to: Number(to) } : undefined;
  },
};

const WRITE = {
  role: 'operator',
  query: { range: param(sequences, 'the messages to select among the recorded ranges; required') },
  answer: STREAM_RANGES,
  changes: 'runs',
} as const;

export const RANGE_OPERATIONS = {
  ranges: {
    does: "lists the ranges of a job's JetStream messages that started no run",
    role: 'viewer',
    http: ['GET /v1/jobs/:job/ranges'],
    nats: 'job.ranges',
    answer: STREAM_RANGES,
    isRead: true,
  },
  'ranges-run': {
    ...WRITE,
    does: 'starts one run for each message of the recorded ranges that the stream still has',
    http: ['POST /v1/jobs/:job/ranges/run'],
    nats: 'job.ranges-run',
    status: 202,
  },
  'ranges-dismiss': {
    ...WRITE,
    does: 'dismisses recorded ranges, so that they stop running and need no attention',
    http: ['POST /v1/jobs/:job/ranges/dismiss'],
    nats: 'job.ranges-dismiss',
  },
} as const satisfies Record<string, OperationDefinition>;
