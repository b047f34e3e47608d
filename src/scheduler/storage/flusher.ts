/** Writes changed rows to disk in the background, one synced batch at a time. Readers wait for their log index. */

import type { Reply } from '../../actors/actor.ts';
import type { Clock } from '../../base/clock.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { JobRow, MetaRow } from '../state/model/rows.ts';
import type { FormedCluster } from '../state/model/settings.ts';
import { type Changes, unflushedChanges } from './changes.ts';

/** The reply to `read-job`. */
export interface JobAnswer {
  readonly type: 'job';
  readonly job: JobRow | null;
  readonly cluster: FormedCluster | null;
}

export type StoredAnswer =
  | { readonly type: 'stored'; readonly index: number }
  | JobAnswer
  /** `no-leader` occurs only for linearizable reads. */
  | { readonly type: 'unreadable'; readonly code: 'no-leader' | 'overloaded' };

export interface FlusherOptions {
  readonly state: State;
  readonly clock: Clock;
  /** Schedules a call of `flushDue`. */
  readonly flushAfter: (delayMs: number) => void;
  /** Schedules a call of `encode` in a separate turn. */
  readonly encodeNext: () => void;
  /** Must lead to a call of `flushed` unless there was an error. `changes` is null unless changes are followed. */
  readonly onFlushed: (index: number, error: Error | null, changes: Changes | null) => void;
}

/**
 * Minimum interval between flushes, unless a read is waiting. Frequently changed rows are then written once and
 * short-lived rows never. After a crash, the log replays what was not flushed.
 */
const FLUSH_EVERY_MS = 1_000;
/** This many dirty rows indicate a burst. Its rows will change again soon, so the flush waits longer. */
const BURST_ROWS = 8_000;
const BURST_FLUSH_MS = 3_000;
/** A generous estimate of the time that due jobs take to start. */
const START_MS = 20;
const START_MS_PER_JOB = 5;
/** How long repeated calls of `postpone` can delay one flush. Entries that are not full may be a steady load. */
const POSTPONED_MS_MAX = { full: 10_000, other: 1_500 } as const;
/**
 * This many dirty rows are flushed immediately. Large batches cost hundreds of megabytes in LevelDB and the allocator,
 * and pay off only if many jobs are due together, so the number grows with the jobs.
 */
const FLUSH_ROWS_MIN = 8_000;
const FLUSH_ROWS_PER_JOB = 6;
const FLUSH_ROWS_MAX = 60_000;
/** Rows encoded per turn: about 5 ms, during which heartbeats wait. */
const ENCODED_PER_TURN = 1_000;
/** Applying pauses at this many dirty rows beyond those that start a flush. */
const EXCESS_ROWS_MAX = 20_000;
/** Large payloads and results are few rows, so their bytes also start a flush, or pause applying. */
const PART_BYTES = { flush: 4 * 2 ** 20, max: 16 * 2 ** 20 } as const;
/** Maximum reads waiting for the disk. If it hangs, abandoned reads also stay until it responds. */
const WAITING_MAX = 20_000;

export class Flusher {
  readonly #options: FlusherOptions;
  #storedIndex: number;
  #isFlushing = false;
  #isFlushAsked = false;
  #isHurried = false;
  /** Whether any client subscribes to changes, in which case each flush is summarised. */
  isFollowed = false;
  /** The meta row of the last or current flush. */
  #flushedMeta: MetaRow;
  /** Monotonic start time of the last flush. */
  #flushedMs = Number.NEGATIVE_INFINITY;
  #postponedSinceMs: number | null = null;
  #postponedUntilMs = Number.NEGATIVE_INFINITY;
  /** Waiting reads, sorted by index. */
  readonly #waiting: { readonly index: number; readonly reply: Reply<StoredAnswer> }[] = [];

  constructor(options: FlusherOptions) {
    this.#options = options;
    this.#storedIndex = options.state.meta.appliedIndex;
    this.#flushedMeta = options.state.meta;
  }

  /** The last index on disk. */
  get storedIndex(): number {
    return this.#storedIndex;
  }

