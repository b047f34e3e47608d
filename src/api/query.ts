/** Parses request queries: the URL query string over HTTP, or the fields of a JSON object over NATS. */
import type { CodedError, ValidationError } from '../base/errors.ts';
import { DAY_MS, HOUR_MS } from '../base/time-units.ts';
import { readEndTime, UNTIL_SYNTAX } from '../jobs/pause.ts';
import type { LimitChange } from '../jobs/placement/concurrency-limit.ts';
import type { Period } from '../jobs/runs/run-matching.ts';
import { type WallClock, writeInstantIn } from '../jobs/schedule/time/instant.ts';
import type { ZoneTable } from '../jobs/schedule/time/zone.ts';
import { describeJsonType } from '../jobs/values/field-types.ts';
import type { FireRange } from './fires/read-fires.ts';
import { FIRES_MAX } from './jobs/definitions.ts';
import type { JobFilter } from './jobs/list-jobs.ts';
import { shorten, shortenValue } from './json.ts';
import type { MapParam, PAGE } from './operation-definition.ts';
import { COMMON_QUERY, OPERATIONS } from './operation-table.ts';
import { invalid, VALIDATION_ERRORS_MAX } from './problem.ts';
import { LOGS_END, type LogOffsets, type QueryParser } from './query-parsers.ts';
import type { Query } from './request.ts';
import type { ExecutionOrder } from './runs/list-executions.ts';

const WAIT_DEFAULT_MS = HOUR_MS;

/** The known job statuses. As in Dkron, filtering by any other status is not an error but matches no job. */
const STATUSES = ['success', 'failed', 'partially_failed', 'untriggered', 'missed'];

/** Also returns warnings for filters that cannot match any job. */
export function readJobsQuery(
  query: Query,
  nowMs: number,
): { readonly filter: JobFilter; readonly warnings: readonly string[] } {
  const {
    q: text = '',
    status = null,
    disabled = null,
    paused,
    root,
    find = '',
    _sort = 'name',
    ...page
  } = readFields(OPERATIONS.list.query, query);
  const order = { ...pageOf(page, 'ASC'), sort: _sort === 'id' ? 'name' : _sort } as const;
  const wanted = {
    ...(paused === undefined ? {} : { paused: { isPaused: paused === 'true', nowMs } }),
    ...(root === undefined ? {} : { isRoot: root === 'true' }),
    ...(find.trim() === '' ? {} : { words: find.trim().toLowerCase().split(/\s+/) }),
  };
  const filter = { metadata: readMetadata(query), text, status, disabled, ...order, ...wanted };
  const warnings = [
    ...emptyFilter('status', status, STATUSES),
    ...emptyFilter('disabled', disabled, ['true', 'false']),
  ];
  return { filter, warnings };
}

/** `outputBytesMax` limits each output to its last bytes. */
export function readExecutionsQuery(query: Query): ExecutionOrder & { readonly outputBytesMax: number | null } {
  const {
    _sort: sort = 'id',
    output_size_limit: outputBytesMax = null,
    ...page
  } = readFields(OPERATIONS.executions.query, query);
  return { sort, ...pageOf(page, 'DESC'), outputBytesMax };
}

/** Whether the read must see every write that any server has acknowledged. */
export function isConsistent(query: Query): boolean {
  return query['consistent'] !== undefined && readFields(COMMON_QUERY, query).consistent === 'true';
}

const SERVER = {
  ...OPERATIONS['server-add'].query,
  ...OPERATIONS['server-replace'].query,
  ...OPERATIONS.transfer.query,
};

export function readServerQuery(
  { name, query }: { readonly name: string; readonly query: Query },
  { needsName = true } = {},
) {
  const { learner, with: other = null, to = null } = readFields(SERVER, query);
  if (needsName && name === '') throw invalidField('name', '', 'the name of a server', 'is missing');
  return { name, isLearner: learner === 'true', with: other, to };
}

export function readFiresQuery(query: Query, clock: WallClock): FireRange {
  const { to, from, ...page } = readFields(OPERATIONS.fires.query, query);
  const toMs = to?.(clock) ?? clock.nowMs;
  const fromMs = from?.(clock) ?? toMs - DAY_MS;
  if (fromMs > toMs) throw invalidField('from', query['from'], "a time before 'to'", "is later than 'to'");
  return { fromMs, toMs, limit: page.limit ?? FIRES_MAX, cursor: page.cursor ?? null };
}

export function readPreviewQuery(query: Query) {
  const {
    schedule = '',
    timezone = '',
    from = ({ nowMs }: WallClock) => nowMs,
    count = 5,
  } = readFields(OPERATIONS.preview.query, query);
  return { schedule, timezone, from, count };
}

export function readRunQuery(query: Query) {
  const { wait, timeout: timeoutMs = WAIT_DEFAULT_MS, again, missing } = readFields(OPERATIONS.run.query, query);
  return { wait, timeoutMs, again, missing };
}

export function readLimitChange(query: Query): Omit<LimitChange, 'name'> {
  const { query: kinds } = OPERATIONS['limit-set'];
  const change = readFields(kinds, query);
  if (Object.keys(change).length === 0) throw invalidField('units', '', kinds.units.allowed, 'is missing');
  return change;
}

export interface LogsQuery {
  readonly isFollowing: boolean;
  /** Offsets already read, by target and attempt. */
  readonly from: LogOffsets;
  /** The client has already read the final event. */
  readonly isOver: boolean;
  /** Node name or ID; null for all nodes. */
  readonly node: string | null;
}

const NO_OFFSETS: LogOffsets = new Map();

