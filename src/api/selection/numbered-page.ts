/** Finds one page of a selection by its offset, and the selection's size, in a single request. */

import { cacheLast } from '../../base/cache-last.ts';
import { CodedError } from '../../base/errors.ts';
import { padded } from '../../scheduler/state/model/key-parts.ts';
import { findUndeletedRun } from '../../scheduler/state/model/run-lookup.ts';
import { hasEnded } from '../../scheduler/state/model/run-row.ts';
import type { ApiContext } from '../request.ts';
import { dueMsOf } from '../runs/run-fields.ts';
import { isOnlyWaiting, selectsBeyond } from '../runs/selector.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { selectPage } from '../state/page.ts';
import type { Indexed } from '../state/stored-state.ts';
import type { ListOrder } from './definitions.ts';
import { queuePosition, type Ranking, rankingOf } from './queue-order.ts';
import { type Selection, STEP_MS, scanRuns } from './scan.ts';
import type { Match, ScanOrder, ScanProgress } from './scan-step.ts';

export interface PageRange {
  readonly order: ListOrder;
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
}

export interface NumberedPage {
  readonly matches: readonly Pick<Match, 'reader' | 'row'>[];
  readonly total: number;
  /** That of the last step, with the omissions of all steps. */
  readonly progress: ScanProgress & Indexed;
}

/** Holds no row, whose payload may be large. */
interface Place {
  readonly run: string;
  readonly section: number;
  readonly key: string;
  readonly isDescending?: boolean;
}

const TIME_DIGITS = 15;

/** Throws `invalid` if the runs cannot be examined within the selection's timeout. */
export function readPage(context: ApiContext, selection: Selection, range: PageRange): Promise<NumberedPage> {
  const { selector } = selection;
  const isBacklog = selector.job !== undefined && isOnlyWaiting(selector) && !selectsBeyond(selector, 'job', 'phases');
  return (isBacklog && range.order === 'queue' ? pageOfBacklog : sortedPage)(context, selection, range);
}

/** A queue's waiting runs are indexed and counted, so only the page's own runs are read. */
async function pageOfBacklog(
  context: ApiContext,
  selection: Selection,
  { start, end }: PageRange,
): Promise<NumberedPage> {
  const matches: Match[] = [];
  const visit = (match: Match): boolean => matches.push(match) < end - start;
  const isDone = async (): Promise<boolean> => matches.length === end - start;
  const progress = await scanUntil(context, selection, { order: 'queue', skip: start, visit, isDone });
  const contents = await context.backend.jobs.contents(selection.selector.job ?? '');
  const total = Math.max(contents?.backlog.waiting ?? 0, matches.length && start + matches.length);
  return { matches, total, progress };
}

async function sortedPage(context: ApiContext, selection: Selection, range: PageRange): Promise<NumberedPage> {
  const { order, start, end } = range;
  let places: Place[] = [];
  let total = 0;
  let source: { readonly reader: DiskReader; readonly rankingOf: (uid: string) => Ranking } | undefined;
  const visit = (match: Match): boolean => {
    source ??= { reader: match.reader, rankingOf: cacheLast((uid) => rankingOf(match.reader, uid)) };
    total += 1;
    places.push(order === 'queue' ? placeInQueue(match, source.rankingOf(match.job.uid)) : placeByAge(match, order));
    return true;
  };
  const dropSurplus = async (): Promise<boolean> => {
    places = [...(await selectPage(places, { fits: () => true, compare, start: 0, end })).items];
    return false;
  };
  // The store reads faster forwards.
  const progress = await scanUntil(context, selection, { order: 'oldest', visit, isDone: dropSurplus });
  const matches = places.slice(start).flatMap(({ run }) => {
    const row = source && findUndeletedRun(source.reader, run);
    return source && row ? { reader: source.reader, row } : [];
  });
  return { matches, total, progress };
}

interface Steps {
  readonly order: ScanOrder;
  readonly skip?: number;
  readonly visit: (match: Match) => boolean;
  /** Called after each step. */
  readonly isDone: () => Promise<boolean>;
}

async function scanUntil(
  context: ApiContext,
  selection: Selection,
  { isDone, ...query }: Steps,
): Promise<NumberedPage['progress']> {
  const untilMs = context.clock.monotonic() + selection.timeoutMs;
  const sum = { scanned: 0, skippedPayloads: 0, partialOutputs: 0 };
  for (let { cursor } = selection; ;) {
    const timeoutMs = Math.min(STEP_MS, selection.timeoutMs);
    const progress = await scanRuns(context, { ...selection, ...query, cursor, timeoutMs });
    for (const field of ['scanned', 'skippedPayloads', 'partialOutputs'] as const) sum[field] += progress[field];
    if ((await isDone()) || progress.next === null) return { ...progress, ...sum };
    if (context.clock.monotonic() >= untilMs)
      throw new CodedError(
        'invalid',
        `there are too many runs for a numbered page, which examined ${sum.scanned} in its time: select one job and one phase, raise timeout, or follow the cursor of run-find`,
      );
    cursor = progress.next;
  }
}

function placeByAge({ row }: Match, order: ListOrder): Place {
  return { run: row.id, section: 0, key: row.group, isDescending: order === 'newest' };
}

function placeInQueue({ row, job }: Match, ranking: Ranking): Place {
  const { id: run, phase, group } = row;
  const at = (atMs: number): string => padded(atMs, TIME_DIGITS) + group;
  if (hasEnded(row)) return { run, section: 3, key: at(row.finishedMs), isDescending: true };
  if (phase === 'running') return { run, section: 0, key: at(row.attempt?.assignedMs ?? row.createdMs) };
  if (phase === 'waiting') return { run, section: 1, key: `${job.name}\0${queuePosition(ranking, row)}` };
  return { run, section: 2, key: at(dueMsOf(row)) };
}

function compare(left: Place, right: Place): number {
  const isBefore = left.key === right.key ? left.run < right.run : left.key < right.key;
  return left.section - right.section || (isBefore === (left.isDescending === true) ? 1 : -1);
}
