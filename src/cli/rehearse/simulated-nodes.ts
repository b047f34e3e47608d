/** Simulated nodes for a rehearsal: an attempt takes time but runs nothing. They replace the leader's dispatcher. */
import { abandonedFinish, rowsOf } from '../../dispatcher/orders.ts';
import { openNames } from '../../dispatcher/sessions.ts';
import { BLACKOUT, type Finish, UNKNOWN_FINISH } from '../../jobs/execution.ts';
import { timeLimitMs } from '../../jobs/executor-kinds/job-limits.ts';
import type { Job } from '../../jobs/job.ts';
import { closedAt } from '../../jobs/schedule/business-days.ts';
import type { Dispatching, Leader } from '../../scheduler/leader/leader.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { currentVersions } from '../../scheduler/state/cluster/records.ts';
import type { State } from '../../scheduler/state/core/state.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';

/** A message saying that a node has failed permanently. */
export interface NodeGone {
  readonly type: 'node-gone';
  readonly node: string;
}

export interface NodesOptions {
  readonly state: State;
  readonly leader: Leader;
  readonly schedules: Schedules;
  readonly tookMs: (job: Job, run: RunRow) => number;
  /** How long a node may be silent before the leader declares it down and closes its session. */
  readonly downMs: number;
}

/** Matches the interval at which the dispatcher reviews attempts on failed nodes. */
const REVIEW_MS = 5_000;

export class SimulatedNodes implements Dispatching<NodeGone> {
  readonly isLeftToNext = false;
  readonly #options: NodesOptions;
  readonly #gone = new Set<string>();
  readonly #startedMs = new Map<string, number>();

  constructor(options: NodesOptions) {
    this.#options = options;
  }

  awake(): void {}

  restart(): void {}

  onEvent(event: StateEvent): void {
    if (event.type === 'assigned') this.#start(event.execution, event.node);
    else if (event.type === 'stopped') this.#end(event.execution, { outcome: 'cancelled' });
    else if (event.type === 'session-closed') this.#abandon(event.node);
  }

  take({ node }: NodeGone): void {
    const { leader, downMs } = this.#options;
    const row = leader.cache.roster.row(node);
    if (row === undefined) return;
    this.#gone.add(node);
    for (const [execution, open] of leader.cache.open) if (open.node === node) this.#startedMs.delete(execution);
    leader.cache.roster.setLive(node, false);
    leader.after(downMs, () => {
      leader.propose({ type: 'close-session', nowMs: leader.nowMs, node, session: row.session, hasLeft: false });
    });
  }

  review(): void {
    const { roster } = this.#options.leader.cache;
    for (const { node } of roster.rows) roster.setLive(node, !this.#gone.has(node));
  }

  #start(execution: string, node: string): void {
    const { state, leader, tookMs } = this.#options;
    const found = rowsOf(state, execution);
    if (found === undefined || this.#gone.has(node)) return;
    const { job } = found.job;
    const wantedMs = tookMs(job, found.run);
    const limitMs = timeLimitMs(job) || Number.POSITIVE_INFINITY;
    this.#startedMs.set(execution, leader.nowMs);
    const lastsMs = Math.min(wantedMs, limitMs);
    const blackoutMs = this.#blackoutStart(found.job, leader.nowMs, leader.nowMs + lastsMs);
    leader.after(blackoutMs === undefined ? lastsMs : blackoutMs - leader.nowMs, () => {
      if (blackoutMs !== undefined)
        this.#end(execution, { outcome: 'timed-out', reason: BLACKOUT, reasonCode: BLACKOUT });
      else this.#end(execution, { outcome: wantedMs > limitMs ? 'timed-out' : 'succeeded' });
    });
  }

  /** Returns the first instant before `untilMs` at which the job is in a blackout. */
  #blackoutStart(row: JobRow, fromMs: number, untilMs: number): number | undefined {
    const { state, schedules } = this.#options;
    if (row.job.blackout === null) return undefined;
    const exceptions = { calendars: currentVersions(state, row.job.blackout) };
    const { closures } = schedules.sourceOf({ ...row, exceptions }, fromMs);
    for (let atMs = fromMs; closures !== undefined && atMs < untilMs;) {
      const period = closedAt(closures, atMs);
      if (period.isClosed) return atMs;
      atMs = period.untilMs + 1;
    }
    return undefined;
  }

  #end(execution: string, how: Pick<Finish, 'outcome'> & Partial<Finish>): void {
    const startedAtMs = this.#startedMs.get(execution);
    if (startedAtMs === undefined) return;
    this.#startedMs.delete(execution);
    this.#finish([{ ...UNKNOWN_FINISH, ...how, execution, startedAtMs, finishedAtMs: this.#options.leader.nowMs }]);
  }

  /** Marks a failed node's attempts as lost by the dispatcher's rules, and checks again until none is left. */
  #abandon(gone: string): void {
    const { state, leader } = this.#options;
    const { roster, open } = leader.cache;
    const left = [...open].filter(([, { node }]) => node === gone);
    if (left.length === 0) return;
    const [node, present] = [roster.row(gone), openNames(() => roster.rows)];
    const finishes = left.flatMap(([execution, { session }]) => {
      return abandonedFinish(state, { execution, session, node, present }, leader.nowMs) ?? [];
    });
    if (finishes.length > 0) this.#finish(finishes);
    leader.after(REVIEW_MS, () => this.#abandon(gone));
  }

  #finish(finishes: readonly Finish[]): void {
    const { leader } = this.#options;
    leader.propose({ type: 'finish', nowMs: leader.nowMs, finishes });
  }
}
