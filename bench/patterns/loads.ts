/** The usage patterns. Each is a variation of the plain load. */
import { randomUUID } from 'node:crypto';
import { orderItems } from '../payloads/order.ts';

export interface Pattern {
  readonly title: string;
  readonly queues?: number;
  /** The number of slots of each queue's worker. */
  readonly slots?: number;
  readonly callers?: number;
  /** The maximum number of unfinished runs. */
  readonly backlog?: number;
  readonly logLines?: number;
  readonly progressReports?: number;
  /** The handler waits this long at each progress report, and before it returns. */
  readonly workMs?: number;
  readonly fails?: 'once' | 'permanently';
  readonly awaitsResult?: true;
  readonly result?: object;
  readonly options?: (sequence: number) => { delay?: number; priority?: number; key?: string };
}

export const PLAIN: Pattern = { title: 'plain: 32 callers, 32 slots, an empty handler' };

/** Keyed by their names in `--loads`. The three patterns that retain the most data come last. */
export const PATTERNS: Readonly<Record<string, Pattern>> = {
  plain: PLAIN,
  logs: { title: 'the handler logs five lines', logLines: 5 },
  progress: { title: 'three progress reports in 20 ms, 128 slots', progressReports: 3, workMs: 5, slots: 128 },
  wait: { title: 'callers wait for the result', awaitsResult: true },
  retry: { title: 'every run is retried once', fails: 'once' },
  slow: { title: 'a 200 ms handler, 1,000 slots', workMs: 200, slots: 1_000, backlog: 2_000 },
  'one-slot': { title: 'one slot (the default)', slots: 1 },
  'one-caller': { title: 'one caller', callers: 1 },
  delayed: { title: 'delays of 100 to 500 ms', options: (at) => ({ delay: 100 + (at % 400) }), backlog: 3_000 },
  priority: { title: 'nine priorities', options: (at) => ({ priority: 1 + (at % 9) }) },
  keys: { title: 'a deduplication key for each run', options: () => ({ key: randomUUID() }) },
  result: { title: '10 kB results', result: orderItems(10_000) },
  fail: { title: 'every run fails permanently', fails: 'permanently' },
  queues: { title: '50 queues with 4 slots each', queues: 50, slots: 4 },
};
