/**
 * Queries nodes for the live status of active executions, which is not stored: their progress, and any process that
 * keeps the output open after the main process has exited.
 */
import type { OutputPart } from '../executors/executor.ts';
import type { ExecutionView } from '../scheduler/state/views.ts';
import type { ApiContext } from './call.ts';
import { isOpen } from './views-json.ts';

/** Newer executions are not queried: most finish within this time. */
const YOUNG_MS = 2_000;
/** Executions queried per response. */
const ASKED_MAX = 50;
/** An unreachable node must not delay the response. */
const ANSWER_MS = 500;

export type Said = Pick<OutputPart, 'waitsFor' | 'progress'>;

/** Keyed by execution ID. Executions with nothing to report are omitted. */
export async function askOpen(
  { backend, clock }: Pick<ApiContext, 'backend' | 'clock'>,
  views: readonly ExecutionView[],
): Promise<ReadonlyMap<string, Said>> {
  const said = new Map<string, Said>();
  const untilMs = clock.now() - YOUNG_MS;
  const asked = views.filter(({ state, assignedMs }) => isOpen(state) && assignedMs <= untilMs).slice(0, ASKED_MAX);
  if (asked.length === 0) return said;
  const answers = asked.map(async ({ id, node }) => {
    // Read past the end: only the status is needed.
    const wanted = { execution: id, from: Number.MAX_SAFE_INTEGER, bytesMax: 0, waitMs: 0 };
    const { waitsFor, progress } = (await backend.outputPart(node, wanted)) ?? {};
    const news = { ...(waitsFor && { waitsFor }), ...(progress && { progress }) };
    if (Object.keys(news).length > 0) said.set(id, news);
  });
  await new Promise<void>((resolve) => {
    const timer = clock.after(ANSWER_MS, resolve);
    void Promise.allSettled(answers).then(() => {
      timer.cancel();
      resolve();
    });
  });
  return new Map(said);
}
