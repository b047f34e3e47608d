/** Handlers that list and count runs by selector. */

import type { ListedRun } from '../../scheduler/state/model/views.ts';
import { maySeeSecrets } from '../access/redact.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, indexHeader, withWarnings } from '../request.ts';
import { listedRunOf } from '../runs/list-runs.ts';
import { writeListedRuns } from '../runs/listed-json.ts';
import { pageBudget } from '../runs/page-budget.ts';
import { CountGroups } from './count-groups.ts';
import { SELECTION_OPERATIONS } from './definitions.ts';
import { droppedNote } from './dropped-note.ts';
import { listRunsByTime } from './list-by-time.ts';
import { periodWarnings, readSelection, scanRuns, writeProgress } from './scan.ts';
import type { Match } from './scan-step.ts';

export const SELECTION_HANDLERS = { 'run-list': listRunsByTime, 'run-find': findRuns, 'run-count': countRuns };

const FOUND_DEFAULT = 100;

async function findRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { query: params } = SELECTION_OPERATIONS['run-find'];
  const selection = await readSelection(context, request);
  const { limit = FOUND_DEFAULT, payloads } = readFields(params, request.query);
  const isWhole = payloads === 'true';
  const found: ListedRun[] = [];
  const isFull = pageBudget(isWhole && maySeeSecrets(request.rights));
  const visit = (match: Match): boolean =>
    found.push(listedMatch(match, context.clock.now())) < limit && !isFull(match.row);
  const progress = await scanRuns(context, { ...selection, visit });
  // The last response repeats the check, since retention can drop runs before a long export reaches them.
  const dropped = await droppedNote(context, selection.selector, progress.next && selection.cursor);
  const items = await writeListedRuns(context, request, found, isWhole);
  const body = { items, ...writeProgress(progress), ...dropped.fields };
  const warnings = [...periodWarnings(selection), ...dropped.warnings];
  return withWarnings({ status: 200, headers: indexHeader(progress.index), body }, warnings);
}

/** Describes the row that matched. Reading the run again could show a phase that was not selected. */
export function listedMatch({ reader, row }: Match, nowMs: number): ListedRun {
  const { item } = listedRunOf(reader, row);
  const fromMs = row.wait?.fromMs;
  if (fromMs === undefined) return item;
  const run = { ...item.run, waitingSinceMs: fromMs > 0 && fromMs <= nowMs ? fromMs : null };
  return { ...item, run, ...(run.state === 'running' && { nextTryMs: fromMs }) };
}

async function countRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { query: params } = SELECTION_OPERATIONS['run-count'];
  const selection = await readSelection(context, request);
  const { by } = readFields(params, request.query);
  const groups = by && new CountGroups(by, selection);
  let count = 0;
  const visit = (match: Match): boolean => {
    count += 1;
    return groups?.add(match) ?? true;
  };
  // The store reads faster forwards.
  const progress = await scanRuns(context, { ...selection, order: 'oldest', visit });
  const dropped = await droppedNote(context, selection.selector, selection.cursor);
  const body = { count, groups: groups?.largestFirst() ?? [], ...writeProgress(progress), ...dropped.fields };
  const warnings = [...periodWarnings(selection), ...dropped.warnings];
  return withWarnings({ status: 200, headers: indexHeader(progress.index), body }, warnings);
}
