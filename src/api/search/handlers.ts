/**
 * A search is a scan by selector that also shows where the text matched. By default, its period includes every
 * overlapping run.
 */

import type { ListedRun } from '../../scheduler/state/model/views.ts';
import { invalidField, readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  jobWallClock,
  withWarnings,
} from '../request.ts';
import { writeListedRuns } from '../runs/listed-json.ts';
import { writeScanCursor } from '../runs/scan-cursor.ts';
import { visibilityFor } from '../runs/visibility.ts';
import { droppedNote } from '../selection/dropped-note.ts';
import { listedMatch } from '../selection/handlers.ts';
import { periodWarnings, readSelector, STEP_MS, scanRuns } from '../selection/scan.ts';
import type { TextHit } from '../selection/text-search.ts';
import { SEARCH_FILTERS, SEARCH_OPERATIONS } from './definitions.ts';

export const SEARCH_HANDLERS = { 'run-search': searchRuns };

const HITS_DEFAULT = 100;

async function searchRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const fields = readFields(SEARCH_OPERATIONS['run-search'].query, request.query);
  const { text, job, period, limit = HITS_DEFAULT, cursor = null } = fields;
  if (text === undefined) throw invalidField('text', '', 'the text to find', 'is required');
  const clock = await jobWallClock(context, job);
  const selector = readSelector(request.query, clock, SEARCH_FILTERS);
  const found: { readonly run: ListedRun; readonly hit: TextHit | undefined }[] = [];
  const page = await scanRuns(context, {
    selector: period === 'selector' ? selector : { ...selector, periodOf: 'overlap' },
    visible: visibilityFor(request),
    cursor,
    nowMs: clock.nowMs,
    timeoutMs: STEP_MS,
    visit: (match) => found.push({ run: listedMatch(match, clock.nowMs), hit: match.hit }) < limit,
  });
  const dropped = await droppedNote(context, selector, cursor);
  const runs = await writeListedRuns(
    context,
    request,
    found.map(({ run }) => run),
  );
  const body = {
    items: runs.map((run, at) => ({ run, ...found[at]?.hit })),
    next: page.next && writeScanCursor({ ...page.next, start: undefined }),
    scanned: page.scanned,
    total: page.total,
    skipped_payloads: page.skippedPayloads,
    partial_outputs: page.partialOutputs,
    ...dropped.fields,
  };
  return withWarnings({ status: 200, headers: indexHeader(page.index), body }, [
    ...periodWarnings({ selector, ...clock }),
    ...dropped.warnings,
  ]);
}
