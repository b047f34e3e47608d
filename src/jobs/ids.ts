/**
 * Formats and parses the ids of jobs (uids), runs and attempts. Parsing accepts only the canonical form.
 *
 *   uid         <position>-<index>           the job's position in the log entry that created it, and the entry's
 *                                            index; both in lower-case base 36
 *   run         <uid>-s<scheduled ms>        scheduled run
 *               <uid>-h<26 characters>       manual run; likewise p (parent), b (backfill) and e (event)
 *   workflow    <uid>-w<26 characters>       a workflow run of that root job
 *   backfill    <uid>-f<26 characters>       a backfill of that job
 *   execution   <run>-<target ordinal>-<attempt>
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { cacheLast } from '../base/cache-last.ts';
import { mix32 } from '../base/portable-hash.ts';
import { isNameText } from './names.ts';
import { CAUSE, type Cause } from './run.ts';

const POSITION_MAX = 0xffff;
const INDEX_MAX = 2 ** 48 - 1;

export interface Uid {
  readonly place: number;
  readonly index: number;
}

export interface RunIdParts {
  readonly uid: string;
  readonly cause: Cause;
  /** The text after the cause letter: the scheduled time in ms, or a hash. */
  readonly key: string;
  readonly nominalMs: number | null;
}

export interface AttemptIdParts {
  readonly run: string;
  /** The zero-based index of the run's target. */
  readonly ordinal: number;
  /** Starts at 1. */
  readonly attempt: number;
}

export function uidOf(place: number, index: number): string {
  assert(isIndex(place, POSITION_MAX) && isIndex(index, INDEX_MAX), 'place or index out of range');
  return `${place.toString(36)}-${index.toString(36)}`;
}

export function parseUid(text: string): Uid | undefined {
  const match = UID.exec(text);
  if (match === null) return undefined;
  const place = parseInt(match[1] as string, 36);
  const index = parseInt(match[2] as string, 36);
  return place <= POSITION_MAX && index <= INDEX_MAX ? { place, index } : undefined;
}

/** Pads a uid to a fixed width, so that keys sort in numeric order. */
export function uidKey(uid: string): string {
  // Cache the last result: the rows of one log entry usually belong to one job.
  if (uid !== memo.uid) memo = { uid, key: padUid(uid) };
  return memo.key;
}

let memo = { uid: '', key: '' };

function padUid(uid: string): string {
  const parts = parseUid(uid);
  assert(parts !== undefined, `not a uid: ${uid}`);
  return `${parts.place.toString(36).padStart(4, '0')}-${parts.index.toString(36).padStart(10, '0')}`;
}

export function uidFromKey(key: string): string | undefined {
  if (!UID_KEY.test(key)) return undefined;
  const place = parseInt(key.slice(0, 4), 36);
  const index = parseInt(key.slice(5), 36);
  return place <= POSITION_MAX && index <= INDEX_MAX ? uidOf(place, index) : undefined;
}

/** The id of a scheduled run. Other runs get theirs from `orderedRunIdOf`. */
export function runIdOf(uid: string, cause: typeof CAUSE.schedule, nominalMs: number): string {
  assert(isIndex(nominalMs, TIME_MS_MAX), `not a scheduled time: ${nominalMs}`);
  return `${uid}-${cause}${nominalMs}`;
}

/** What makes a run's key unique: its creation time and a tie-breaker within the job, and its log entry's index. */
export interface RunOrder {
  readonly createdMs: number;
  readonly ordinal: number;
  readonly index: number;
}

/** Returns an id that sorts by creation time, so that neighbours in a queue are also neighbours on disk. */
export function orderedRunIdOf(
  uid: string,
  cause: Cause | typeof WORKFLOW_LETTER | typeof BACKFILL_LETTER,
  { createdMs, ordinal, index }: RunOrder,
): string {
  // The hash keeps a mistyped id from being that of another run.
  const first = mix32((mix32(createdMs) ^ mix32(index) ^ ordinal) + index + 1);
  const second = mix32(first + index + 1);
  const third = mix32(second + index + 1);
  const check = `${sortable(first, 5)}${sortable(second, 5)}${sortable(third >>> 10, 3)}`;
  // Unlike a template, `join` gives a string in one piece, which `JSON.stringify` needs for its fast path.
  return [uid, '-', cause, sortableTime(createdMs), sortable(ordinal, ORDINAL_LENGTH), check].join('');
}

