/**
 * The entries by which runs are found in order. They follow from the run's row alone, and `core/run-store.ts` keeps them
 * in step with it. An entry of `runs/<uid>` is `<section>/<order>/<run's key>`, with `.<ordinal>` for a target's wait.
 */

import { cacheLast } from '../../../base/cache-last.ts';
import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import { isRequestedCause, type RunEnd } from '../../../jobs/run.ts';
import { padded } from './key-parts.ts';
import { settleTimeOf } from './pending-jump.ts';
import { keys } from './row-keys.ts';
import { expiryTimerOf } from './run-expiry.ts';
import {
  deadlineOf,
  hasEnded,
  isBackoff,
  type PendingJump,
  type Run,
  type RunRow,
  stateOf,
  type Wait,
  type WaitId,
  waitsOn,
} from './run-row.ts';
import { entriesOf, type IndexRange, type IndexSource, LAST, readIndex } from './sorted-index.ts';
import { kindOfTimer, timerId } from './timer-kinds.ts';

export const SECTION = {
  /** Behind a concurrency key: `k/<hash of the key>/`, in the order of their turns. */
  behind: 'k/',
  /** The same runs across all keys, by ID, unless they have had a turn. */
  keyed: 'l/',
  /** Pending in no lane: in a backoff before the first attempt, after a lost turn, or for the job's other runs. */
  pending: 'p/',
  running: 'r/',
  /** Between attempts. */
  started: 's/',
  /** The scheduled and child runs among those behind the job-wide queue. */
  due: 'u/',
  /** Waits for a slot: `w/<lane>/`, oldest first. */
  lanes: 'w/',
} as const;

/** Each run in state `running` or `pending` is in exactly one of these, apart from the waits of its targets. */
export const OPEN_SECTIONS = [SECTION.running, SECTION.started, SECTION.pending, SECTION.lanes];

export type Listing =
  | { readonly index: 'runs' | 'timers' | 'ended' | 'deadline'; readonly entry: string }
  | { readonly index: 'lane'; readonly entry: string; readonly lane: string };

export function listingsOfRun(run: RunRow): readonly Listing[] {
  const expiryMs = hasEnded(run) ? undefined : expiryTimerOf(run);
  if (expiryMs === undefined) return listingsOfPhase(run);
  const entry = timerEntry(timerId('expiry', ...partsOfRun(run.id)), expiryMs);
  return [...listingsOfPhase(run), { index: 'timers', entry }];
}

function listingsOfPhase(run: RunRow): readonly Listing[] {
  const { id, phase, wait, group } = run;
  if (hasEnded(run)) return [{ index: 'ended', entry: endedEntry(run.finishedMs, id, run.phase) }];
  if (phase === 'delayed') return timersOf(id, run.beginsMs as number, run.pendingJump);
  const listings = wait === undefined ? [] : listingsOfWait(run, wait);
  const list = (section: string): number =>
    listings.push({ index: 'runs', entry: `${section}${group}/${partsOfRun(id)[1]}` });
  const state = stateOf(run);
  if (phase === 'running') list(SECTION.running);
  else if (state === 'running') list(SECTION.started);
  else if (state === 'pending' && !waitsOn(run, 'slot')) list(SECTION.pending);
  else if (state === 'delayed') listings.push({ index: 'runs', entry: `${SECTION.keyed}${partsOfRun(id)[1]}` });
  if (waitsOn(run, 'key')) listings.push({ index: 'runs', entry: behindEntry(run) });
  if (waitsOn(run, 'key') && wait === undefined && !isRequestedCause(run.cause)) list(SECTION.due);
  return listings;
}

export function listingsOfWait(run: Run, wait: Wait): Listing[] {
  const { id, group, createdMs, beginsMs = createdMs } = run;
  const { ordinal, lane, fromMs, position } = wait;
  if (isBackoff(wait)) return timersOf(`${id}.${ordinal ?? ''}`, fromMs, wait.pendingJump);
  const atMs = deadlineOf(wait);
  const listings: Listing[] = atMs === null ? [] : [{ index: 'deadline', entry: keys.deadline(atMs, id, ordinal) }];
  if (lane === undefined) return listings;
  const ownOrder = `${timeText(fromMs)}${timeText(beginsMs)}${group}`;
  // A run that has changed lanes sorts like a new run. `groupOfEntry` still needs its own order.
  const order = position === undefined ? ownOrder : `${timeText(fromMs).repeat(2)}${position}/${ownOrder}`;
  const entry = `${lanePrefix(lane)}${order}/${partsOfRun(id)[1]}${ordinal === null ? '' : `.${ordinal}`}`;
  listings.push({ index: 'lane', entry, lane });
  return listings;
}

function timersOf(id: string, atMs: number, jump: PendingJump | undefined): Listing[] {
  const end: Listing = { index: 'timers', entry: timerEntry(id, atMs) };
  if (jump === undefined) return [end];
  return [end, { index: 'timers', entry: timerEntry(timerId('jump', ...partsOfRun(id)), settleTimeOf(jump)) }];
}

export const lanePrefix = cacheLast((lane) => `${SECTION.lanes}${lane}/`);

