/**
 * The leader's cache of the rows that it acts on: due jobs, the lanes of waiting runs, nodes, unfinished
 * attempts and in-flight proposals. A "sweep" is a periodic scan of the stored rows.
 *
 *   first sweep ──► loads everything from the rows ──┐
 *   events ───────► each change, as it is applied ───┴─► cache
 *   later sweeps ─► load the jobs due next
 *
 * An event that arrives during a sweep takes precedence over what the sweep reads.
 */

import { parseAttemptId, parseRunId } from '../../../jobs/ids.ts';
import type { State } from '../../state/core/state.ts';
import { attemptsOfJob } from '../../state/history/large-run.ts';
import { holdsOrphanedUnits } from '../../state/limits/shared-limits.ts';
import type { SlotOffer } from '../../state/model/command.ts';
import type { StateEvent } from '../../state/model/event.ts';
import type { Result } from '../../state/model/intent.ts';
import { afterPrefix, keys, rangeOf } from '../../state/model/row-keys.ts';
import type { NodeRow, OpenRow } from '../../state/model/rows.ts';
import { firstIn, headsOf, lanePrefix, parseWaitId } from '../../state/model/run-index.ts';
import { findRun, waitOf } from '../../state/model/run-lookup.ts';
import type { Wait, WaitId } from '../../state/model/run-row.ts';
import type { StateRow } from '../../state/model/state-row.ts';
import { DeadlineQueue } from './deadline-queue.ts';
import { offerKey, Reservations } from './reservations.ts';
import { Roster } from './roster.ts';
import { type Lane, WaitQueue } from './wait-queue.ts';

/** After this many sweeps in a row that read only newly due jobs, the next one reads all due jobs. */
const PARTIAL_SWEEPS_MAX = 5;

export class LeaderCache {
  /** Jobs by next scheduled time. Holds only the start of the due index, since there may be a million jobs. */
  readonly due = new DeadlineQueue();
  /** Due jobs that are paused or delayed by jitter, by when to look at them again. Skips are recorded in batches. */
  readonly paused = new DeadlineQueue();
  readonly waiting: WaitQueue;
  readonly roster = new Roster(() => this.waiting.noteChange());
  readonly reservations = new Reservations(this.roster);
  /** Assigned, unfinished attempts whose job exists or that still hold shared-limit units. */
  readonly open = new Map<string, OpenRow>();
  readonly #state: State;
  readonly #aheadMs: number;
  /** Keys changed since the current sweep started; null between sweeps. */
  #touched: Set<string> | null = null;
  #isLoaded = false;
  #partialSweeps = 0;

  /** `aheadMs` is how much of the due index is held in memory: two sweep intervals. */
  constructor(state: State, aheadMs = 10_000) {
    this.#state = state;
    this.#aheadMs = aheadMs;
    this.waiting = new WaitQueue(state, this.reservations, this.roster);
    this.due.horizonMs = 0;
  }

  /** The first sweep has finished. */
  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  restart(): void {
    this.due.clear();
    this.due.horizonMs = 0;
    this.paused.clear();
    this.waiting.clear();
    this.roster.clear();
    this.reservations.clear();
    this.open.clear();
    this.#touched = null;
    this.#isLoaded = false;
  }

