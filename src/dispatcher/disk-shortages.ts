/**
 * Derives the cluster's disk space status from the voters' heartbeats: enough, low, or nearly full (`isScarce`). The
 * best status that a quorum meets applies. So one full server blocks nothing, but if a quorum is nearly full, the
 * cluster refuses work before the log and the state run out of space.
 */

import type { Clock } from '../base/clock.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { Log } from '../base/telemetry.ts';
import { type ClusterShortage, isSameShortage, shortageText } from '../scheduler/state/model/meta-fields.ts';
import type { Shortage } from '../store/disk-space.ts';
import { WriteBudget } from '../store/write-budget.ts';

export interface DiskShortagesOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly voters: () => readonly string[];
  /** Returns undefined for a node without a session, which is ignored until it has one. */
  readonly nameOf: (node: string) => string | undefined;
}

interface DiskReport {
  readonly shortage: Shortage | null;
  readonly budget: WriteBudget;
  readonly headroomBytes: number;
  readonly atMs: number;
}

/** A server that has been silent for ten heartbeats counts as having no space. */
const REPORT_TTL_MS = 10_000;
/** A successor must have been heard from this recently: a transfer to a dead server blocks writes for a while. */
const SUCCESSOR_REPORT_MS = 2_500;
/** By this time a new leader has heard from all live servers. */
const SETTLE_MS = 3_000;
const WARNINGS_PER_MINUTE = 1;
/**
 * What large payloads leave free above `min-free-mib`: `bytes` for the log, compaction and other jobs, and room for two
 * more `copies` of the pinned payloads, in a received snapshot and a local backup. A shortage ends `hysteresisBytes` higher.
 */
const PAYLOAD_RESERVE = { bytes: 2 ** 30, copies: 2, hysteresisBytes: 2 ** 27 } as const;

export class DiskShortages {
  readonly #options: DiskShortagesOptions;
  readonly #reports = new Map<string, DiskReport>();
  readonly #limitedLog: Pick<Log, 'warn'>;
  #sinceMs = 0;
  #logged: ClusterShortage | null = null;

  constructor(options: DiskShortagesOptions) {
    this.#options = options;
    this.#limitedLog = rateLimited(options.log, options.clock, WARNINGS_PER_MINUTE);
  }

  /** Call when this server gains or loses leadership. */
  restart(): void {
    this.#reports.clear();
    this.#sinceMs = this.#options.clock.monotonic();
    this.#logged = null;
  }

