/** Computes how long runs have waited for a slot, a node or a shared limit. A retry's backoff does not count. */

import type { Clock } from '../../base/clock.ts';
import { pause } from '../../base/system-clock.ts';
import { causeOfRun, partsOfRun } from '../../jobs/ids.ts';
import { activeTypePauses } from '../../jobs/pause.ts';
import { CAUSE } from '../../jobs/run.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { runView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { headsOf, idsIn, SECTION } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { Wait } from '../../scheduler/state/model/run-row.ts';
import type { JobView, RunView } from '../../scheduler/state/model/views.ts';
import { typeOfLane } from '../../scheduler/state/queue/lanes.ts';
import { activePauses, deferringPause } from '../../scheduler/state/queue/pauses.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { laneHeads } from '../state/merged-indexes.ts';
import { nextTryMs } from './job-runs.ts';
import { COUNTED_RUNS_MAX, countRuns, type WaitingType, waitingTypes } from './waiting-types.ts';

/**
 * One response may cover many jobs, so the oldest waiting time of each job is cached until a log entry is applied. The
 * cache also expires, since a backoff ends without a log entry. With many rows to read, it lasts longer regardless.
 */
const CACHE_MS = 1_000;
const MANY_ROWS = 1_000;
const MANY_CACHE_MS = 5_000;
const LANES_PER_TURN = 200;

interface CachedWaits {
  readonly oldest: Promise<ReadonlyMap<string, number>>;
  readonly index: number;
  readonly atMs: number;
}

export class WaitingRuns {
  readonly #reader: DiskReader;
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  #cached: CachedWaits | null = null;

  constructor(reader: DiskReader, clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#reader = reader;
    this.#clock = clock;
  }

  async withJobs<View extends JobView>(views: readonly View[]): Promise<readonly View[]> {
    const oldest = await this.#oldestByJob();
    return views.map((view) => ({ ...view, waitingSinceMs: oldest.get(view.uid) ?? null }));
  }

  async withRun<View extends RunView>(view: View): Promise<View> {
    const sinceMs =
      view.state === 'pending' ? findRun(this.#reader, view.id)?.wait?.fromMs : await nextTryMs(this.#reader, view);
    return { ...view, waitingSinceMs: sinceMs && sinceMs <= this.#clock.now() ? sinceMs : null };
  }

  #oldestByJob(): Promise<ReadonlyMap<string, number>> {
    const { waits = 0, lanes = 0, appliedIndex: index = 0 } = this.#reader.get(keys.meta) ?? {};
    if (waits === 0) return Promise.resolve(new Map());
    const atMs = this.#clock.monotonic();
    const cacheMs = lanes > MANY_ROWS ? MANY_CACHE_MS : index === this.#cached?.index ? CACHE_MS : 0;
    if (this.#cached !== null && atMs - this.#cached.atMs < cacheMs) return this.#cached.oldest;
    const oldest = oldestWaits(this.#reader, this.#clock.now());
    this.#cached = { oldest, index, atMs };
    return oldest;
  }
}

/** The job's run that has waited longest, for anything but its start time or backoff. */
export async function oldestWaitingRun(reader: DiskReader, uid: string): Promise<RunView | null> {
  return (await readWaiting(reader, uid)).oldest;
}

export interface WaitingRunsOfJob {
  /** A run of a paused type only if no other run is waiting, so that a pause hides no problem of other types. */
  readonly oldest: RunView | null;
  /** The types of the runs that wait for a slot, except for paused ones. */
  readonly types: readonly WaitingType[];
  /** The waiting runs of paused types. The count is too high if both they and the others exceed `COUNTED_RUNS_MAX`. */
  readonly paused?: { readonly types: readonly WaitingType[]; readonly count: number };
}

export async function readWaiting(reader: DiskReader, uid: string): Promise<WaitingRunsOfJob> {
  const lanes = await Array.fromAsync(laneHeads(reader, uid));
  const status = findStatus(reader, uid);
  const pauses = status?.typePauses ? activeTypePauses(status, reader.get(keys.meta)?.loggedMs ?? 0) : [];
  const { held = [], free = [] } = Object.groupBy(lanes, ({ queue }) =>
    pauses.some(({ runType }) => runType === typeOfLane(queue)) ? 'held' : 'free',
  );
  const found = { oldest: oldestAmong(reader, uid, [...(free.length > 0 ? free : held)]), types: waitingTypes(free) };
  if (status === undefined || held.length === 0) return found;
  const types = waitingTypes(held);
  const counted = countRuns(reader, uid, types);
  const count =
    counted < COUNTED_RUNS_MAX ? counted : Math.max(counted, status.waitingRuns - countRuns(reader, uid, found.types));
  return { ...found, paused: { types, count } };
}

function oldestAmong(reader: DiskReader, uid: string, heads: Head[]): RunView | null {
  const byAge = (left: Head, right: Head): number => left.fromMs - right.fromMs;
  const key = findStatus(reader, uid)?.queued ?? null;
  const queued = key === null ? undefined : reader.get(keys.run(uid, key));
  if (queued !== undefined) heads.push({ run: queued.id, fromMs: queued.createdMs });
  const [first] = idsIn(reader, uid, { prefix: SECTION.keyed });
  const row = first && findRun(reader, first.run);
  const behind = row === undefined ? [] : [{ run: row.id, fromMs: row.linedUpMs ?? row.createdMs }];
  const [oldest] = [...heads, ...behind].sort(byAge);
  // Runs behind a key wait for the runs in the lanes, so these tell what blocks the queue.
  const head = heads.sort(byAge)[0] ?? oldest;
  const run = head && findRun(reader, head.run);
  return run === undefined ? null : { ...runView(run), waitingSinceMs: oldest?.fromMs || null };
}

/** The longest current wait, excluding backfills and runs held back by a pause. */
export async function oldestWaitMs(reader: DiskReader, nowMs: number): Promise<number> {
  const { waits = 0, loggedMs = 0 } = reader.get(keys.meta) ?? {};
  if (waits === 0) return 0;
  const source = reader.asSource();
  const pauses = new Map<string, ReturnType<typeof activePauses>>();
  let oldestMs = nowMs;
  await eachHead(reader, ({ run, fromMs }) => {
    if (fromMs === 0 || fromMs >= oldestMs || causeOfRun(run) === CAUSE.backfill) return;
    const [uid] = partsOfRun(run);
    const known = pauses.get(uid) ?? activePauses(source, uid, Math.max(nowMs, loggedMs));
    pauses.set(uid, known);
    if (deferringPause(source, run, known) === null) oldestMs = fromMs;
  });
  return nowMs - oldestMs;
}

/** Maps job UIDs to when their oldest waiting run began to wait. Skips rows from early builds, which lack the time. */
export async function oldestWaits(reader: DiskReader, nowMs: number): Promise<ReadonlyMap<string, number>> {
  const oldest = new Map<string, number>();
  await eachHead(reader, ({ run, fromMs }) => {
    const [uid] = partsOfRun(run);
    if (fromMs > 0 && fromMs <= nowMs) oldest.set(uid, Math.min(fromMs, oldest.get(uid) ?? fromMs));
  });
  return oldest;
}

type Head = Pick<Wait, 'run' | 'fromMs'>;

/** Visits the first run of each lane. */
async function eachHead(reader: DiskReader, visit: (head: Head) => void): Promise<void> {
  let count = 0;
  for await (const uid of reader.activeJobs())
    for (const head of headsOf(reader, uid, 'lanes')) {
      visit(head);
      if (++count % LANES_PER_TURN === 0) await pause();
    }
}