export function readLogsQuery(query: Query): LogsQuery {
  const { follow, from = NO_OFFSETS, node = null } = readFields(OPERATIONS.logs.query, query);
  const isOver = from === LOGS_END;
  return { isFollowing: follow === 'true', from: isOver ? NO_OFFSETS : from, isOver, node };
}

export function readEventsQuery(query: Query): { readonly job: string | null } {
  const { job = null } = readFields(OPERATIONS.events.query, query);
  return { job };
}

type Fields<Kinds> = { readonly [Key in keyof Kinds]?: Kinds[Key] extends QueryParser<infer Value> ? Value : never };

export function readFields<Kinds extends Readonly<Record<string, QueryParser<unknown> | MapParam>>>(
  kinds: Kinds,
  query: Query,
): Fields<Kinds> {
  const fields: Record<string, unknown> = {};
  const faults: ValidationError[] = [];
  for (const [field, kind] of Object.entries(kinds)) {
    if ('isMap' in kind) continue;
    const { allowed, read, refusesLists } = kind;
    const given = refusesLists && Array.isArray(query[field]) ? query[field] : asText(query[field]);
    // An empty value counts as absent, like an empty form field.
    if (given === undefined || given === null || given === '') continue;
    const value = typeof given === 'string' ? read(given) : undefined;
    const message = typeof given === 'string' ? 'is not allowed' : `is ${describeJsonType(given)}`;
    if (value === undefined) faults.push({ field, value: shortenValue(given), allowed, message });
    else fields[field] = value;
  }
  if (faults.length > 0) throw invalid('', faults.slice(0, VALIDATION_ERRORS_MAX));
  return fields as Fields<Kinds>;
}

export const LIST_PROBLEM = 'is a list';

/** Like `readFields`, for members of a body. A read takes the first of repeated parameters, as in Dkron. */
export function readBodyFields<Kinds extends Readonly<Record<string, QueryParser<unknown> | MapParam>>>(
  kinds: Kinds,
  body: Query,
): Fields<Kinds> {
  for (const [field, kind] of Object.entries(kinds))
    if (!('isMap' in kind) && Array.isArray(body[field]))
      throw invalidField(field, body[field], kind.allowed, LIST_PROBLEM);
  return readFields(kinds, body);
}

function asText(value: unknown): unknown {
  if (Array.isArray(value)) return asText(value[0]);
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : value;
}

/** `_order` is case-insensitive; values other than `ASC` and `DESC` are ignored. */
function pageOf({ _order = '', _start: start = 0, _end }: Fields<typeof PAGE>, fallback: 'ASC' | 'DESC') {
  const wanted = _order.toUpperCase();
  const isDescending = (wanted === 'ASC' || wanted === 'DESC' ? wanted : fallback) === 'DESC';
  return { isDescending, start, end: _end ?? null };
}

function emptyFilter(field: string, value: string | null, allowed: readonly string[]): readonly string[] {
  const unknown = (value?.split(',') ?? []).filter((one) => !allowed.includes(one)).join();
  if (unknown === '') return [];
  return [`no job has ${field} ${JSON.stringify(shorten(unknown, 60))}; allowed: ${allowed.join(', ')}`];
}

/** Reads `metadata[key]=value` from a URL, or `metadata: {key: value}` over NATS. */
export function readMetadata(query: Query): Record<string, string> {
  const { metadata: map = null } = query;
  if (map !== null && (typeof map !== 'object' || Array.isArray(map)))
    throw invalidField('metadata', map, 'metadata[key]=value', 'is not allowed');
  const inAddress = Object.keys(query).flatMap((name) => {
    const key = /^metadata\[(.+)\]$/s.exec(name)?.[1];
    return key === undefined ? [] : [[key, query[name]] as const];
  });
  // No prototype, because the keys come from the client.
  const metadata: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const [key, given] of [...Object.entries(map ?? {}), ...inAddress]) {
    const value = asText(given);
    if (typeof value !== 'string') throw invalidField(`metadata.${key}`, given, 'a string', 'is not allowed');
    metadata[key] = value;
  }
  return metadata;
}

export function invalidField(field: string, value: unknown, allowed: string, message: string): CodedError {
  return invalid('', [{ field: shorten(field, 80), value: shortenValue(value), allowed, message }]);
}

/** Throws if the time is invalid or more than `graceMs` in the past. */
export function readFutureTime(field: string, text: string, clock: WallClock, graceMs = 0): number {
  const atMs = readEndTime(text, clock);
  if (atMs === undefined) throw invalidField(field, text, UNTIL_SYNTAX, 'cannot be read as a time');
  if (atMs <= clock.nowMs - graceMs) throw invalidField(field, text, UNTIL_SYNTAX, hasPassed(atMs, clock.zone));
  return atMs;
}

function hasPassed(atMs: number, zone: ZoneTable): string {
  return `has passed: it was interpreted as ${writeInstantIn(atMs, zone)} in time zone ${zone.zone}`;
}

type Time = ((clock: WallClock) => number) | undefined;

/** Resolves the fields `<prefix>since` and `<prefix>until`. */
export function readPeriod(query: Query, clock: WallClock, [since, until]: readonly [Time, Time], prefix = ''): Period {
  const [sinceMs, untilMs] = [since?.(clock), until?.(clock)];
  if (sinceMs === undefined || untilMs === undefined || sinceMs <= untilMs) return { sinceMs, untilMs };
  const [first, last] = [`${prefix}since`, `${prefix}until`];
  throw invalidField(first, query[first], `a time before '${last}'`, `is later than '${last}'`);
}

/** Why a required list of limited length was refused. */
export function listProblem(given: unknown): string {
  if (given === undefined) return 'is required';
  return Array.isArray(given) ? `has ${given.length} items` : 'is not a list';
}
