/** A queue's schedules, by key. A row expands to show the payload and the latest outcomes. */
import { type ReactNode, useState } from 'react';
import type { QueueSchedule, QueueSchedules } from '../../src/api/queue-schedules/schemas.ts';
import { fetchJson, query } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { useUrlState } from '../components/url-state.ts';
import { parseExactly } from '../format/exact-json.ts';
import { count } from '../format/text.ts';
import { formatTimeWithZone, precisionOf, useDebounced, useZone } from '../format/time.ts';
import { RunType } from '../runs/run-type.tsx';
import { ScheduleDetails } from './schedule-details.tsx';
import { ScheduleDialog, schedulesPath } from './schedule-dialog.tsx';

const PER_PAGE = 10;

/** An edit saves the payload again, so its numbers must not be rounded. */
const fetchSchedules: typeof fetchJson<QueueSchedules> = (path, request) =>
  fetchJson(path, { ...request, parse: parseExactly });

export function SchedulesCard({ name }: { readonly name: string }): ReactNode {
  const [read, write] = useUrlState();
  const prefix = useDebounced(read('schedule'));
  /** The cursors that led to the current page. */
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const [isAdding, setAdding] = useState(false);
  const path = `${schedulesPath(name)}${query({ prefix, limit: PER_PAGE, cursor: cursors.at(-1) })}`;
  const found = useApi(path, SLOW_POLL_MS, fetchSchedules);
  const { items = [], next = null, total } = found.data?.body ?? {};
  const search = (text: string): void => {
    setCursors([]);
    write('schedule', text);
  };
  const add = (
    <Allowed to="queue-schedule">
      <button type="button" className="small" onClick={() => setAdding(true)}>
        Add schedule
      </button>
    </Allowed>
  );
  return (
    <Card title="Schedules" note={add}>
      {total === 0 ? (
        <p className="soft">None. A schedule enqueues runs at set times, such as 08:00 in a customer’s time zone.</p>
      ) : (
        <div className="filters">
          <input
            type="search"
            aria-label="Start of a schedule key"
            placeholder={total === undefined ? '' : `Key prefix (${count(total, 'schedule')})`}
            value={read('schedule')}
            onChange={({ target }) => search(target.value)}
          />
        </div>
      )}
      <ErrorMessage error={found.error} />
      <ul className="queue-runs queue-schedules">
        {items.map((item) => (
          <ScheduleRow key={`${item.type ?? ''} ${item.key}`} name={name} item={item} />
        ))}
      </ul>
      {Boolean(total) && items.length === 0 && <p className="soft none">No matching schedules.</p>}
      {(next !== null || cursors.length > 0) && (
        <div className="act">
          <button
            type="button"
            className="small"
            disabled={cursors.length === 0}
            onClick={() => setCursors(cursors.slice(0, -1))}
          >
            Previous
          </button>
          <button
            type="button"
            className="small"
            disabled={next === null || found.isPlaceholderData}
            onClick={() => setCursors([...cursors, next ?? ''])}
          >
            Next
          </button>
        </div>
      )}
      {isAdding && <ScheduleDialog name={name} onClose={() => setAdding(false)} />}
    </Card>
  );
}

function ScheduleRow({ name, item }: { readonly name: string; readonly item: QueueSchedule }): ReactNode {
  const { key, schedule, zone: timezone = item.timezone, next } = item;
  const zone = useZone(timezone);
  const [isOpen, setOpen] = useState(false);
  return (
    <li>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <b>{key}</b>{' '}
          <span className="preview soft">
            <RunType type={item.type} />
            <code>{schedule}</code> · {timezone}
          </span>{' '}
          {next === null ? (
            <span className="soft">no next time</span>
          ) : (
            <time dateTime={next}>next {formatTimeWithZone(next, zone, precisionOf([next]))}</time>
          )}
        </summary>
        {isOpen && <ScheduleDetails name={name} item={item} zone={zone} />}
      </details>
    </li>
  );
}
