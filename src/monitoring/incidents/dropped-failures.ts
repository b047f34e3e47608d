/** Notices that a job's limits drop failed runs. Its status has their number and when they failed, but not when they were dropped. */
import { HOUR_MS } from '../../base/time-units.ts';
import { DROPPED_FAILURES } from '../../messages/incidents/report.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { straysOf } from '../../scheduler/state/notifications/failure-streak.ts';
import { QUIET_MS } from '../../scheduler/state/notifications/incidents.ts';
import type { JobAlert } from './failure-alerts.ts';

const ADVICE = 'Retry the remaining failed runs. To keep more, raise keep_failures.';
/** A job at its limit drops a run with each stray failure, so its alert must outlast the gaps between them. */
const AMID_STRAYS_MS = 6 * HOUR_MS;

export class DropWatch {
  #count: number | undefined;
  #sinceMs: number | undefined;
  #untilMs = Number.NEGATIVE_INFINITY;
  /** The latest drops are reported once the job's acknowledgement has ended. */
  #isDeferred = false;

  alerts(
    { droppedFailures: count, droppedUntilMs, told }: StatusRow,
    areFailuresAcknowledged: boolean,
    nowMs: number,
  ): readonly JobAlert[] {
    const streak = told?.streak;
    const hasStrays = streak !== undefined && straysOf(streak, nowMs) !== null;
    const isAcknowledged =
      areFailuresAcknowledged || (hasStrays && !streak.isPersistent && nowMs < streak.acknowledgedUntilMs);
    const hasDropped =
      this.#count === undefined ? droppedUntilMs !== null && nowMs - droppedUntilMs < QUIET_MS : count > this.#count;
    this.#count = count;
    if (hasDropped || this.#isDeferred) {
      this.#untilMs = nowMs + (hasStrays ? AMID_STRAYS_MS : QUIET_MS);
      this.#isDeferred = isAcknowledged;
    }
    this.#sinceMs = nowMs < this.#untilMs ? (this.#sinceMs ?? nowMs) : undefined;
    if (this.#sinceMs === undefined) return [];
    return [
      {
        key: DROPPED_FAILURES,
        kind: DROPPED_FAILURES,
        state: isAcknowledged ? 'acknowledged' : 'active',
        summary: 'keep_failures dropped failed runs',
        ...{ sinceMs: this.#sinceMs, count, cause: '', advice: ADVICE },
      },
    ];
  }
}
