/** Notices that a job's limits drop failed runs. Its status has their number and when they failed, but not when they were dropped. */
import { DROPPED_FAILURES } from '../../messages/incidents/report.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { QUIET_MS } from '../../scheduler/state/notifications/incidents.ts';
import type { JobAlert } from './failure-alerts.ts';

const ADVICE = 'Retry the remaining failed runs. To keep more, set keep_failures_for, or raise keep_failures.';

export class DropWatch {
  #count: number | undefined;
  #sinceMs: number | undefined;
  #lastMs = Number.NEGATIVE_INFINITY;
  /** The latest drops are reported once the job's acknowledgement has ended. */
  #isDeferred = false;

  alerts(
    { droppedFailures: count, droppedUntilMs }: StatusRow,
    isAcknowledged: boolean,
    nowMs: number,
  ): readonly JobAlert[] {
    const hasDropped =
      this.#count === undefined ? droppedUntilMs !== null && nowMs - droppedUntilMs < QUIET_MS : count > this.#count;
    this.#count = count;
    if (hasDropped || this.#isDeferred) {
      this.#lastMs = nowMs;
      this.#isDeferred = isAcknowledged;
    }
    this.#sinceMs = nowMs - this.#lastMs < QUIET_MS ? (this.#sinceMs ?? nowMs) : undefined;
    if (this.#sinceMs === undefined) return [];
    return [
      {
        key: DROPPED_FAILURES,
        kind: DROPPED_FAILURES,
        state: isAcknowledged ? 'acknowledged' : 'active',
        summary: 'keep_runs or keep_failures dropped failed runs',
        ...{ sinceMs: this.#sinceMs, count, cause: '', advice: ADVICE },
      },
    ];
  }
}