  onEvent(event: StateEvent): void {
    const { due, waiting, roster, reservations } = this;
    switch (event.type) {
      case 'due-moved':
        this.#touched?.add(event.uid);
        reservations.release(event.uid);
        this.paused.set(event.uid, null);
        return due.set(event.uid, event.nextMs);
      case 'job-deleted':
        this.#touched?.add(event.uid);
        reservations.release(event.uid);
        // This scans all open attempts, so avoid it for each finished ephemeral job.
        if (event.hasOpenRuns) this.#orphan(event.uid);
        this.paused.set(event.uid, null);
        return due.set(event.uid, null);
      case 'waiting':
        // The event is repeated when an assignment fails.
        reservations.release(keys.wait(event.wait.run, event.wait.ordinal));
        return waiting.add(event.wait);
      case 'wait-ended':
        return reservations.release(keys.wait(event.run, event.ordinal));
      case 'offer-ended':
        return reservations.release(offerKey(event.offer));
      case 'lane-closed':
        return waiting.close({ uid: event.uid, id: event.lane });
      case 'purge-continued':
        return reservations.release('continue-purge');
      case 'assigned':
        this.#touched?.add(event.execution);
        this.open.set(event.execution, {
          type: 'open',
          node: event.node,
          session: event.session,
          assignedMs: this.#state.meta.loggedMs,
        });
        return roster.opened(event.node, event.execution);
      case 'finished':
        this.#touched?.add(event.execution);
        this.open.delete(event.execution);
        return roster.closed(event.node, event.execution);
      case 'late-finish': {
        this.#touched?.add(event.execution);
        const node = this.open.get(event.execution)?.node;
        this.open.delete(event.execution);
        if (node !== undefined) roster.closed(node, event.execution);
        return roster.orphanEnded(event.execution);
      }
      case 'session-opened':
      case 'session-closed':
      case 'node-changed': {
        this.#touched?.add(keys.node(event.node));
        const row = this.#state.get(keys.node(event.node));
        if (row !== undefined) roster.register(row);
        return;
      }
      case 'node-forgotten':
        this.#touched?.add(keys.node(event.node));
        return roster.forget(event.node);
      case 'answered':
        this.#decidePaused(event.result);
        if (event.result.type !== 'run' && event.result.type !== 'runs') waiting.noteChange();
        return reservations.release(event.scope);
      default:
        return;
    }
  }

