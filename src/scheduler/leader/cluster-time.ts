/**
 * Cluster time: the timestamp that the leader puts on each log entry. It never goes back, so one forward jump of the
 * leader's clock would miss everything due in between and then stall the cluster until real time caught up. The leader
 * therefore uses its own clock only while it agrees with the majority's, and otherwise uses theirs. Without a quorum of
 * clock samples, time stands still. Each clock counts without a jump that its server does not believe yet
 * (`base/jump-guard.ts`), so the rule is the same for any number of servers, and a failover does not affect it.
 *
 * Heartbeats carry each server's wall clock. It is stored as an offset from the leader's monotonic clock, so that a
 * jump of any wall clock shows immediately.
 */

import type { Clock } from '../../base/clock.ts';
import { elapsedMs, JumpGuard, LARGE_JUMP_MS } from '../../base/jump-guard.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { type ClockJump, JUMPS_MAX } from '../state/model/meta-fields.ts';
import { describeTimeAhead, TIME_AHEAD, TIME_AHEAD_REMEDY } from './time-ahead.ts';

export interface ClusterTimeOptions {
  readonly node: string;
  /** The initial voters. */
  readonly voters: readonly string[];
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

interface ClockSample {
  /** The peer's wall clock minus this server's monotonic clock; too low by the message's latency. */
  readonly offsetMs: number;
  /** The part of it that the peer does not believe yet. */
  readonly pendingMs: number;
  readonly atMs: number;
}

/** Tolerated clock skew: far more than NTP error plus network latency. */
export const SKEW_MS_MAX = 10_000;
/** A sample expires after ten heartbeats. */
export const SAMPLE_TTL_MS = 10_000;
/** Warn after this long without a quorum of samples; a new leader normally has one within milliseconds. */
const WARN_AFTER_MS = 3_000;
const LINES_PER_MINUTE = 2;
/** Time for a stalled leader to work through its queued heartbeats. */
const BACKLOG_MS = 1_000;
/** Smaller steps are routine corrections, and are not recorded. */
const JUMP_MS_MIN = 60_000;
const JITTER_MS = 1_000;

export class ClusterTime {
  readonly #options: ClusterTimeOptions;
  #others: ReadonlySet<string>;
  readonly #log: Pick<Log, 'warn'>;
  /** Has its own rate limit, because correcting the clocks first causes warnings about skew. */
  readonly #aheadLog: Pick<Log, 'warn'>;
  readonly #samples = new Map<string, ClockSample>();
  readonly #guard: JumpGuard;
  /** Cluster time minus the elapsed time, when it was last known. */
  #offsetMs: number;
  /** The latest jumps of cluster time, oldest first. */
  #jumps: readonly ClockJump[] = [];
  #pendingMs = 0;
  #loggedMs = 0;
  /** The elapsed time at which this server first saw `#loggedMs`. */
  #loggedSeenMs = 0;
  #unknownSinceMs: number | null = null;
  /** Samples are ignored before this monotonic time. */
  #acceptFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: ClusterTimeOptions) {
    this.#options = options;
    this.#others = new Set(options.voters.filter((voter) => voter !== options.node));
    this.#log = rateLimited(options.log, options.clock, LINES_PER_MINUTE);
    this.#aheadLog = rateLimited(options.log, options.clock, LINES_PER_MINUTE);
    this.#guard = new JumpGuard(options.clock, rateLimited(options.log, options.clock, LINES_PER_MINUTE));
    this.#offsetMs = options.clock.now() - elapsedMs(options.clock);
  }

