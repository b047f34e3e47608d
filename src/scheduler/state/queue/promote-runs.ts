/**
 * Ends delays and backoffs early. It only moves the time at which a run falls due, so keys, limits, pauses and
 * backpressure apply as usual. An entry visits a bounded part of the job's timers, and returns a cursor for the rest.
 */

import { noSuch } from '../../../base/errors.ts';
import { parseRunId } from '../../../jobs/ids.ts';
import { matchesEitherKey } from '../../../jobs/runs/run-matching.ts';
import { type Applied, type ApplyContext, groupOf, jobNamed, nextRunOrder, refused } from '../core/apply-context.ts';
import { isPurged } from '../core/purged-runs.ts';
import type { State } from '../core/state.ts';
import { markDelayed } from '../core/transitions.ts';
import { recordedGroupOf } from '../failures/error-groups.ts';
import type { PromoteRuns, PromotionCursor } from '../model/promotion.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { expiryStartOf, withExpiryJump } from '../model/run-expiry.ts';
import { parseWaitId, partsOfTimer, timerEntry } from '../model/run-index.ts';
import { attemptOf, findRun, waitOf } from '../model/run-lookup.ts';
import { hasEnded, isBackoff, type RunRow, type Wait } from '../model/run-row.ts';
import { entriesOf } from '../model/sorted-index.ts';
import { setWait } from './job-queue.ts';

export const PROMOTED_PER_ENTRY = 200;
const VISITED_PER_ENTRY = 500;
/** An entry also stops after reading runs with this much payload. */
const PAYLOAD_BYTES_MAX = 500_000;

export function promoteRuns(applying: ApplyContext, request: PromoteRuns): Applied {
  const row = jobNamed(applying.state, request.name);
  if (row === undefined) return refused('not-found', noSuch('job', request.name));
  return request.run === undefined ? promoteSome(applying, row, request) : promoteOne(applying, row, request.run);
}

function promoteOne(applying: ApplyContext, row: JobRow, id: string): Applied {
  const { state } = applying;
  const run = parseRunId(id)?.uid === row.uid ? findRun(state, id) : undefined;
  if (run === undefined) return refused('not-found', noSuch('run', id));
  if (hasEnded(run)) return refused('conflict', `run ${id} has already finished: its state is ${run.phase}`);
  if (isPurged(state, run)) return refused('conflict', `run ${id} is being cancelled by a purge`);
  if (run.phase === 'delayed') return promoted(Number(shortenDelay(applying, run, earliestMs(applying))), null);
  const ordinals = [null, ...Array(run.targets).keys()];
  const ended = ordinals.filter((ordinal) => endBackoff(applying, row, run, waitOf(state, run, ordinal)));
  return promoted(Math.min(1, ended.length), null);
}

function promoteSome(applying: ApplyContext, row: JobRow, request: PromoteRuns): Applied {
  const { state, loggedMs } = applying;
  const { sinceMs = loggedMs, floorMs = 0, after = timerEntry('', loggedMs + 1) } = request.cursor ?? {};
  const promoter = new Promoter(applying, row, floorMs);
  const runs = new Set<string>();
  let [visited, payloadBytes] = [0, 0];
  for (const entry of entriesOf(state, keys.timers(row.uid), { after })) {
    const { run: id, ordinal } = parseWaitId(partsOfTimer(entry)[0]);
    // Other timers belong to keys, retention and workflow runs.
    const run = parseRunId(id) && findRun(state, id);
    const wait = waitOf(state, run, ordinal);
    if (run !== undefined && isSelected(state, run, wait, { ...request, sinceMs }) && promoter.promote(run, wait))
      runs.add(id);
    payloadBytes += JSON.stringify(run?.change ?? '').length;
    if (++visited === VISITED_PER_ENTRY || runs.size === PROMOTED_PER_ENTRY || payloadBytes > PAYLOAD_BYTES_MAX)
      return promoted(runs.size, { sinceMs, floorMs: promoter.nextFloorMs, after: entry });
  }
  return promoted(runs.size, null);
}

/** `wait` is undefined for a delayed run. */
function isSelected(
  state: State,
  run: RunRow,
  wait: Wait | undefined,
  { only, group, key, sinceMs }: PromoteRuns & Pick<PromotionCursor, 'sinceMs'>,
): boolean {
  if (run.createdMs > sinceMs || isPurged(state, run)) return false;
  if (!matchesEitherKey(key, run.key, run.line)) return false;
  if (wait === undefined) return only !== 'retrying' && group === undefined;
  const attempt = attemptOf(state, run, wait.ordinal ?? 0, wait.attempt - 1);
  if (only === 'delayed' || (attempt?.assignedMs ?? 0) >= sinceMs) return false;
  return group === undefined || recordedGroupOf(state, run).group === group;
}

/** Promotes runs so that they keep the order of the calls. */
export class Promoter {
  readonly #applying: ApplyContext;
  readonly #row: JobRow;
  readonly #floorMs: number;
  #last: { readonly dueMs: number; readonly run: RunRow } | undefined;

  constructor(applying: ApplyContext, row: JobRow, floorMs: number) {
    this.#applying = applying;
    this.#row = row;
    this.#floorMs = floorMs;
  }

  get nextFloorMs(): number {
    return this.#last === undefined ? this.#floorMs : this.#last.dueMs + 1;
  }

  /** `wait` is undefined for a delayed run. Returns false if there is nothing to change. */
  promote(run: RunRow, wait: Wait | undefined): boolean {
    const applying = this.#applying;
    if (wait === undefined) return shortenDelay(applying, run, this.#dueMs(run));
    const position = groupOf(nextRunOrder(applying, this.#row.uid));
    return endBackoff(applying, this.#row, run, { ...wait, position });
  }

  /** Runs that fall due together go by age, so an older run that was due later falls due a millisecond later. */
  #dueMs(run: RunRow): number {
    const last = this.#last ?? { dueMs: Math.max(earliestMs(this.#applying), this.#floorMs), run };
    const dueMs = last.dueMs + (run.id < last.run.id || BigInt(run.group) < BigInt(last.run.group) ? 1 : 0);
    this.#last = { dueMs, run };
    return dueMs;
  }
}

/** A run that falls due by the end of a restore would count as missed. */
function earliestMs({ state, loggedMs }: ApplyContext): number {
  return Math.max(loggedMs, (state.meta.restored?.untilMs ?? 0) + 1);
}

/** Like the next one, returns false if there is nothing to change. */
function shortenDelay(applying: ApplyContext, { pendingJump: _pendingJump, ...run }: RunRow, dueMs: number): boolean {
  if ((run.beginsMs ?? 0) <= dueMs) return false;
  const moved = (run.expiryFromMs ?? 0) > dueMs ? { ...run, expiryFromMs: dueMs } : run;
  markDelayed(applying, expiryStartOf(run) > dueMs ? withExpiryJump(moved, applying.pendingJump) : moved, dueMs);
  return true;
}

function endBackoff(applying: ApplyContext, row: JobRow, run: RunRow, wait: Wait | undefined): boolean {
  if (wait === undefined || !isBackoff(wait) || wait.fromMs <= applying.loggedMs) return false;
  const { pendingJump: _pendingJump, ...ended } = wait;
  setWait(applying, row, run, { ...ended, fromMs: applying.loggedMs });
  return true;
}

function promoted(runs: number, next: PromotionCursor | null): Applied {
  const result = { type: 'promoted', runs, next } as const;
  return { result, answer: result };
}