  /**
   * Reads the rows for `take`: everything at first, later only due jobs and purges. Run one sweep at a time. During a
   * burst, it omits the due jobs that earlier sweeps have loaded.
   */
  sweep(nowMs: number, done: (error: Error | null, found: SweepResult) => void, isBurst = false): void {
    const horizonMs = nowMs + this.#aheadMs;
    const isPartial = isBurst && this.#isLoaded && this.#partialSweeps < PARTIAL_SWEEPS_MAX;
    this.#partialSweeps = isPartial ? this.#partialSweeps + 1 : 0;
    const [first, end] = keys.until('due', horizonMs);
    const from = isPartial ? keys.until('due', Math.min(this.due.horizonMs, nowMs))[1] : first;
    // Extend the horizon first, so that a job moved into the new window during the read is not lost.
    this.due.horizonMs = horizonMs;
    this.#touched = new Set();
    sweepRows(this.#state, { isFirst: !this.#isLoaded, dueRange: [from, end] }, done);
  }

  take({ nodes, open, lanes, due }: SweepResult): void {
    const touched = this.#touched ?? new Set();
    this.#touched = null;
    for (const [uid, nextMs] of due) if (!touched.has(uid) && !this.paused.has(uid)) this.due.set(uid, nextMs);
    if (this.#isLoaded) return;
    this.#isLoaded = true;
    for (const lane of lanes.toSorted(byAge))
      if (firstIn(this.#state, lane.uid, lanePrefix(lane.id)) !== undefined) this.waiting.open(lane);
    for (const [execution, row] of open) {
      if (touched.has(execution)) continue;
      if (this.#hasJob(execution) || holdsOrphanedUnits(this.#state, execution)) this.open.set(execution, row);
    }
    this.roster.load(nodes.filter(({ node }) => !touched.has(keys.node(node))));
    for (const [execution, { node }] of this.open) this.roster.opened(node, execution);
  }

  /** Frees a slot as soon as its node, or the server that hosts its worker, has reported the attempt's end. */
  releaseSlot(reporter: string, execution: string): void {
    const node = this.open.get(execution)?.node ?? reporter;
    if (node === reporter || this.roster.row(node)?.via === reporter) this.roster.closed(node, execution);
  }

  /** Makes jobs due again after Raft rejected their fires. */
  releaseFires(uids: readonly string[]): void {
    for (const uid of uids) {
      this.reservations.release(uid);
      this.reloadDue(uid);
    }
  }

  reloadDue(uid: string): void {
    const status = this.#state.get(keys.status(uid));
    if (status !== undefined) this.due.set(uid, status.nextMs);
  }

  /** Makes waits assignable again after Raft rejected their assignments. */
  releaseAssignments(items: readonly WaitId[]): void {
    for (const { run, ordinal } of items) {
      this.reservations.release(keys.wait(run, ordinal));
      const wait = waitOf(this.#state, findRun(this.#state, run), ordinal);
      if (wait !== undefined) this.waiting.add(wait);
    }
  }

  releaseOlderThan(sinceMs: number): void {
    const waits = this.reservations.releaseOlderThan(sinceMs).filter((key) => key.startsWith('wait/'));
    this.releaseAssignments(waits.map((key) => parseWaitId(afterPrefix(key).replace('/', '.'))));
  }

  releaseOffers(offers: readonly SlotOffer[]): void {
    for (const { id } of offers) this.reservations.release(offerKey(id));
  }

  /** Re-examines paused jobs after a pause may have changed: a few per turn, since there may be a million. */
  #decidePaused(result: Result): void {
    const { paused } = this;
    if (result.type === 'pauses') paused.expireAll();
    else if (result.type === 'job' && paused.has(result.job.uid)) paused.set(result.job.uid, 0);
  }

  /** A deleted job's attempts keep running and occupy their slots while its rows are purged. */
  #orphan(uid: string): void {
    for (const execution of this.open.keys()) {
      if (execution.startsWith(`${uid}-`) && !holdsOrphanedUnits(this.#state, execution)) this.open.delete(execution);
    }
    this.roster.orphan(uid);
  }

  #hasJob(execution: string): boolean {
    const uid = parseRunId(parseAttemptId(execution)?.run ?? '')?.uid;
    return uid !== undefined && this.#state.get(keys.job(uid)) !== undefined;
  }
}

export interface SweepResult {
  readonly nodes: readonly NodeRow[];
  readonly open: ReadonlyMap<string, OpenRow>;
  readonly lanes: readonly (Lane & Pick<Wait, 'fromMs'>)[];
  readonly due: readonly (readonly [string, number])[];
  /** Jobs with rows left to purge. */
  readonly purges: readonly string[];
}

type Range = readonly [from: string, to: string];

const PAGE_ROWS = 1_000;

/** Ranges read only by the first sweep. Their size is bounded by nodes, slots and `pendingRunsMax`. */
const FIRST: readonly Range[] = [
  rangeOf('node'),
  rangeOf('runs'),
  // After the runs, because a deleted job's attempts move here.
  rangeOf('open'),
];

/** Reads due jobs only up to the horizon, since there may be a million. */
function sweepRows(
  state: State,
  { isFirst, dueRange }: { readonly isFirst: boolean; readonly dueRange: Range },
  done: (error: Error | null, found: SweepResult) => void,
): void {
  const nodes: NodeRow[] = [];
  const open = new Map<string, OpenRow>();
  const lanes: SweepResult['lanes'][number][] = [];
  const due: [string, number][] = [];
  const purges: string[] = [];
  const readActive = (uid: string): void => {
    for (const { queue: id, fromMs } of headsOf(state, uid, 'lanes')) lanes.push({ uid, id, fromMs });
    for (const { id, node, session, assignedMs } of attemptsOfJob(state, uid))
      open.set(id, { type: 'open', node, session, assignedMs });
  };
  scanAll(
    state,
    [...(isFirst ? FIRST : []), rangeOf('purge'), dueRange],
    ({ key, row }) => {
      if (row.type === 'node') nodes.push(row);
      else if (row.type === 'open') open.set(afterPrefix(key), row);
      else if (row.type === 'index') readActive(keys.uidAtEnd(key));
      else if (row.type === 'purge') purges.push(keys.uidAtEnd(key));
      else if (row.type === 'due') due.push(keys.partsOfDue(key));
    },
    (error) => done(error, { nodes, open, lanes, due, purges }),
  );
}

function byAge(left: Pick<Wait, 'fromMs'>, right: Pick<Wait, 'fromMs'>): number {
  return left.fromMs - right.fromMs;
}

/** Walks ranges of the state page by page, one after another, and calls `done` at the end or at the first error. */
export function scanAll(
  state: Pick<State, 'scan'>,
  ranges: readonly Range[],
  each: (found: { readonly key: string; readonly row: StateRow }) => void,
  done: (error: Error | null) => void,
): void {
  const [first, ...rest] = ranges;
  if (first === undefined) return done(null);
  const [from, to] = first;
  state.scan({ from, to, limit: PAGE_ROWS }, (error, rows, nextFrom) => {
    if (error !== null) return done(error);
    for (const found of rows) each(found);
    scanAll(state, nextFrom === null ? rest : [[nextFrom, to], ...rest], each, done);
  });
}