  record(
    node: string,
    shortage: Shortage | undefined,
    spareBytes = Number.POSITIVE_INFINITY,
    headroomBytes = Number.POSITIVE_INFINITY,
  ): void {
    if (!this.#options.voters().includes(node)) return;
    const budget = this.#reports.get(node)?.budget ?? new WriteBudget();
    budget.measured(spareBytes);
    this.#reports.set(node, {
      shortage: shortage ?? null,
      budget,
      headroomBytes,
      atMs: this.#options.clock.monotonic(),
    });
  }

  /** Budgets a large result. Returns false if it does not fit on a server that the quorum needs. */
  takeSpace(bytes: number): boolean {
    const voters = this.#options.voters();
    const sinceMs = this.#options.clock.monotonic() - REPORT_TTL_MS;
    const reports = voters.flatMap((node) => this.#reports.get(node) ?? []).filter(({ atMs }) => atMs >= sinceMs);
    const fitting = reports.filter(({ budget }) => budget.fits(bytes)).length;
    if (fitting < reports.length && fitting <= voters.length / 2) {
      this.#limitedLog.warn('large results wait on their nodes until the servers have disk space for them');
      return false;
    }
    for (const { budget } of reports) budget.take(bytes);
    return true;
  }

  /**
   * If the leader's disk is nearly full, returns a voter with enough space to take over. Otherwise, or if there is
   * none, returns undefined, so two full servers never pass leadership back and forth.
   */
  successorOf(leader: string): string | undefined {
    const { clock, voters } = this.#options;
    if (this.#reports.get(leader)?.shortage?.isScarce !== true) return undefined;
    const sinceMs = clock.monotonic() - SUCCESSOR_REPORT_MS;
    return voters().find((node) => {
      const latest = this.#reports.get(node);
      return latest !== undefined && latest.shortage === null && latest.atMs >= sinceMs;
    });
  }

  /** Returns the status that should replace `recorded`, or undefined if there is no change. */
  update(recorded: ClusterShortage | null): ClusterShortage | null | undefined {
    const found = this.#assess();
    return found === undefined || isSameShortage(found, recorded) ? undefined : found;
  }

  /**
   * Returns the names of the servers without room for more large payloads, or undefined if `recorded` still holds. One
   * server is enough, since a backlog must not fill the disk of any.
   */
  updateForPayloads(pinnedBytes: number, recorded: readonly string[]): readonly string[] | undefined {
    // Nothing is refused then, so a change is not worth a log entry.
    if (pinnedBytes === 0) return undefined;
    const { bytes, copies, hysteresisBytes } = PAYLOAD_RESERVE;
    const names = this.#freshReports().flatMap(({ name, headroomBytes }) =>
      headroomBytes < bytes + copies * pinnedBytes + (recorded.includes(name) ? hysteresisBytes : 0) ? [name] : [],
    );
    const found = [...new Set(this.#isSettled ? names : [...names, ...recorded])].sort();
    return found.join() === recorded.join() ? undefined : found;
  }

  /** Logs the recorded status whenever it changes, because an operator must act on it. */
  report(recorded: ClusterShortage | null): void {
    const { log } = this.#options;
    if (isSameShortage(recorded, this.#logged)) return;
    this.#logged = recorded;
    if (recorded === null) return log.info('the servers have enough disk space again; accepting new jobs and runs');
    const what = recorded.isScarce
      ? 'scheduled runs are missed (shed) and no work starts'
      : 'jobs cannot be added, enabled or run manually';
    log.warn(`the servers are low on disk space (free: ${shortageText(recorded)}): ${what} until space is freed`);
  }

  get #isSettled(): boolean {
    return this.#options.clock.monotonic() - this.#sinceMs >= SETTLE_MS;
  }

  #freshReports(): readonly (DiskReport & { readonly name: string })[] {
    const { clock, voters, nameOf } = this.#options;
    const nowMs = clock.monotonic();
    return voters().flatMap((node) => {
      const [latest, name] = [this.#reports.get(node), nameOf(node)];
      if (latest === undefined || name === undefined || nowMs - latest.atMs > REPORT_TTL_MS) return [];
      return [{ ...latest, name }];
    });
  }

  #assess(): ClusterShortage | null | undefined {
    const reports = this.#freshReports();
    const grades = reports.map(({ shortage }) => gradeOf(shortage));
    const grade = quorumGrade(grades, this.#options.voters().length, this.#isSettled);
    if (grade === undefined) return undefined;
    if (grade === ENOUGH) return null;
    const servers = reports
      .flatMap(({ name, shortage }) => (shortage === null ? [] : [{ name, freeBytes: shortage.freeBytes }]))
      .sort((left, right) => (left.name < right.name ? -1 : 1));
    return { isScarce: grade === SCARCE, servers };
  }
}

const ENOUGH = 0;
const LOW = 1;
const SCARCE = 2;

function gradeOf(shortage: Shortage | null): number {
  if (shortage === null) return ENOUGH;
  return shortage.isScarce ? SCARCE : LOW;
}

/**
 * Returns the best grade that a quorum of voters meets. Returns undefined if too few have reported, or if the leader is
 * new and a missing report could change the result.
 */
function quorumGrade(reports: readonly number[], voters: number, isSettled: boolean): number | undefined {
  const quorum = Math.floor(voters / 2) + 1;
  const sorted = reports.toSorted((left, right) => left - right);
  const grade = sorted[quorum - 1];
  const missing = voters - reports.length;
  const gradeAtBest = missing >= quorum ? ENOUGH : sorted[quorum - 1 - missing];
  return isSettled || grade === gradeAtBest ? grade : undefined;
}
