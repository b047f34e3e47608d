import type { StreamProgress } from '../../src/jobs/runs/stream-ledger.ts';

/** What a reader first writes for the empty stream ORDERS. */
export function newProgress(subjects: readonly string[] = ['>']): StreamProgress {
  const source = { stream: 'ORDERS', subjects, filterFrom: 1, initialLast: 0, restoredMs: 0 };
  return {
    cursor: { stream: 'ORDERS', sequence: 0, storedMs: 0 },
    ledger: { revision: 1, requests: 0, source, earlier: [], ranges: [] },
  };
}