/** Whether `orderedRunIdOf` made the id at `createdMs`. No other run has such an id. */
export function isOrderedRunId(run: string, createdMs: number): boolean {
  return run.startsWith(sortableTime(createdMs), run.length - HASH_LENGTH);
}

/** The creation time in an id from `orderedRunIdOf`, or a run's scheduled time. Meaningless for a hashed id. */
export function timeOfRunId({ key, nominalMs }: RunIdParts): number {
  return nominalMs ?? [...key.slice(0, TIME_LENGTH)].reduce((ms, char) => 32 * ms + SORTED_BASE32.indexOf(char), 0);
}

/** Returns the last `length` digits in base 32, at most five. */
function sortable(value: number, length: number): string {
  const digit = (place: number): number => SORTED_BASE32.charCodeAt((value >>> (5 * place)) & 31);
  return String.fromCharCode(digit(4), digit(3), digit(2), digit(1), digit(0)).slice(5 - length);
}

const sortableTime = cacheLast((ms: number) => `${sortable(ms / 2 ** 25, TIME_LENGTH - 5)}${sortable(ms, 5)}`);

export function parseRunId(text: string): RunIdParts | undefined {
  const match = RUN_ID.exec(text);
  if (match === null) return undefined;
  const [, uid, letter, key] = match as unknown as [string, string, Cause, string];
  if (uid !== memo.uid && parseUid(uid) === undefined) return undefined;
  if (letter !== CAUSE.schedule) return HASH.test(key) ? { uid, cause: letter, key, nominalMs: null } : undefined;
  const nominalMs = decimal(key, TIME_MS_MAX);
  return nominalMs === undefined ? undefined : { uid, cause: letter, key, nominalMs };
}

export const WORKFLOW_LETTER = 'w';
export const BACKFILL_LETTER = 'f';

export function workflowIdOf(uid: string, order: RunOrder): string {
  return orderedRunIdOf(uid, WORKFLOW_LETTER, order);
}

/** Returns the uid of the root job, or undefined if the text is not the id of a workflow run. */
export function parseWorkflowId(text: string): string | undefined {
  return uidBefore(WORKFLOW_LETTER, text);
}

export function backfillIdOf(uid: string, order: RunOrder): string {
  return orderedRunIdOf(uid, BACKFILL_LETTER, order);
}

/** Returns the uid of the job, or undefined if the text is not the id of a backfill. */
export function parseBackfillId(text: string): string | undefined {
  return uidBefore(BACKFILL_LETTER, text);
}

function uidBefore(letter: string, text: string): string | undefined {
  const cut = text.lastIndexOf('-');
  const uid = text.slice(0, cut);
  const isValid = text[cut + 1] === letter && HASH.test(text.slice(cut + 2)) && parseUid(uid) !== undefined;
  return isValid ? uid : undefined;
}

/** Splits a valid run id into the job's uid and the row key `<cause><key>`. */
export const partsOfRun = cacheLast((run): readonly [uid: string, key: string] => {
  const cut = endOfUid(run);
  const uid = run.slice(0, cut);
  // `keys` compares identical strings faster than equal ones.
  return [uid === memo.uid ? memo.uid : uid, run.slice(cut + 1)];
});

/** `run` must be a valid run id. */
export function causeOfRun(run: string): Cause {
  return run[endOfUid(run) + 1] as Cause;
}

/** Most IDs end with a hash, and `lastIndexOf` is slow. */
function endOfUid(run: string): number {
  const beforeHash = run.length - HASH_LENGTH - 2;
  return beforeHash > 0 && run[beforeHash] === '-' && !run.includes('-', beforeHash + 1)
    ? beforeHash
    : run.lastIndexOf('-');
}

export function attemptIdOf(run: string, ordinal: number, attempt: number): string {
  if (!isIndex(ordinal, ORDINAL_MAX)) assert.fail(`not an ordinal: ${ordinal}`);
  if (!isIndex(attempt, ORDINAL_MAX) || attempt < 1) assert.fail(`not an attempt: ${attempt}`);
  return [run, ordinal, attempt].join('-');
}

