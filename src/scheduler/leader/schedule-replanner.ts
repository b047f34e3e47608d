/**
 * Replans queue schedules after calendars, inherited settings or time zone data change. Its scan is separate from `replanner.ts`,
 * so that a million schedules do not hold up the jobs. A schedule that falls due first is replanned when it fires.
 *
 *   next outdated queue ──► page ──► replan-schedules ──► next page ──► … last: record what the queue was planned with
 */

import { isNewerData } from '../../jobs/schedule/time/zone.ts';
import { endOfPrefix } from '../../store/storage.ts';
import { currentVersions, isOutdated } from '../state/cluster/records.ts';
import { jobRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { keys, rangeOf } from '../state/model/row-keys.ts';
import {
  type KeyedStep,
  type PlannedWith,
  SCHEDULES_PER_ENTRY,
  type ScheduleRow,
  type SchedulesRow,
} from '../state/model/schedule-rows.ts';
import type { StateRow } from '../state/model/state-row.ts';
import { isPlanOutdated } from '../state/stores/queue-edits.ts';
import { afterRead, type Leader } from './leader.ts';
import { planStep, workOf } from './planning/schedule-steps.ts';
import type { Schedules } from './planning/schedules.ts';
import { isAppended } from './proposals.ts';

const [FIRST_QUEUE, QUEUES_END] = rangeOf('schedules');

/** Between pages, which leaves most of the time to other work. */
const PAUSE_MS = 25;

type Page = readonly { readonly key: string; readonly row: StateRow }[];

interface QueueScan {
  readonly uid: string;
  readonly planned: PlannedWith;
  readonly hasNewZones: boolean;
}

export class ScheduleReplanner {
  readonly #state: State;
  readonly #schedules: Schedules;
  readonly #leader: Leader;
  #isScanning = false;
  /** The calendar change at the start of this leader's last scan. */
  #scanned: number | null = null;

  constructor(state: State, schedules: Schedules, leader: Leader) {
    this.#state = state;
    this.#schedules = schedules;
    this.#leader = leader;
  }

  restart(): void {
    this.#isScanning = false;
    this.#scanned = null;
  }

  poll(): void {
    const { scheduledQueues = 0, calendarsChanged = 0 } = this.#state.meta;
    if (this.#isScanning || scheduledQueues === 0 || this.#scanned === calendarsChanged) return;
    this.#isScanning = true;
    this.#scanned = calendarsChanged;
    this.#findQueue(FIRST_QUEUE);
  }

  #findQueue(from: string): void {
    const state = this.#state;
    const { version } = this.#schedules.zones;
    this.#read(from, QUEUES_END, (page, nextFrom) => {
      for (const { key, row } of page) {
        const { zoneVersion, calendars, edits, plannedEdits } = row as SchedulesRow;
        if (zoneVersion === version && plannedEdits === edits?.count && !isOutdated(state, { calendars })) continue;
        const uid = keys.uidAtEnd(key);
        const planned = {
          zoneVersion: version,
          calendars: currentVersions(state, Object.keys(calendars)),
          ...(edits && { plannedEdits: edits.count }),
        };
        const hasNewZones = zoneVersion !== version && !isNewerData(zoneVersion, version);
        return this.#scanPage({ uid, planned, hasNewZones }, keys.schedule(uid, ''));
      }
      if (nextFrom === null) this.#isScanning = false;
      else this.#findQueue(nextFrom);
    });
  }

  #scanPage(scan: QueueScan, from: string): void {
    const leader = this.#leader;
    const { uid, planned } = scan;
    const continueAt = (key: string | null): void =>
      void leader.after(PAUSE_MS, () =>
        key === null ? this.#findQueue(`${keys.schedules(uid)}\0`) : this.#scanPage(scan, key),
      );
    this.#read(from, endOfPrefix(keys.schedule(uid, '')), (page, nextFrom) => {
      const { nowMs } = leader;
      const plan = leader.quarantine.contain(uid, 'replan', () => this.#plan(scan, page, nowMs));
      if (plan === undefined) return continueAt(null);
      const { steps, restFrom = nextFrom } = plan;
      if (steps.length === 0 && restFrom !== null) return continueAt(restFrom);
      leader.propose(
        { type: 'replan-schedules', nowMs, uid, steps, ...(restFrom === null && { planned }) },
        (outcome) => continueAt(isAppended(outcome) ? restFrom : from),
      );
    });
  }

  /** Returns undefined if the queue has been deleted. `restFrom` is the first row that did not fit the entry. */
  #plan(
    { uid, hasNewZones }: QueueScan,
    page: Page,
    nowMs: number,
  ): { readonly steps: readonly KeyedStep[]; readonly restFrom?: string } | undefined {
    const state = this.#state;
    const queue = jobRow(state, uid);
    if (queue === undefined) return undefined;
    const steps: KeyedStep[] = [];
    let work = 0;
    for (const found of page) {
      if (work >= SCHEDULES_PER_ENTRY) return { steps, restFrom: found.key };
      const row = found.row as ScheduleRow;
      const isDue = row.nextMs !== null && row.nextMs <= nowMs;
      if (isDue || !(hasNewZones || isPlanOutdated(state, queue, row.timing, row))) continue;
      const step = planStep({ state, schedules: this.#schedules, queue, nowMs }, row);
      if (step.opening === undefined && step.nextMs === row.nextMs) continue;
      steps.push(step);
      work += workOf(row, step.links);
    }
    return { steps };
  }

  #read(from: string, to: string, take: (page: Page, nextFrom: string | null) => void): void {
    this.#state.scan({ from, to, limit: SCHEDULES_PER_ENTRY }, afterRead(this.#leader, take));
  }
}