export function behindPrefix(hash: string): string {
  return `${SECTION.behind}${hash}/`;
}

export function behindEntry({ id, line = '', group, createdMs, linedUpMs = createdMs }: Run): string {
  return `${behindPrefix(hashKey(line))}${timeText(linedUpMs)}${group}/${partsOfRun(id)[1]}`;
}

/** An entry of `ended`, the ended runs of all jobs. */
export function endedEntry(finishedMs: number, run: string, end: RunEnd): string {
  return `${padded(finishedMs, 15)}/${run}/${end}`;
}

/** Returns the run, or its target, that an entry of `runs/<uid>` stands for. */
export function waitIdOfEntry(uid: string, entry: string): WaitId {
  return parseWaitId(`${uid}-${entry.slice(entry.lastIndexOf('/') + 1)}`);
}

/** Returns the number of an entry's run. */
export function groupOfEntry(entry: string): string {
  const order = entry.split('/').at(-2) as string;
  return entry.startsWith(SECTION.lanes) ? order.slice(2 * TIME_LENGTH) : order;
}

/** Parses `<run>`, `<run>.` and `<run>.<ordinal>`. The last two are the ids of backoff timers. */
export function parseWaitId(text: string): WaitId {
  const cut = text.indexOf('.');
  if (cut === -1) return { run: text, ordinal: null };
  return { run: text.slice(0, cut), ordinal: cut === text.length - 1 ? null : Number(text.slice(cut + 1)) };
}

/** Yields the runs and targets of a section, or of one of its lanes or keys. */
export function* idsIn(source: IndexSource, uid: string, range: IndexRange): Generator<WaitId, undefined> {
  for (const entry of entriesOf(source, keys.runs(uid), range)) yield waitIdOfEntry(uid, entry);
}

export function firstIn(source: IndexSource, uid: string, prefix: string, from = prefix): string | undefined {
  return readIndex(source, keys.runs(uid), (index) => index.first(prefix, from));
}

/** The first wait of a lane, or the first run behind a key. */
export interface QueueHead extends WaitId {
  /** The lane, or the key's hash. */
  readonly queue: string;
  readonly fromMs: number;
}

const HEADS_PER_DISK_READ = 32;

/** Yields the head of each of the job's lanes or keys, starting at `from`. */
export function* headsOf(
  source: IndexSource,
  uid: string,
  section: 'lanes' | 'behind',
  from = '',
): Iterable<QueueHead> {
  const prefix = SECTION[section];
  // Reading from disk starts at the root page each time, and a queue may have thousands of types.
  const count = source.index === undefined ? HEADS_PER_DISK_READ : 1;
  for (let start = `${prefix}${from}`; ;) {
    const heads = readIndex(source, keys.runs(uid), (index) => {
      const found: QueueHead[] = [];
      for (let entry = index.first(prefix, start); entry !== undefined;) {
        const [, queue = '', order = ''] = entry.split('/');
        if (found.push({ queue, fromMs: timeOfText(order), ...waitIdOfEntry(uid, entry) }) === count) break;
        entry = index.first(prefix, `${prefix}${queue}/${LAST}`);
      }
      return found;
    });
    yield* heads;
    if (heads.length < count) return;
    start = `${prefix}${heads.at(-1)?.queue}/${LAST}`;
  }
}

/** Returns the lane whose id sorts last. */
export function lastLaneOf(source: IndexSource, uid: string): string | undefined {
  return readIndex(source, keys.runs(uid), (index) => index.last(SECTION.lanes))?.split('/')[1];
}

/** Yields the IDs of the runs in state `running`, and then of the `pending` ones. Each section has its newest first. */
export function* openRunIds(
  source: IndexSource,
  uid: string,
  sections: readonly string[] = OPEN_SECTIONS,
): Iterable<string> {
  for (const prefix of sections)
    for (const { run, ordinal } of idsIn(source, uid, { prefix, isReversed: true })) if (ordinal === null) yield run;
}

/** An entry of `timers/<owner>`. */
export function timerEntry(id: string, atMs: number): string {
  return `${timeText(atMs)}/${id}`;
}

export function partsOfTimer(entry: string): readonly [id: string, atMs: number] {
  return [entry.slice(TIME_LENGTH + 1), timeOfText(entry)];
}

/** A timer belongs to the job whose uid starts its id. Those of batches share an owner. */
export function ownerOfTimer(id: string): string {
  return kindOfTimer(id) === 'batch' ? 'batches' : partsOfRun(id)[0];
}

export const TIME_LENGTH = 10;
const HALF = Number.parseInt('100000', 36);

/** Converts two halves, because `toString` is slow beyond 32 bits. */
export const timeText = cacheLast((ms: number): string => {
  const half = (value: number): string => value.toString(36).padStart(TIME_LENGTH / 2, '0');
  const whole = Math.max(0, Math.ceil(ms));
  return `${half((whole / HALF) | 0)}${half((whole % HALF) | 0)}`;
});

function timeOfText(text: string): number {
  return Number.parseInt(text.slice(0, TIME_LENGTH), 36);
}
