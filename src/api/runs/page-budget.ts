import type { AttemptView, ListedRun } from '../../scheduler/state/model/views.ts';

export interface RunWithResult extends ListedRun {
  /** The last attempt of a successful run. */
  readonly success?: AttemptView | undefined;
}

const PAGE_BYTES = 2 * 1024 * 1024;

/**
 * Bounds the payloads, headers, results and output that one page of runs holds in memory. Call the result with each
 * run: it returns true once the page is full, so a page exceeds the budget by at most one run.
 */
export function pageBudget(loadsStored: boolean): (item: RunWithResult) => boolean {
  let bytes = 0;
  return ({ run: { change: overrides, options }, success, telling }) => {
    bytes += (success?.result ?? telling?.outputTail)?.length ?? 0;
    bytes += Buffer.byteLength(overrides?.payload ?? '') + (loadsStored ? (overrides?.storedPayload?.bytes ?? 0) : 0);
    for (const value of Object.values(options?.headers ?? {})) bytes += value.length;
    return bytes >= PAGE_BYTES;
  };
}
