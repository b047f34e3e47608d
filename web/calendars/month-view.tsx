/** The month view of a calendar, with closed and partly closed days shaded. */
import { useMemo, useState } from 'react';
import { localOf, useZone } from '../format/time.ts';
import { daysOf, type Month, monthAfter, notedDays } from './month.ts';

const WEEKDAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const STATES = { open: 'open', closed: 'closed', partly: 'partly closed' };

export function MonthOf({ name, closed }: { readonly name: string; readonly closed: readonly string[] }) {
  const today = localOf(Date.now(), useZone()).slice(0, 10);
  const [shown, setShown] = useState<Month>({ year: Number(today.slice(0, 4)), month: Number(today.slice(5, 7)) });
  const days = useMemo(() => daysOf(closed, shown), [closed, shown]);
  const title = new Intl.DateTimeFormat('en-GB', { month: 'long', year: 'numeric', timeZone: 'UTC' }).format(
    Date.UTC(shown.year, shown.month - 1),
  );
  const dateOf = (day: number) =>
    `${shown.year}-${String(shown.month).padStart(2, '0')}-${String(day).padStart(2, '0')}`;
  const step = (steps: number) => setShown(monthAfter(shown, steps));
  return (
    <div className="month">
      <div className="turn">
        <button type="button" className="small" aria-label={`Previous month: ${name}`} onClick={() => step(-1)}>
          ‹
        </button>
        <b aria-live="polite">{title}</b>
        <button type="button" className="small" aria-label={`Next month: ${name}`} onClick={() => step(1)}>
          ›
        </button>
      </div>
      <ol aria-label={`${name}, ${title}`}>
        {WEEKDAYS.map((weekday) => (
          <li key={weekday} className="weekday" aria-hidden="true">
            {weekday}
          </li>
        ))}
        {days.map(({ day, weekday, state, note }) => (
          <li
            key={day}
            className={state}
            style={{ gridColumnStart: weekday + 1 }}
            title={note}
            {...(dateOf(day) === today ? { 'aria-current': 'date' as const } : {})}
          >
            {day}
            <span className="said"> {STATES[state]}</span>
          </li>
        ))}
      </ol>
      <ul className="notes">
        {notedDays(days).map(([on, note]) => (
          <li key={on + note}>
            <b>{on}</b> {note}
          </li>
        ))}
      </ul>
    </div>
  );
}
