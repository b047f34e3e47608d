/**
 * Queries nodes for the live status of active executions, which is not stored: their progress, and any process that
 * keeps the output open after the main process has exited.
 */
import type { OutputPart } from '../../executors/executor.ts';
import type { ExecutionView } from '../../scheduler/state/model/views.ts';
import type { ApiContext } from '../request.ts';
import { isOpen } from '../view-json.ts';

/** Newer executions are not queried: most finish within this time. */
const MIN_AGE_MS = 2_000;
/** Executions queried per response. */
const QUERIED_MAX = 50;
/** An unreachable node must not delay the response. */
const TIMEOUT_MS = 500;

export type LiveStatus = Pick<OutputPart, 'waitsFor' | 'progress'>;

/** Keyed by execution ID. Executions with nothing to report are omitted. */
export async function fetchLiveStatus(
  { backend, clock }: Pick<ApiContext, 'backend' | 'clock'>,
  views: readonly ExecutionView[],
): Promise<ReadonlyMap<string, LiveStatus>> {
  const statuses = new Map<string, LiveStatus>();
  const untilMs = clock.now() - MIN_AGE_MS;
  const queried = views.filter(({ state, assignedMs }) => isOpen(state) && assignedMs <= untilMs).slice(0, QUERIED_MAX);
  if (queried.length === 0) return statuses;
  const answers = queried.map(async ({ id, node }) => {
    // Read past the end: only the status is needed.
    const wanted = { execution: id, from: Number.MAX_SAFE_INTEGER, bytesMax: 0, waitMs: 0 };
    const { waitsFor, progress } = (await backend.outputPart(node, wanted)) ?? {};
    const status = { ...(waitsFor && { waitsFor }), ...(progress && { progress }) };
    if (Object.keys(status).length > 0) statuses.set(id, status);
  });
  await new Promise<void>((resolve) => {
    const timer = clock.after(TIMEOUT_MS, resolve);
    void Promise.allSettled(answers).then(() => {
      timer.cancel();
      resolve();
    });
  });
  return new Map(statuses);
}
