/**
 * The exceptions to a stream cursor: each message up to the cursor has started a run, is outside the job's filter, or is in
 * one of these ranges.
 *
 *   open ──► running ──► removed, or hidden while it has only subjects that the job does not read
 *     │         └──► gone (the stream no longer has it)
 *     └──► dismissed ◄───┘
 */
import { isSubjectWithin, subjectsOverlap } from '../subjects.ts';
import type { StreamPosition } from './stream-cursor.ts';

export const RANGE_REASONS = ['filter-changed', 'stream-changed', 'discarded', 'binary', 'invalid', 'unknown'] as const;
export type RangeReason = (typeof RANGE_REASONS)[number];
export const RANGE_STATES = ['open', 'running', 'gone', 'dismissed'] as const;

/** A stream with a filter, which is `['>']` for all subjects. */
export interface StreamFilter {
  readonly stream: string;
  readonly subjects: readonly string[];
}

/** The messages from `first` to `last` that match `subjects`, but not `except`. */
export interface StreamRange extends StreamFilter {
  readonly first: number;
  readonly last: number;
  readonly except: readonly string[];
  /** Newer messages belong to a recreated stream. */
  readonly storedMs: number;
  readonly reason: RangeReason;
  readonly state: (typeof RANGE_STATES)[number];
  readonly recordedMs: number;
}

/** Applies separately to running ranges, which are never merged. */
export const RANGES_MAX = 20;
/** Only long filters reach it. */
const RANGES_LENGTH_MAX = 16_384;
const EXCEPT_MAX = 60;
export const RANGE_ATTENTION_MS = 7 * 86_400_000;

export function isCovered(subject: string, patterns: readonly string[]): boolean {
  return patterns.some((pattern) => isSubjectWithin(subject, pattern));
}

export function contains(range: StreamRange, message: StreamPosition & { readonly subject: string }): boolean {
  const { sequence, storedMs, subject } = message;
  const isWithin = range.first <= sequence && sequence <= range.last && storedMs <= range.storedMs;
  return isWithin && isCovered(subject, range.subjects) && !isCovered(subject, range.except);
}

/** Whether the filter may match a message of the range. */
export function isSelected({ subjects, except }: StreamRange, filter: readonly string[]): boolean {
  const remaining = (all: readonly string[]): string[] => all.filter((subject) => !isCovered(subject, except));
  return remaining(filter).some((wanted) => remaining(subjects).some((subject) => subjectsOverlap(wanted, subject)));
}

export function needsAttention({ state, recordedMs }: StreamRange, nowMs: number): boolean {
  return state !== 'dismissed' && nowMs < recordedMs + RANGE_ATTENTION_MS;
}

/** An upper bound, because it includes the messages of other subjects. */
export function sizeOf(ranges: readonly Pick<StreamRange, 'first' | 'last'>[]): number {
  return ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

/** Replaces the part of a range from `from` to `to`. */
export function replacePart(
  range: StreamRange,
  [from, to]: readonly [number, number],
  replace: (part: StreamRange) => readonly StreamRange[],
): readonly StreamRange[] {
  const [first, last] = [Math.max(from, range.first), Math.min(to, range.last)];
  if (first > last) return [range];
  const parts = [{ ...range, last: first - 1 }, ...replace({ ...range, first, last }), { ...range, first: last + 1 }];
  return parts.filter((part) => part.first <= part.last);
}

/** What is left of a range once its messages that match the filter have run. */
export function remainderOf(range: StreamRange, filter: readonly string[]): readonly StreamRange[] {
  const except = [...range.except.filter((subject) => !isCovered(subject, filter)), ...filter];
  if (range.subjects.every((subject) => isCovered(subject, except))) return [];
  const remainder = { ...range, except, state: 'open' } as const;
  return [except.length > EXCEPT_MAX ? { ...remainder, except: filter, reason: 'unknown' } : remainder];
}

/** Sorts and joins ranges. Beyond the bound, dismissed ones are forgotten first, and then the closest ones are merged. */
export function boundRanges(ranges: readonly StreamRange[]): readonly StreamRange[] {
  const joined: StreamRange[] = [];
  for (const range of inSequence(ranges)) {
    const previous = joined.find((other) => other.last + 1 === range.first && kindOf(other) === kindOf(range));
    if (previous === undefined) joined.push(range);
    else joined[joined.indexOf(previous)] = span(previous, range);
  }
  let idle = joined.filter(({ state }) => state !== 'running');
  while (idle.length > RANGES_MAX || (idle.length > 2 && JSON.stringify(idle).length > RANGES_LENGTH_MAX))
    idle = withOneLess(idle);
  return inSequence([...idle, ...joined.filter(({ state }) => state === 'running')]);
}

/** A stable insertion, because `apply` must not depend on the runtime's algorithm. */
function inSequence(ranges: readonly StreamRange[]): readonly StreamRange[] {
  const ordered: StreamRange[] = [];
  for (const range of ranges) ordered.splice(ordered.findLastIndex(({ first }) => first <= range.first) + 1, 0, range);
  return ordered;
}

function kindOf({ stream, reason, state, subjects, except }: StreamRange): string {
  return JSON.stringify([stream, reason, state, subjects, except]);
}

function span(left: StreamRange, right: StreamRange): StreamRange {
  return {
    ...left,
    last: Math.max(left.last, right.last),
    storedMs: Math.max(left.storedMs, right.storedMs),
    recordedMs: Math.max(left.recordedMs, right.recordedMs),
  };
}

function withOneLess(ranges: readonly StreamRange[]): StreamRange[] {
  const dismissed = ranges.findIndex(({ state }) => state === 'dismissed');
  if (dismissed >= 0) return ranges.toSpliced(dismissed, 1);
  const pairs = ranges.flatMap((left, index) =>
    ranges
      .slice(index + 1)
      .filter((right) => right.stream === left.stream)
      .map((right) => ({ left, right, isMixed: kindOf(left) !== kindOf(right), distance: right.first - left.last })),
  );
  if (pairs.length === 0) return ranges.slice(1);
  const candidates = pairs.every(({ isMixed }) => isMixed) ? pairs : pairs.filter(({ isMixed }) => !isMixed);
  const { left, right } = candidates.reduce((best, pair) => (pair.distance < best.distance ? pair : best));
  const merged: StreamRange = {
    ...span(left, right),
    subjects: right.subjects.every((subject) => isCovered(subject, left.subjects)) ? left.subjects : ['>'],
    except: left.except.filter((subject) => isCovered(subject, right.except)),
    reason: 'unknown',
    state: left.state === right.state ? left.state : 'open',
  };
  return ranges.with(ranges.indexOf(left), merged).toSpliced(ranges.indexOf(right), 1);
}