  follow(voters: readonly string[]): void {
    this.#others = new Set(voters.filter((voter) => voter !== this.#options.node));
    for (const node of this.#samples.keys()) if (!this.#others.has(node)) this.#samples.delete(node);
  }

  /** Resets on a leadership change: a clock that was wrong in an earlier term must not count. */
  restart(): void {
    this.#samples.clear();
    this.#unknownSinceMs = null;
    // Only the leader reports, so a former leader would otherwise keep its last value.
    this.#options.metrics.gauge('carillon_clock_ahead_seconds', 0);
    this.#options.metrics.gauge('carillon_logged_time_ahead_seconds', 0);
  }

  /** Discards samples after this leader has stalled: queued heartbeats carry outdated clocks. */
  onStall(): void {
    this.#samples.clear();
    this.#acceptFromMs = this.#options.clock.monotonic() + BACKLOG_MS;
  }

  heard(node: string, wallMs: number, pendingMs = 0): void {
    const atMs = this.#options.clock.monotonic();
    if (!this.#others.has(node) || !Number.isFinite(wallMs - pendingMs) || atMs < this.#acceptFromMs) return;
    this.#samples.set(node, { offsetMs: wallMs - atMs, pendingMs, atMs });
  }

  /** Whether a majority's clocks are known, including this server's. */
  get isKnown(): boolean {
    return this.#hasQuorum(this.#offsetsMs());
  }

  /** Returns the wall time in ms, or minus infinity while it is unknown, so that `stampMs` uses the last timestamp. */
  now(): number {
    const wallMs = this.#options.clock.now();
    const ownMs = wallMs - this.#unconfirmedMs(wallMs, this.#guard.pendingMs(wallMs));
    const offsetsMs = this.#offsetsMs('believed');
    if (!this.#hasQuorum(offsetsMs)) return Number.NEGATIVE_INFINITY;
    const agreedMs = this.#medianMs(ownMs, offsetsMs);
    const nowMs = Math.abs(ownMs - agreedMs) <= SKEW_MS_MAX ? ownMs : agreedMs;
    this.#recordStep(nowMs);
    return nowMs;
  }

  /** The log confirms the jump of a clock that was behind and has been corrected. */
  #unconfirmedMs(wallMs: number, pendingMs: number): number {
    return wallMs <= this.#loggedMs + LARGE_JUMP_MS ? 0 : pendingMs;
  }

  #recordStep(nowMs: number): void {
    const offsetMs = nowMs - elapsedMs(this.#options.clock);
    const stepMs = Math.round(offsetMs - this.#offsetMs);
    this.#offsetMs = offsetMs;
    if (stepMs > JUMP_MS_MIN) this.#jumps = [...this.#jumps, [nowMs - stepMs, nowMs] as const].slice(-JUMPS_MAX);
    else if (stepMs < -JUMP_MS_MIN) this.#jumps = this.#jumps.filter(([, toMs]) => toMs <= nowMs);
  }

  /** Returns the accepted jumps that an entry at `nowMs` would add to logged time. */
  jumpsBetween(loggedMs: number, nowMs: number): readonly ClockJump[] {
    return this.#jumps.filter(([, toMs]) => loggedMs < toMs && toMs <= nowMs);
  }

  jumpedMs(loggedMs: number, nowMs: number): number {
    return this.jumpsBetween(loggedMs, nowMs).reduce((ms, [fromMs, toMs]) => ms + toMs - Math.max(fromMs, loggedMs), 0);
  }

  /** Returns the length of a large jump that `nowMs` has not followed: of the majority's clocks, or of this server's. */
  pendingJumpMs(nowMs: number): number | undefined {
    const wallMs = this.#options.clock.now();
    const aheadMs = Math.round(Math.max(wallMs, this.#medianMs(wallMs, this.#offsetsMs())) - nowMs);
    if (aheadMs <= LARGE_JUMP_MS) return undefined;
    // Delays keep their order only if they all move by the same length.
    if (Math.abs(aheadMs - this.#pendingMs) > JITTER_MS) this.#pendingMs = aheadMs;
    return this.#pendingMs;
  }

  /** Returns how much of the time since the last entry this server did not see passing, if that is a large gap. */
  gapMs(nowMs: number): number | undefined {
    const gapMs = Math.round(nowMs - this.#loggedMs - (elapsedMs(this.#options.clock) - this.#loggedSeenMs));
    return this.#loggedMs > 0 && gapMs > LARGE_JUMP_MS ? gapMs : undefined;
  }

  /** Returns a command's timestamp: never before `loggedMs`, the timestamp of the last applied entry. */
  stampMs(loggedMs: number): number {
    if (loggedMs !== this.#loggedMs) this.#loggedSeenMs = elapsedMs(this.#options.clock);
    this.#loggedMs = loggedMs;
    return Math.max(this.now(), loggedMs);
  }

  /** Logs and exports clock problems. The leader calls it periodically. */
  report(loggedMs = 0): void {
    const { clock, metrics } = this.#options;
    const offsetsMs = this.#offsetsMs();
    if (!this.#hasQuorum(offsetsMs)) return this.#reportUnknown();
    this.#unknownSinceMs = null;
    this.#reportLogged(loggedMs - this.now());
    const ownMs = clock.now();
    const aheadMs = ownMs - this.#medianMs(ownMs, offsetsMs);
    const isOff = Math.abs(aheadMs) > SKEW_MS_MAX;
    metrics.gauge('carillon_clock_ahead_seconds', isOff ? aheadMs / 1_000 : 0);
    if (!isOff) return;
    const side = aheadMs > 0 ? 'ahead of' : 'behind';
    const seconds = Math.round(Math.abs(aheadMs) / 1_000);
    const message = `the leader's clock is ${side} the majority's, so the majority's time is used: check NTP on this server`;
    this.#log.warn(message, { seconds });
  }

  #reportLogged(aheadMs: number): void {
    const problem = describeTimeAhead(aheadMs);
    this.#options.metrics.gauge('carillon_logged_time_ahead_seconds', problem === undefined ? 0 : aheadMs / 1_000);
    if (problem !== undefined)
      this.#aheadLog.warn(`${TIME_AHEAD}. ${TIME_AHEAD_REMEDY}`, { seconds: Math.round(aheadMs / 1_000) });
  }

  #reportUnknown(): void {
    const nowMs = this.#options.clock.monotonic();
    this.#unknownSinceMs ??= nowMs;
    if (nowMs - this.#unknownSinceMs < WARN_AFTER_MS) return;
    this.#log.warn('cluster time is paused: the leader lacks clock readings from a quorum, so no job becomes due');
  }

  /** Returns the lower median. Too early is safer than too late, because timestamps in the log cannot go back. */
  #medianMs(ownMs: number, othersMs: readonly number[]): number {
    const monotonicMs = this.#options.clock.monotonic();
    const offsetsMs = [...othersMs, ownMs - monotonicMs].sort((left, right) => left - right);
    return Math.round(monotonicMs + (offsetsMs[Math.floor((offsetsMs.length - 1) / 2)] as number));
  }

  #hasQuorum(othersMs: readonly number[]): boolean {
    return 2 * (othersMs.length + 1) > this.#others.size + 1;
  }

  /** Returns the other servers' recent offsets. This is a hot path: it is called dozens of times per run. */
  #offsetsMs(clocks: 'read' | 'believed' = 'read'): readonly number[] {
    const nowMs = this.#options.clock.monotonic();
    const offsetsMs: number[] = [];
    for (const { offsetMs, pendingMs, atMs } of this.#samples.values())
      if (atMs >= nowMs - SAMPLE_TTL_MS)
        offsetsMs.push(clocks === 'read' ? offsetMs : offsetMs - this.#unconfirmedMs(nowMs + offsetMs, pendingMs));
    return offsetsMs;
  }
}
