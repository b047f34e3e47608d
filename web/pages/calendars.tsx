/** The calendars page. A calendar lists the days and hours when the jobs that use it do not run. */
import { type ReactNode, useState } from 'react';
import type { CalendarAnswer } from '../../src/api/calendars/schemas.ts';
import { CLOSURE_SYNTAX } from '../../src/jobs/schedule/calendar.ts';
import { encodeSegment } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { MonthOf } from '../calendars/month-view.tsx';
import { Allowed } from '../components/allowed.tsx';
import { Card, ErrorMessage, PageHeader } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';
import { formatTimeWithZone, useZone } from '../format/time.ts';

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
  const { name, closed, modified_at: modifiedAt, by } = calendar;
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

interface CalendarEditorProps {
  readonly name: string;
  readonly closed: readonly string[];
  readonly isReady: boolean;
  readonly onDone: () => void;
  /** Additional buttons next to Save. */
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
