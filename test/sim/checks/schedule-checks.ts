/**
 * Checks that each occurrence of a queue schedule has one outcome and at most one run. The generated schedules are due
 * every few seconds, so arithmetic gives their times without the product's schedule engine.
 */
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { ScheduleRow } from '../../../src/scheduler/state/model/schedule-rows.ts';
import type { Write } from './row-writes.ts';
import { check } from './violation.ts';

export class ScheduleChecks {
  /** By row key: the row before the current entry. */
  readonly #rows = new Map<string, ScheduleRow>();
  /** By row key: the last time with an outcome, even across a removal. */
  readonly #decidedMs = new Map<string, number>();

  applied(writes: readonly Write[], events: readonly StateEvent[], loggedMs: number): void {
    for (const event of events) if (event.type === 'schedule-fired') this.#fired(event, writes, loggedMs);
    for (const { key, row } of writes) {
      if (row.type !== 'schedule') continue;
      const before = this.#rows.get(key);
      if (before?.createdMs === row.createdMs && before.generation !== row.generation) {
        const undecidedMs = this.#nextMs(key, before) ?? Number.POSITIVE_INFINITY;
        check(undecidedMs > row.openedMs, () => `${key} changes at ${row.openedMs}, and ${undecidedMs} has no outcome`);
      }
      this.#rows.set(key, row);
    }
  }

  #fired(event: Extract<StateEvent, { type: 'schedule-fired' }>, writes: readonly Write[], loggedMs: number): void {
    const { firstMs, lastMs, count, outcome, run } = event;
    const key = keys.schedule(event.uid, event.key, event.variant);
    check(firstMs > (this.#decidedMs.get(key) ?? 0), () => `${key} has a second outcome for ${firstMs}`);
    check(lastMs <= loggedMs, () => `${key} has an outcome for ${lastMs} at ${loggedMs}`);
    // A recovered cluster has not seen the row being written.
    const before = this.#rows.get(key);
    const nextMs = before && this.#nextMs(key, before);
    if (before !== undefined && nextMs !== undefined)
      check(
        firstMs === nextMs && lastMs === firstMs + (count - 1) * intervalOf(before),
        () => `${key} is due at ${nextMs}, and records ${count} times from ${firstMs} to ${lastMs}`,
      );
    const isEnqueued = writes.some(({ row }) => row.type === 'run' && row.id === run && row.scheduledAtMs === firstMs);
    const types = writes.flatMap(({ key: at, row }) =>
      row.type === 'schedule' && at === key ? [row.terms?.type] : [],
    );
    const own = writes.find(({ row }) => row.type === 'run' && row.id === run)?.row;
    if (own?.type === 'run' && before !== undefined)
      check(
        [before.terms?.type, ...types].includes(own.options?.type),
        () => `${key} enqueues ${run} with another type`,
      );
    check(isEnqueued === (outcome === 'ran'), () => `${key} records ${firstMs} as ${outcome}, with the run ${run}`);
    this.#decidedMs.set(key, lastMs);
  }

  /** Undefined if the schedule has fixed hours, or a calendar or a DST rule can move or remove times. */
  #nextMs(key: string, row: ScheduleRow): number | undefined {
    const { movesTo, clockChange, pins, postponed } = row.exceptions ?? {};
    if ((movesTo ?? clockChange ?? pins ?? postponed) !== undefined) return undefined;
    if (!row.timing.schedule.endsWith(' * * * * *')) return undefined;
    const fromMs = Math.max(row.openedMs, this.#decidedMs.get(key) ?? row.cursorMs);
    return (Math.floor(fromMs / intervalOf(row)) + 1) * intervalOf(row);
  }
}

function intervalOf({ timing }: ScheduleRow): number {
  return 1_000 * Number.parseInt(timing.schedule.slice('*/'.length), 10);
}