export const parseAttemptId = cacheLast(readAttemptId);

function readAttemptId(text: string): AttemptIdParts | undefined {
  const match = ATTEMPT_ID.exec(text);
  if (match === null) return undefined;
  const [, run = '', uid = '', scheduledMs] = match;
  const [ordinal, attempt] = [Number(match[4]), Number(match[5])];
  if (ordinal > ORDINAL_MAX || attempt > ORDINAL_MAX || Number(scheduledMs ?? 0) > TIME_MS_MAX) return undefined;
  return uid === memo.uid || parseUid(uid) !== undefined ? { run, ordinal, attempt } : undefined;
}

export function uidOfAttempt(text: string): string | undefined {
  const run = parseAttemptId(text)?.run;
  return run === undefined ? undefined : partsOfRun(run)[0];
}

/** Returns the first 130 bits of the text's SHA-256 as 26 lower-case base 32 characters (RFC 4648). */
export function hashKey(text: string): string {
  const digest = hash('sha256', text, 'buffer');
  let key = '';
  let bits = 0;
  let buffer = 0;
  for (const byte of digest) {
    buffer = (buffer << 8) | byte;
    bits += 8;
    while (bits >= 5 && key.length < HASH_LENGTH) {
      bits -= 5;
      key += BASE32[(buffer >> bits) & 31];
    }
    buffer &= 0xff;
    if (key.length === HASH_LENGTH) break;
  }
  return key;
}

/** Also applies to cluster names. */
export function isNodeName(text: string): boolean {
  return /^[a-z0-9_-]{1,63}$/.test(text);
}

/** Letters must be lower case, or from a script without case. */
export function isJobName(text: string): boolean {
  return text.length <= JOB_NAME_BYTES_MAX && Buffer.byteLength(text, 'utf8') <= JOB_NAME_BYTES_MAX && isNameText(text);
}

export const JOB_NAME_BYTES_MAX = 255;
const HASH_LENGTH = 26;
const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567';
const SORTED_BASE32 = '234567abcdefghijklmnopqrstuvwxyz';
const TIME_LENGTH = 9;
const ORDINAL_LENGTH = 4;
/** The latest time that a `Date` can represent. */
const TIME_MS_MAX = 8_640_000_000_000_000;
const ORDINAL_MAX = 0xffff_ffff;

const BASE36 = '0|[1-9a-z][0-9a-z]{0,9}';
const UID = new RegExp(`^(${BASE36})-(${BASE36})$`);
const UID_KEY = /^[0-9a-z]{4}-[0-9a-z]{10}$/;
const RUN_ID = new RegExp(`^([0-9a-z]{1,10}-[0-9a-z]{1,10})-([${Object.values(CAUSE).join('')}])([0-9a-z]{1,26})$`);
const DECIMAL = '0|[1-9][0-9]{0,15}';
const RUN_KEY = `${CAUSE.schedule}(${DECIMAL})|(?!${CAUSE.schedule})[${Object.values(CAUSE).join('')}][a-z2-7]{26}`;
const ATTEMPT_ID = new RegExp(`^(([0-9a-z]{1,10}-[0-9a-z]{1,10})-(?:${RUN_KEY}))-(${DECIMAL})-([1-9][0-9]{0,9})$`);
const HASH = /^[a-z2-7]{26}$/;

function isIndex(value: number, max: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= max;
}

function decimal(text: string, max: number): number | undefined {
  if (!/^(0|[1-9][0-9]{0,15})$/.test(text)) return undefined;
  const value = Number(text);
  return value <= max ? value : undefined;
}

/** Returns 32 hex characters. Trace and span ids are derived from run ids, so that all nodes compute the same ones. */
export function traceIdOf(run: string): string {
  return hash('sha256', `trace ${run}`).slice(0, 32);
}

/** Returns 16 hex characters for a run id or an attempt id. */
export function spanIdOf(id: string): string {
  return hash('sha256', `span ${id}`).slice(0, 16);
}

/** Returns the W3C `traceparent` that makes the spans of user code children of the attempt's span. */
export function traceparentOf(execution: string): string {
  const run = parseAttemptId(execution)?.run;
  assert(run !== undefined, `not an execution: ${execution}`);
  return `00-${traceIdOf(run)}-${spanIdOf(execution)}-01`;
}
