/** Reads backfills and their results. */

import { isSameJson } from '../../base/json/same-json.ts';
import { pause } from '../../base/system-clock.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { forbidsOverlap } from '../../jobs/job.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { asVariables, defaultInputs } from '../../jobs/values/inputs.ts';
import {
  activeBackfills,
  backfillsOf,
  findBackfill,
  keyOfPart,
  partsOf,
} from '../../scheduler/state/model/backfill-lookup.ts';
import {
  type BackfillListRow,
  type BackfillRow,
  type BackfillTime,
  resultCount,
  TIMES_PER_PART,
} from '../../scheduler/state/model/backfill-rows.ts';
import type { BackfillRequest } from '../../scheduler/state/model/intent.ts';
import { isRerun, workOfTime } from '../../scheduler/state/model/owed-work.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { unitOfTime } from '../../scheduler/state/model/unit-index.ts';
import { newestFires } from '../fires/fire-history.ts';
import type { JobScope, JobScopeFields } from '../state/job-filters.ts';
import { jobNamed, type StoredState } from '../state/stored-state.ts';

export interface BackfillFilter extends JobScope {
  readonly job: string | null;
  readonly isActiveOnly: boolean;
  readonly limit: number;
  /** The ID of the last backfill on the previous page. */
  readonly cursor: string | null;
}

export interface FoundBackfill {
  readonly row: BackfillRow;
  readonly job: JobScopeFields;
  readonly zone: string;
}

export type BackfillReads = ReturnType<typeof backfillReads>;

export interface Overlap {
  readonly id: string;
  readonly count: number;
}

export interface Reruns {
  /** The times that have run, or have an active run that `overlaps` does not report. */
  readonly count: number;
  /** Those whose run is no longer kept. */
  readonly unknown: number;
  readonly doneTimes: readonly number[];
}

const TIMES_PER_TURN = 100;
const RESULTS_MAX = 1_000;
/** More distant descendants cause no warning. */
const DESCENDANTS_MAX = 1_000;

