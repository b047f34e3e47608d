/** The ends of the calendars that jobs use, for the health check and the metric. */
import type { Sample } from '../../base/telemetry.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { calendarEnd, ENDING_DAYS, endMs, isEnding } from '../../jobs/schedule/calendar-end.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { Check } from '../health-checks.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export class UsedCalendars {
  readonly #reader: Pick<DiskReader, 'get'>;
  /** Cached until a calendar changes, because probes are frequent and a calendar can be large. */
  readonly #ends = new Map<string, string | null>();
  #changed: number | undefined;

  constructor(reader: Pick<DiskReader, 'get'>) {
    this.#reader = reader;
  }

  /** A health warning if a calendar runs out. It names none, because `/readyz` needs no token. */
  checks(nowMs: number): readonly Check[] {
    const count = this.#lastDays().filter(([, lastDay]) => isEnding(lastDay, nowMs)).length;
    const detail = `${pluralize(count, 'calendar')} in use with no dates beyond the next ${ENDING_DAYS} days: see carillon calendar list`;
    return count === 0 ? [] : [{ name: 'calendars', isOk: true, detail }];
  }

  remainingSeconds(nowMs: number): readonly Sample[] {
    return this.#lastDays().map(([calendar, lastDay]) => ({
      labels: { calendar },
      value: Math.floor((endMs(lastDay) - nowMs) / 1_000),
    }));
  }

  ends(): readonly (readonly [name: string, endMs: number])[] {
    return this.#lastDays().map(([name, lastDay]) => [name, endMs(lastDay)]);
  }

  /** Omits calendars that never end. */
  #lastDays(): readonly (readonly [name: string, lastDay: string])[] {
    const { calendarJobs = {}, calendarsChanged } = this.#reader.get(keys.meta) ?? {};
    if (calendarsChanged !== this.#changed) this.#ends.clear();
    this.#changed = calendarsChanged;
    return Object.keys(calendarJobs).flatMap((name) => {
      if (!this.#ends.has(name)) {
        const row = this.#reader.get(keys.record('calendar', name));
        this.#ends.set(name, calendarEnd(row?.value.closed ?? []));
      }
      const lastDay = this.#ends.get(name);
      return typeof lastDay === 'string' ? [[name, lastDay] as const] : [];
    });
  }
}
