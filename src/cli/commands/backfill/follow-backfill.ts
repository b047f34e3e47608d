/** Reads the results of a backfill on the server as they arrive. */
import type { BackfillTimeJson, WholeBackfill } from '../../../api/backfills/schemas.ts';
import { formatTime } from '../common/output.ts';
import { answerOf, type Session } from '../common/session.ts';

/** A change of state between two requests is noticed this late. */
const WAIT = '2s';

/** Passes each result to `onPage` once, and returns the last page. Unless `waits`, stops at the newest result. */
export async function followBackfill(
  { ask }: Session,
  id: string,
  waits: boolean,
  onPage: (page: WholeBackfill) => void | Promise<void>,
): Promise<WholeBackfill> {
  for (let skip = 0; ;) {
    // After a failover, another server may not have the backfill yet.
    const query = { skip: String(skip), ...(waits && { wait: WAIT, consistent: 'true' }) };
    const page = answerOf(await ask({ operation: 'backfill', id, query }));
    await onPage(page);
    skip += page.results.length;
    const { active, left } = page.counts;
    if (skip >= page.total - active - left && (!waits || page.finished_at !== null)) return page;
  }
}

export function printTime({ print, isJson }: Session, time: BackfillTimeJson, zone: string): void {
  const { scheduled_at: at, run, state, workflow, workflow_state: workflowState } = time;
  const whole = workflowState === undefined ? '' : `  workflow run ${workflow}: ${workflowState}`;
  const skipped =
    time.skipped_steps === undefined
      ? ''
      : `  skipped for an overlap: ${time.skipped_steps.join(', ') || 'other jobs'}`;
  print(
    `${isJson ? JSON.stringify(time) : `${formatTime(Date.parse(at), zone)}  ${state}  ${run}${whole}${skipped}`}\n`,
  );
}