  get isFlushing(): boolean {
    return this.#isFlushing;
  }

  get hasReaders(): boolean {
    return this.#waiting.length > 0;
  }

  /** Backpressure: applying pauses while too many rows are unflushed, which makes Raft slow down proposals. */
  get isBehind(): boolean {
    const { unflushed, unflushedPartBytes } = this.#options.state;
    return unflushed >= this.#flushRows + EXCESS_ROWS_MAX || unflushedPartBytes >= PART_BYTES.max;
  }

  get #flushRows(): number {
    return Math.min(FLUSH_ROWS_MAX, FLUSH_ROWS_MIN + FLUSH_ROWS_PER_JOB * this.#options.state.meta.jobs);
  }

  /** Replies once this index is on disk. */
  whenStored(index: number, reply: Reply<StoredAnswer>): void {
    if (index <= this.#storedIndex) return reply({ type: 'stored', index: this.#storedIndex });
    if (this.#waiting.length >= WAITING_MAX) return reply({ type: 'unreadable', code: 'overloaded' });
    let position = this.#waiting.length;
    while (position > 0 && (this.#waiting[position - 1]?.index ?? 0) > index) position -= 1;
    this.#waiting.splice(position, 0, { index, reply });
    this.flush();
  }

  /** Makes the next flush start as soon as the current one ends. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Delays the next flush, unless it is hurried. Due jobs start first, and their results will change the same rows. */
  postpone(jobs: number): void {
    const nowMs = this.#options.clock.monotonic();
    this.#postponedSinceMs ??= nowMs;
    const untilMs = Math.max(nowMs + START_MS, this.#postponedUntilMs) + jobs * START_MS_PER_JOB;
    const limitMs = this.#postponedSinceMs + POSTPONED_MS_MAX[jobs === COMMAND_ITEMS_MAX ? 'full' : 'other'];
    this.#postponedUntilMs = Math.max(this.#postponedUntilMs, Math.min(untilMs, nowMs + FLUSH_EVERY_MS, limitMs));
  }

  /** Writes the applied changes now, or schedules that. */
  flush(): void {
    const { state, clock, flushAfter, onFlushed } = this.#options;
    const index = state.meta.appliedIndex;
    if (this.#isFlushing || index === this.#storedIndex) return;
    const nowMs = clock.monotonic();
    const isLarge = state.unflushed >= this.#flushRows || state.unflushedPartBytes >= PART_BYTES.flush;
    const isHurried = this.#isHurried || this.#waiting.length > 0 || isLarge;
    const fromMs = Math.max(
      this.#flushedMs + (state.unflushed >= BURST_ROWS ? BURST_FLUSH_MS : FLUSH_EVERY_MS),
      this.#postponedUntilMs,
    );
    if (!isHurried && nowMs < fromMs) {
      if (!this.#isFlushAsked) flushAfter(fromMs - nowMs);
      this.#isFlushAsked = true;
      return;
    }
    this.#flushedMs = nowMs;
    this.#postponedSinceMs = null;
    this.#isFlushing = true;
    this.#isHurried = false;
    const changes = this.isFollowed ? unflushedChanges(state, this.#flushedMeta) : null;
    this.#flushedMeta = state.meta;
    state.beginFlush((error) => onFlushed(index, error, changes));
    this.encode();
  }

  encode(): void {
    const { state, encodeNext } = this.#options;
    if (state.encode(ENCODED_PER_TURN)) encodeNext();
  }

  /** Called when the `flushAfter` delay has passed. */
  flushDue(): void {
    this.#isFlushAsked = false;
    this.flush();
  }

  flushed(index: number): void {
    this.#isFlushing = false;
    this.#follow(Math.max(this.#storedIndex, index));
  }

  /** Called after a snapshot has replaced the state. */
  installed(index: number): void {
    this.#follow(index);
  }

  #follow(storedIndex: number): void {
    this.#storedIndex = storedIndex;
    while (this.#waiting[0] !== undefined && this.#waiting[0].index <= storedIndex) {
      this.#waiting.shift()?.reply({ type: 'stored', index: storedIndex });
    }
  }
}