export function backfillReads({ reader, stored }: StoredState) {
  const find = (id: string): FoundBackfill | undefined => {
    const row = findBackfill(reader, id);
    const owner = row && reader.get(keys.job(partsOfRun(id)[0]));
    return row && owner && { row, job: owner.job, zone: owner.zone };
  };
  return {
    /** Newest first. Undefined if the filter names an unknown job. */
    async list({ job, isActiveOnly, limit, cursor, fits }: BackfillFilter) {
      const index = await stored();
      const uid = job === null ? null : reader.get(keys.name(job))?.uid;
      if (uid === undefined) return undefined;
      let ids: string[] = [];
      const add = ({ active, ended }: BackfillListRow, ownerUid: string): void => {
        const owner = reader.get(keys.job(ownerUid));
        if (owner === undefined || fits?.(owner.job) === false) return;
        const wanted = isActiveOnly ? active : [...active, ...ended];
        ids.push(...wanted.filter((id) => cursor === null || newestFirst(cursor, id) < 0));
        if (ids.length > 2 * limit) ids = ids.sort(newestFirst).slice(0, limit + 1);
      };
      if (uid !== null) add(backfillsOf(reader, uid), uid);
      else await reader.each('backfills', (list, key) => add(list, keys.uidAtEnd(key)));
      const page = ids.sort(newestFirst).slice(0, limit);
      return {
        items: page.flatMap((id) => find(id) ?? []),
        next: ids.length > limit ? (page.at(-1) as string) : null,
        index,
      };
    },
    /** With up to 1000 results, without the first `skipped`. */
    async get(id: string, skipped = Number.POSITIVE_INFINITY, { fits }: JobScope = {}) {
      const index = await stored();
      const found = find(id);
      if (found === undefined) return undefined;
      const end = Math.min(resultCount(found.row), skipped + RESULTS_MAX);
      const results: BackfillTime[] = [];
      for (let at = skipped; at < end; at += TIMES_PER_PART - (at % TIMES_PER_PART))
        results.push(...(reader.get(keyOfPart(id, at))?.results.slice(at % TIMES_PER_PART) ?? []));
      const isVisible = (name: string): boolean => {
        const job = jobNamed(reader, name)?.job;
        return job !== undefined && fits?.(job) !== false;
      };
      const inScope = (time: BackfillTime): BackfillTime =>
        fits && time.skippedSteps ? { ...time, skippedSteps: time.skippedSteps.filter(isVisible) } : time;
      const row = { ...found.row, active: found.row.active.map(inScope) };
      return { ...found, row, results: results.slice(0, end - skipped).map(inScope), index };
    },
    /**
     * The active backfills that run some of the wanted times with the same inputs. For a cancelled backfill, also those
     * that have run its remaining times since it was created.
     */
    async overlaps(wanted: BackfillRequest | BackfillRow): Promise<readonly Overlap[]> {
      await stored();
      const timesOf = (row: BackfillRow): number[] => partsOf(reader, row).flatMap((part) => part.times);
      const [name, times, sinceMs] =
        'name' in wanted
          ? [wanted.name, new Set(wanted.times), Number.POSITIVE_INFINITY]
          : [wanted.job, new Set(timesOf(wanted).slice(wanted.started)), wanted.createdMs];
      const owner = jobNamed(reader, name);
      if (owner === undefined || wanted.isMissingOnly) return [];
      const inputsOf = ({ change: overrides }: typeof wanted) =>
        asVariables({ ...defaultInputs(owner.job.inputs), ...overrides?.inputValues });
      const { active, ended } = backfillsOf(reader, owner.uid);
      return [...active, ...ended].flatMap((id) => {
        const row = findBackfill(reader, id);
        if (row === undefined || (row.endedMs ?? sinceMs) < sinceMs || !isSameJson(inputsOf(row), inputsOf(wanted)))
          return [];
        const covered = timesOf(row).slice(0, row.cancelled === undefined ? row.total : row.started);
        const count = covered.filter((atMs) => times.has(atMs)).length;
        return count === 0 ? [] : { id, count };
      });
    },
    /** Examines the times that have yet to start. */
    async reruns(wanted: BackfillRequest | BackfillRow): Promise<Reruns> {
      await stored();
      const uid = jobNamed(reader, 'name' in wanted ? wanted.name : wanted.job)?.uid;
      const found = { count: 0, unknown: 0, doneTimes: [] as number[] };
      if (uid === undefined) return found;
      const times = 'name' in wanted ? wanted.times : partsOf(reader, wanted).flatMap((part) => part.times);
      const reported = new Set(activeBackfills(reader, uid).flatMap(({ active }) => active.map(({ run }) => run)));
      const fires = newestFires(reader, uid, times.at(-1) ?? 0)[Symbol.asyncIterator]();
      let fire = await fires.next();
      for (const [position, atMs] of [...times.entries()].reverse()) {
        if (position % TIMES_PER_TURN === TIMES_PER_TURN - 1) await pause();
        while (!fire.done && fire.value.firstMs > atMs) fire = await fires.next();
        const around = fire.done || fire.value.lastMs < atMs ? undefined : fire.value;
        // Only the first and last times of a range of triggers are known.
        const range = around?.isTrigger && atMs !== around.firstMs && atMs !== around.lastMs ? undefined : around;
        const unit = unitOfTime(reader, uid, atMs, wanted);
        const work = workOfTime(reader, uid, unit, range);
        if (!isRerun(work)) continue;
        // An active backfill moves on meanwhile, and must not find its own runs.
        if ('id' in wanted && position < (findBackfill(reader, wanted.id) ?? wanted).started) break;
        if (work.backfill === undefined && !reported.has(work.run ?? '')) found.count += 1;
        if (work.state === 'owed') found.unknown += 1;
        if (work.state === 'done') found.doneTimes.push(atMs);
      }
      await fires.return?.(undefined);
      return found;
    },
    /** Whether the job's history has lost any run, and with it perhaps the only record of a backfill. */
    async hasDroppedRuns(name: string): Promise<boolean> {
      await stored();
      const uid = jobNamed(reader, name)?.uid;
      return uid !== undefined && (reader.get(keys.status(uid))?.finishedFirst ?? 0) > 0;
    },
    /** The job's descendants whose `concurrency` drops overlapping runs. Those outside the scope are null. */
    async skippingJobs(name: string, { fits }: JobScope = {}): Promise<readonly (string | null)[]> {
      await stored();
      const root = jobNamed(reader, name);
      const uids = new Set(root && reader.get(keys.status(root.uid))?.children);
      const names: (string | null)[] = [];
      let left = DESCENDANTS_MAX;
      for (const uid of uids) {
        if (left-- === 0) break;
        const job = reader.get(keys.job(uid))?.job;
        if (job === undefined || job.disabled || triggersOf(job).isScheduled) continue;
        if (forbidsOverlap(job)) names.push(fits?.(job) === false ? null : job.name);
        for (const child of reader.get(keys.status(uid))?.children ?? []) uids.add(child);
      }
      return names;
    },
  };
}

/** The key of an ID starts with its creation time, and includes a hash of its log index. */
function newestFirst(left: string, right: string): number {
  const [one, other] = [partsOfRun(left)[1], partsOfRun(right)[1]];
  return Number(one < other) - Number(one > other);
}
