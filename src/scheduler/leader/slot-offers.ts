/**
 * Offers free worker slots to `apply` (`fill-slots.ts`), which saves reading and reserving each run here. That is
 * possible while nothing competes for the slots or for shared limits. Otherwise `placing.ts` weighs the competitors.
 */

import type { Finish } from '../../jobs/execution.ts';
import { uidOfAttempt } from '../../jobs/ids.ts';
import { hasOneTarget } from '../../jobs/placement/placement.ts';
import { jobRow, statusRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import { COMMAND_ITEMS_MAX, type SlotOffer, type Target } from '../state/model/command.ts';
import type { JobRow } from '../state/model/rows.ts';
import { fillableLane, OFFER_TYPES_MAX } from '../state/runs/fill-slots.ts';
import type { LeaderCache } from './cache/leader-cache.ts';
import { offerKey } from './cache/reservations.ts';
import type { LeaderQuarantine } from './leader-quarantine.ts';
import type { Schedules } from './planning/schedules.ts';

export interface LeaderParts {
  readonly state: State;
  readonly schedules: Schedules;
  readonly cache: LeaderCache;
  readonly quarantine: LeaderQuarantine;
}

/** The offers for one command. */
export interface OfferRound {
  readonly nowMs: number;
  readonly monotonicMs: number;
  readonly offers: SlotOffer[];
  slots: number;
}

interface WantedSlots {
  readonly slots: number;
  /** Whether a worker with these types can use a slot. Any other would be offered again without end. */
  readonly hasWork: (types: ReadonlySet<string>) => boolean;
}

export class SlotOffers {
  readonly #options: LeaderParts;
  #lastId = 0;

  constructor(options: LeaderParts) {
    this.#options = options;
  }

  /** Returns the offers for the command that carries these finishes. */
  refill(finishes: readonly Finish[], nowMs: number, monotonicMs: number): readonly SlotOffer[] {
    const ending = new Map<string, number>();
    for (const { execution } of finishes) {
      const uid = uidOfAttempt(execution);
      if (uid !== undefined) ending.set(uid, (ending.get(uid) ?? 0) + 1);
    }
    const round: OfferRound = { nowMs, monotonicMs, offers: [], slots: 0 };
    for (const [uid, ends] of ending) this.offer(round, uid, ends);
    return round.offers;
  }

  /** Returns the offers for a command that enqueues these numbers of scheduled runs, by job uid. */
  forSchedules(runs: ReadonlyMap<string, number>, nowMs: number, monotonicMs: number): readonly SlotOffer[] {
    const round: OfferRound = { nowMs, monotonicMs, offers: [], slots: 0 };
    for (const [uid, added] of runs) this.offer(round, uid, 0, added);
    return round.offers;
  }

  /**
   * Reserves the slots that a job can use once `ends` of its attempts have ended and `added` runs are enqueued. Returns
   * false if it needs placement.
   */
  offer(round: OfferRound, uid: string, ends = 0, added = 0): boolean {
    const { state, cache, quarantine } = this.#options;
    const row = jobRow(state, uid);
    if (row?.job.executor !== 'worker' || isDiskScarce(state)) return false;
    const wanted = quarantine.containUnlessSuspended(uid, 'place', () =>
      this.#wantedSlots(row, ends, added, round.nowMs),
    );
    if (wanted === undefined) return false;
    const count = Math.min(wanted.slots, COMMAND_ITEMS_MAX - round.slots);
    const targets = cache.roster.freeWorkerSlots(row.job, count, wanted.hasWork);
    if (targets === null || targets.length === 0) return targets !== null;
    this.#lastId += 1;
    cache.reservations.hold(offerKey(this.#lastId), targets, round.monotonicMs, uid);
    round.offers.push({ id: this.#lastId, uid, modifiedIndex: row.modifiedIndex, workers: byWorker(targets) });
    round.slots += targets.length;
    return true;
  }

  /** Returns undefined if the job's runs need placement. */
  #wantedSlots(row: JobRow, ends: number, added: number, nowMs: number): WantedSlots | undefined {
    const { state, schedules, cache } = this.#options;
    const { uid, job } = row;
    const isPlain =
      job.limits === null && job.concurrency === 'allow' && hasOneTarget(job, state.meta.settings.defaultTargets);
    if (!isPlain || schedules.isBlackout(row, nowMs)) return undefined;
    const { waitingRuns, behindRuns } = statusRow(state, uid);
    const id = waitingRuns > 0 ? fillableLane(state, row, nowMs) : undefined;
    if (waitingRuns > 0 ? id === undefined : ends + added === 0) return undefined;
    const lane = id === undefined ? undefined : { uid, id };
    if (lane !== undefined && cache.waiting.countTypes(lane) > OFFER_TYPES_MAX) return undefined;
    // The types of the runs that the command itself makes ready are not known yet.
    const coming = Math.min(ends, behindRuns) + added;
    const known = new Map<ReadonlySet<string>, boolean>();
    const hasWork = (types: ReadonlySet<string>): boolean => {
      const has = coming > 0 || lane === undefined || (known.get(types) ?? cache.waiting.hasAnyType(lane, types));
      known.set(types, has);
      return has;
    };
    return { slots: Math.max(0, waitingRuns - cache.roster.offeredTo(uid)) + coming, hasWork };
  }
}

function byWorker(targets: readonly Target[]): SlotOffer['workers'] {
  const workers = new Map<string, Target & { slots: number }>();
  for (const { node, session } of targets) {
    const worker = workers.get(node);
    if (worker === undefined) workers.set(node, { node, session, slots: 1 });
    else worker.slots += 1;
  }
  return [...workers.values()];
}
