import type { RunWithResult } from './list-runs.ts';

const PAGE_BYTES = 2 * 1024 * 1024;

/**
 * Bounds the payloads, headers and results that one page of runs holds in memory. Call the result with each run: it returns
 * true once the page is full, so a page exceeds the budget by at most one run.
 */
export function pageBudget(loadsStored: boolean): (item: RunWithResult) => boolean {
  let bytes = 0;
  return ({ run: { change: overrides, options }, success }) => {
    bytes += success?.result?.length ?? 0;
    bytes += Buffer.byteLength(overrides?.payload ?? '') + (loadsStored ? (overrides?.storedPayload?.bytes ?? 0) : 0);
    for (const value of Object.values(options?.headers ?? {})) bytes += value.length;
    return bytes >= PAGE_BYTES;
  };
}
