/** The calendars page. A calendar lists the days and hours when the jobs that use it do not run. */
import { type ReactNode, useMemo, useState } from 'react';
import type { CalendarAnswer } from '../../src/api/calendars/schemas.ts';
import { CLOSURE_SYNTAX } from '../../src/jobs/schedule/calendar.ts';
import { endWarnings } from '../../src/jobs/schedule/calendar-end.ts';
import { encodeSegment } from '../api/client.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { daysOf, type Month, monthAfter, notedDays } from '../calendars/month.ts';
import { Card, ErrorMessage, PageHeader } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';
import { formatTimeWithZone, localOf, useZone } from '../format/time.ts';

export function CalendarsPage() {
  const found = useApi<readonly CalendarAnswer[]>('/v1/calendars');
  const calendars = found.data?.body;
  const [isNew, setIsNew] = useState(false);
  return (
    <>
      <PageHeader
        title={
          calendars === undefined
            ? 'Calendars'
            : calendars.length === 0
              ? 'No calendars yet'
              : count(calendars.length, 'calendar')
        }
        tab="Calendars"
        actions={
          <Allowed to="calendar-put">
            <button type="button" className="main" onClick={() => setIsNew(true)}>
              New calendar
            </button>
          </Allowed>
        }
      >
        <p>Jobs that use a calendar have no scheduled runs on its closed days.</p>
        <ErrorMessage error={found.error} />
      </PageHeader>
      {isNew && <NewCalendar known={calendars ?? []} onDone={() => setIsNew(false)} />}
      {calendars?.map((calendar) => (
        <CalendarCard key={calendar.name} calendar={calendar} />
      ))}
    </>
  );
}

function NewCalendar(props: { readonly known: readonly CalendarAnswer[]; readonly onDone: () => void }) {
  const { known, onDone } = props;
  const [name, setName] = useState('');
  const isTaken = known.some((calendar) => calendar.name === name.trim());
  return (
    <Card title="New calendar">
      <div className="field">
        <label>
          Name
          <input value={name} placeholder="holidays" onChange={({ target }) => setName(target.value)} />
        </label>
        {isTaken && <p className="fault">A calendar with this name already exists. Edit it below.</p>}
      </div>
      <CalendarEditor name={name.trim()} closed={[]} isReady={name.trim() !== '' && !isTaken} onDone={onDone}>
        <button type="button" onClick={onDone}>
          Cancel
        </button>
      </CalendarEditor>
    </Card>
  );
}

function CalendarCard({ calendar }: { readonly calendar: CalendarAnswer }) {
  const { name, closed, ends_on: end = null, modified_at: modifiedAt, by } = calendar;
  const zone = useZone();
  const [isConfirming, setIsConfirming] = useState(false);
  const writes = useWrites();
  const remove = () => {
    setIsConfirming(false);
    writes.mutate([{ method: 'DELETE', path: `/v1/calendars/${encodeSegment(name)}` }], {
      onSuccess: () => showToast(`${name} was deleted.`),
    });
  };
  return (
    <Card title={name} note={`changed ${formatTimeWithZone(modifiedAt, zone)}${by === undefined ? '' : ` by ${by}`}`}>
      <CalendarEnd name={name} end={end} />
      <MonthOf name={name} closed={closed} />
      <details>
        <summary>Closed days and hours</summary>
        <CalendarEditor key={modifiedAt} name={name} closed={closed} isReady onDone={() => undefined}>
          <Allowed to="calendar-delete">
            <button type="button" disabled={writes.isDisabled} onClick={() => setIsConfirming(true)}>
              Delete …
            </button>
          </Allowed>
        </CalendarEditor>
      </details>
      <ErrorMessage error={writes.error} />
      {isConfirming && (
        <Dialog title={`Delete ${name}?`} yes="Delete" isDestructive onYes={remove} onNo={() => setIsConfirming(false)}>
          <p>A calendar cannot be deleted while jobs use it. Remove it from those jobs first.</p>
        </Dialog>
      )}
    </Card>
  );
}

function CalendarEnd({ name, end }: { readonly name: string; readonly end: string | null }): ReactNode {
  const [warning] = endWarnings(name, end, Date.now());
  if (warning !== undefined)
    return (
      <p className="warning">
        The {warning}. <ManualLink warning={warning} />
      </p>
    );
  return <p>{end === null ? 'Never ends.' : `Ends on ${end}.`}</p>;
}

interface CalendarEditorProps {
  readonly name: string;
  readonly closed: readonly string[];
  readonly isReady: boolean;
  readonly onDone: () => void;
  readonly children: ReactNode;
}

/** Edits a calendar as text, one entry per line. */
function CalendarEditor({ name, closed, isReady, onDone, children }: CalendarEditorProps) {
  const [text, setText] = useState(closed.join('\n'));
  const { may } = usePermissions();
  const writes = useWrites();
  const save = () =>
    writes.mutate(
      [{ method: 'PUT', path: `/v1/calendars/${encodeSegment(name)}`, body: { closed: text.split('\n') } }],
      {
        onSuccess: () => {
          showToast(`${name} was saved. The change takes effect within seconds.`);
          onDone();
        },
      },
    );
  return (
    <>
      <div className="field">
        <label>
          Entries, one per line
          <textarea
            value={text}
            rows={4}
            readOnly={!may('calendar-put')}
            placeholder={'sat-sun\n12-25 # Christmas Day'}
            onChange={({ target }) => setText(target.value)}
          />
        </label>
        <small>Allowed: {CLOSURE_SYNTAX}. Use # to add a comment.</small>
      </div>
      <ErrorMessage error={writes.error} />
      <div className="act">
        <Allowed to="calendar-put">
          <button
            type="button"
            className="main"
            disabled={writes.isDisabled || !isReady || text.trim() === ''}
            aria-busy={writes.isPending}
            onClick={save}
          >
            Save
          </button>
        </Allowed>
        {children}
      </div>
    </>
  );
}

const WEEKDAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const STATES = { open: 'open', closed: 'closed', partly: 'partly closed' };

/** The month view of a calendar, with closed and partly closed days shaded. */
function MonthOf({ name, closed }: { readonly name: string; readonly closed: readonly string[] }) {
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
