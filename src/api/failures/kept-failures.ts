/** Reads a job's kept failures by filter. Only the listed page reads run rows. */
import { pause } from '../../base/system-clock.ts';
import { parseRunId, partsOfRun } from '../../jobs/ids.ts';
import {
  ATTRIBUTE_NAMES,
  type AttributeName,
  attributesOf,
  type RunAttributes,
} from '../../jobs/runs/run-attributes.ts';
import { isInPeriod, matchesEitherKey } from '../../jobs/runs/run-matching.ts';
import { errorGroupOf, groupsOf } from '../../scheduler/state/failures/error-groups.ts';
import type { ErrorGroup, FailureRow } from '../../scheduler/state/model/failure-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { type RunSelector, selectsBeyond } from '../runs/selector.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { ALL_FAILURES, type FailureRange, failureRows } from '../state/failure-rows.ts';

export interface KeptFailuresQuery {
  readonly filter: RunSelector;
  readonly range: FailureRange;
  readonly limit: number;
}

export interface FoundFailure
  extends Pick<FailureRow, 'atMs' | 'group' | 'key' | 'concurrencyKey' | 'runType' | 'isInterrupted'> {
  readonly run: string;
  readonly error?: string;
  readonly attributes?: RunAttributes | undefined;
}

export interface KeptFailuresPage {
  readonly items: readonly FoundFailure[];
  /** What is left to search. */
  readonly next: FailureRange | null;
  readonly groups: readonly ErrorGroup[];
  readonly status: StatusRow;
}

/** Rows scanned per page. A page that hits this limit is short, but has a cursor. */
const ROWS_MAX = 20_000;
const RUNS_PER_TURN = 100;

/** Newest first, with groups on the first page. Undefined if the job was deleted meanwhile. */
export async function readKeptFailures(
  reader: DiskReader,
  { uid }: JobRow,
  { filter, range: given, limit }: KeptFailuresQuery,
): Promise<KeptFailuresPage | undefined> {
  const status = reader.get(keys.status(uid));
  if (status === undefined) return undefined;
  const range = rangeOf(reader, filter, given);
  const groups = given.to === ALL_FAILURES.to ? await countGroups(reader, uid, status, filter, range) : [];
  const items: FoundFailure[] = [];
  let rows = 0;
  for await (const { number, row } of failureRows(reader, uid, status, range, true)) {
    if (items.length === limit || ++rows > ROWS_MAX)
      return { items, next: { ...range, to: number + 1 }, groups, status };
    if (row.atMs < (filter.sinceMs ?? 0)) break;
    if (!matchesFailure(reader, `${uid}-${row.run}`, row, filter)) continue;
    const run = reader.get(keys.run(uid, row.run));
    const details = run && { error: errorGroupOf(reader, run).error, attributes: attributesOf(run.options) };
    items.push({ ...row, run: `${uid}-${row.run}`, ...details });
    if (items.length % RUNS_PER_TURN === 0) await pause();
  }
  return { items, next: null, groups, status };
}

/** For a scan: yields the runs of the matching failures, one at a time, from the position `first` on. */
export async function* keptRuns(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  selector: RunSelector,
  first: string,
): AsyncIterable<readonly RunRow[]> {
  const range = rangeOf(reader, selector, { ...ALL_FAILURES, from: Number.parseInt(first || '0', 36) });
  for await (const { number, row } of failureRows(reader, uid, status, range, false)) {
    if (row.atMs > (selector.untilMs ?? row.atMs)) return;
    const id = `${uid}-${row.run}`;
    const run = matchesFailure(reader, id, row, selector) ? findRun(reader, id) : undefined;
    if (run?.failure === number) yield [run];
  }
}

export function failurePosition({ failure = 0 }: RunRow): string {
  return failure.toString(36);
}

function rangeOf(reader: DiskReader, { run }: RunSelector, { from, to }: FailureRange): FailureRange {
  if (run === undefined) return { from, to };
  const number = parseRunId(run) && reader.get(keys.run(...partsOfRun(run)))?.failure;
  return number === undefined ? { from: 0, to: 0 } : { from: Math.max(from, number), to: Math.min(to, number + 1) };
}

/** Tests the `FAILURE_FIELDS` on what a failure has copied from its run. Only other attributes need the run itself. */
export function matchesFailure(
  reader: DiskReader,
  id: string,
  row: Omit<FoundFailure, 'run'>,
  selector: RunSelector,
): boolean {
  const { run = id, group = row.group, eitherKey } = selector;
  const attributeOf = (name: AttributeName): string | undefined =>
    name === 'type' ? row.runType : findRun(reader, id)?.options?.[name];
  return (
    run === id &&
    group === row.group &&
    isInPeriod(row.atMs, selector) &&
    matchesEitherKey(eitherKey, row.key, row.concurrencyKey) &&
    ATTRIBUTE_NAMES.every((name) => selector[name]?.includes(attributeOf(name) ?? '') !== false)
  );
}

/** Uses the stored counts if possible. A filter by time, type or key scans the failures, which `keep_failures` bounds. */
async function countGroups(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  filter: RunSelector,
  range: FailureRange,
): Promise<readonly ErrorGroup[]> {
  const { group } = filter;
  const stored = groupsOf(reader, uid).filter(({ id }) => group === undefined || id === group);
  if (!selectsBeyond(filter, 'group')) return stored;
  const counted = new Map<string, Pick<ErrorGroup, 'count' | 'messages' | 'firstMs' | 'lastMs'>>();
  for await (const { row } of failureRows(reader, uid, status, range, true)) {
    if (row.atMs < (filter.sinceMs ?? 0)) break;
    if (!matchesFailure(reader, `${uid}-${row.run}`, row, filter)) continue;
    const { count = 0, messages = {}, lastMs = row.atMs } = counted.get(row.group) ?? {};
    const own = row.message === undefined ? {} : { [row.message]: (messages[row.message] ?? 0) + 1 };
    counted.set(row.group, { count: count + 1, messages: { ...messages, ...own }, firstMs: row.atMs, lastMs });
  }
  return stored.filter(({ id }) => counted.has(id)).map((one) => ({ ...one, ...counted.get(one.id) }));
}
