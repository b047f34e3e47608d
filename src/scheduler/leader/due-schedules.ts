/** Adds to due timers the steps of their queues' due schedules. The queues share one entry's budget. */

import { partsOfRun } from '../../jobs/ids.ts';
import { jobRow } from '../state/core/apply-context.ts';
import type { ScheduleSteps, SlotOffer } from '../state/model/command.ts';
import { scheduleSummary } from '../state/model/schedule-lookup.ts';
import { type KeyedStep, SCHEDULES_PER_ENTRY } from '../state/model/schedule-rows.ts';
import { kindOfTimer } from '../state/model/timer-kinds.ts';
import { BACKOFF_MS_MIN } from '../state/schedules/fire-schedules.ts';
import { schedulesDueBy } from '../state/stores/schedule-store.ts';
import type { LeaderQuarantine } from './leader-quarantine.ts';
import { type Planning, planStep, workOf } from './planning/schedule-steps.ts';

/** Per entry. The timers of further queues fire again. */
const QUEUES_MAX = 20;

/** Reserves free worker slots for these numbers of new runs, by job uid. */
export type OfferSlots = (runs: ReadonlyMap<string, number>) => readonly SlotOffer[];

export function dueSchedules(
  context: Omit<Planning, 'queue'>,
  quarantine: Pick<LeaderQuarantine, 'containUnlessSuspended'>,
  timerIds: readonly string[],
  offerSlots: OfferSlots,
): ScheduleSteps {
  const { state, nowMs } = context;
  const ids = timerIds.filter((id) => kindOfTimer(id) === 'schedules');
  const share = SCHEDULES_PER_ENTRY / Math.min(ids.length, QUEUES_MAX);
  const schedules: Record<string, readonly KeyedStep[]> = {};
  const runsByQueue = new Map<string, number>();
  let work = 0;
  for (const id of ids.slice(0, QUEUES_MAX)) {
    const [uid] = partsOfRun(id);
    const queue = jobRow(state, uid);
    if (queue === undefined || work >= SCHEDULES_PER_ENTRY) continue;
    // One step is enough to find out whether a stalled backlog has room again.
    const isStalled = (scheduleSummary(state, uid)?.backoffMs ?? 0) > BACKOFF_MS_MIN;
    const limit = work + (isStalled ? 1 : share);
    const planning = { queue, ...context };
    const steps: KeyedStep[] = [];
    const priorities = new Set<number>();
    let runs = 0;
    quarantine.containUnlessSuspended(uid, 'fire', () => {
      for (const row of schedulesDueBy(state, uid, nowMs)) {
        const step = planStep(planning, row);
        steps.push(step);
        priorities.add(row.terms?.priority ?? queue.job.priority);
        for (const { plan } of step.links) if (plan === 'run') runs += 1;
        work += workOf(row, step.links);
        if (work >= limit) break;
      }
    });
    schedules[id] = steps;
    // Runs of different priorities join the queue, where `placing.ts` orders them.
    if (runs > 0 && priorities.size === 1) runsByQueue.set(uid, runs);
  }
  if (ids.length === 0) return {};
  const offers = offerSlots(runsByQueue);
  return offers.length === 0 ? { schedules } : { schedules, offers };
}
