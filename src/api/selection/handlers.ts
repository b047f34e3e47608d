/** Handlers that list and count runs by selector. */

import { levelOf } from '../../base/features.ts';
import type { ListedRun } from '../../scheduler/state/model/views.ts';
import { maySeeSecrets } from '../access/redact.ts';
import type { JsonOut } from '../json.ts';
import { invalidField, readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  hasFeatureLevel,
  indexHeader,
  withWarnings,
} from '../request.ts';
import { listedRunOf } from '../runs/list-runs.ts';
import { writeListedRuns } from '../runs/listed-json.ts';
import { pageBudget } from '../runs/page-budget.ts';
import { isOnlyWaiting } from '../runs/selector.ts';
import { CountGroups } from './count-groups.ts';
import { type ListOrder, SELECTION_OPERATIONS } from './definitions.ts';
import { droppedNote } from './dropped-note.ts';
import { listRunsByTime } from './list-by-time.ts';
import { readPage } from './numbered-page.ts';
import { isQueuePosition } from './queue-order.ts';
import { periodWarnings, readSelection, type Selection, scanRuns, writeProgress } from './scan.ts';
import type { Match } from './scan-step.ts';

export const SELECTION_HANDLERS = {
  'run-list': listRunsByTime,
  'run-find': findRuns,
  'run-page': listPage,
  'run-count': countRuns,
};

const FOUND_DEFAULT = 100;
/** Below the request timeouts of the client libraries. */
const PAGE_TIMEOUT_MS = 10_000;

async function findRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { query: params } = SELECTION_OPERATIONS['run-find'];
  const selection = await readSelection(context, request);
  const { limit = FOUND_DEFAULT, order, payloads } = readFields(params, request.query);
  const isWhole = payloads === 'true';
  const found: ListedRun[] = [];
  const isFull = pageBudget(isWhole && maySeeSecrets(request.rights));
  const visit = (match: Match): boolean => {
    const item = listedMatch(match, context.clock.now());
    return found.push(item) < limit && !isFull(item);
  };
  const progress = await scanRuns(context, {
    ...selection,
    order: await scanOrderOf(context, selection, order),
    visit,
  });
  // The last response repeats the check, since retention can drop runs before a long export reaches them.
  const dropped = await droppedNote(context, selection.selector, progress.next && selection.cursor);
  const items = await writeListedRuns(context, request, found, isWhole);
  const body = { items, ...writeProgress(progress), ...dropped.fields };
  const warnings = [...periodWarnings(selection), ...dropped.warnings];
  return withWarnings({ status: 200, headers: indexHeader(progress.index), body }, warnings);
}

async function scanOrderOf(
  context: ApiContext,
  { selector, cursor }: Selection,
  given?: ListOrder,
): Promise<ListOrder> {
  if (given === 'queue' && !isOnlyWaiting(selector))
    throw invalidField(
      'order',
      given,
      'newest or oldest; a numbered page can order any phases',
      'requires phase=waiting',
    );
  if (given !== undefined || !isOnlyWaiting(selector)) return given ?? 'newest';
  // Older servers cannot continue a scan in queue order, and the level may rise during a scan.
  const isInQueue = cursor?.run ? isQueuePosition(cursor.run) : await hasFeatureLevel(context, levelOf('queue-order'));
  return isInQueue ? 'queue' : 'newest';
}

async function listPage(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const fields = readFields(SELECTION_OPERATIONS['run-page'].query, request.query);
  const { offset: start = 0, limit = FOUND_DEFAULT, order = 'queue', timeout: timeoutMs = PAGE_TIMEOUT_MS } = fields;
  const selection = { ...(await readSelection(context, request)), timeoutMs };
  const { matches, total, progress } = await readPage(context, selection, { order, start, end: start + limit });
  const found = matches.map((match) => listedMatch(match, context.clock.now()));
  const items = await (fields.payloads === 'true' ? writeWithPayloads : writeListedRuns)(context, request, found);
  const dropped = await droppedNote(context, selection.selector);
  const body = { items, ...writeProgress(progress), total, next: undefined, ...dropped.fields };
  const warnings = [...periodWarnings(selection), ...dropped.warnings];
  return withWarnings({ status: 200, headers: indexHeader(progress.index), body }, warnings);
}

/** A numbered page cannot end early, so the runs beyond its budget are listed without their payloads. */
async function writeWithPayloads(
  context: ApiContext,
  request: ApiRequest,
  found: readonly ListedRun[],
): Promise<JsonOut[]> {
  const isFull = pageBudget(maySeeSecrets(request.rights));
  const count = found.findIndex(isFull) + 1 || found.length;
  const whole = await writeListedRuns(context, request, found.slice(0, count), true);
  const others = await writeListedRuns(context, request, found.slice(count));
  return [...whole, ...others.map((run) => ({ ...(run as object), payload_withheld: true }))];
}

/** Describes the row that matched. Reading the run again could show a phase that was not selected. */
export function listedMatch({ reader, row }: Pick<Match, 'reader' | 'row'>, nowMs: number): ListedRun {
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
