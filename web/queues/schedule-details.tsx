/** The expanded row of a queue's schedule: what happened last, its payload, its outcomes and its actions. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Why } from '../../src/api/job-schemas.ts';
import type { QueueSchedule } from '../../src/api/queue-schedules/schemas.ts';
import type { PastFire } from '../api/api-types.ts';
import { query } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { type Page, useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { showToast } from '../components/toast.ts';
import { labelOfFire, reasonOf, startOfFire, statusOfFire } from '../format/status.ts';
import { capitalize, withLocalTimes } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';
import { runPath } from '../runs/run-again.ts';
import { ScheduleDialog, schedulesPath } from './schedule-dialog.tsx';

const OUTCOMES = 7;

interface DetailsProps {
  readonly name: string;
  readonly item: QueueSchedule;
  readonly zone: string;
}

export function ScheduleDetails({ name, item, zone }: DetailsProps): ReactNode {
  const { key, schedule: _schedule, timezone: _timezone, zone: _zone, next: _next, ...options } = item;
  const path = schedulesPath(name);
  const { type } = item;
  const why = useApi<Why>(`${path}/why${query({ key, type })}`);
  const fires = useApi<Page<PastFire>>(`${path}/fires${query({ key, type, from: '366d', limit: OUTCOMES })}`);
  const [dialog, setDialog] = useState<'edit' | 'remove'>();
  const writes = useWrites();
  const close = (): void => setDialog(undefined);
  // The row is gone by the time the request settles, so `mutate` would not call back. The dialog shows any error.
  const remove = (): void =>
    void writes
      .mutateAsync([
        { method: 'DELETE', path: `${path}${query(type === undefined ? { key, untyped: 'true' } : { key, type })}` },
      ])
      .then(
        () => showToast(`The schedule ${key} was removed.`),
        () => {},
      );
  return (
    <div className="run-details">
      <p className="soft">
        {why.data === undefined ? 'Loading …' : `${capitalize(withLocalTimes(why.data.body.answer, zone))}.`}
      </p>
      <div className="run-data">
        <figure>
          <figcaption>Payload and options</figcaption>
          <pre>{JSON.stringify(options, null, 2)}</pre>
        </figure>
        <figure>
          <figcaption>Latest outcomes</figcaption>
          <ul className="outcomes">
            {fires.data?.body.items.length === 0 && <li className="soft">None yet</li>}
            {fires.data?.body.items.map((fire) => {
              const time = formatTimeWithZone(startOfFire(fire), zone, 'second');
              const isUnknown = fire.outcome === 'ran' && !fire.state;
              return (
                <li key={startOfFire(fire)}>
                  {fire.run && fire.state ? <Link href={runPath(name, fire.run)}>{time}</Link> : <span>{time}</span>}
                  <StatusLabel kind={isUnknown ? 'next' : statusOfFire(fire)}>
                    {isUnknown ? 'ran' : labelOfFire(fire)}
                  </StatusLabel>
                  <span className="soft">{isUnknown ? 'result not retained' : reasonOf(fire)}</span>
                </li>
              );
            })}
          </ul>
        </figure>
      </div>
      <div className="act">
        <Allowed to="queue-schedule">
          <button type="button" className="small" onClick={() => setDialog('edit')}>
            Edit schedule
          </button>
        </Allowed>
        <Allowed to="queue-unschedule">
          <button type="button" className="small" onClick={() => setDialog('remove')}>
            Remove schedule
          </button>
        </Allowed>
      </div>
      <ErrorMessage error={why.error ?? fires.error} />
      {dialog === 'edit' && <ScheduleDialog name={name} stored={item} onClose={close} />}
      {dialog === 'remove' && (
        <Dialog
          title={`Remove the schedule ${key}?`}
          yes="Remove"
          isDestructive
          isReady={!writes.isDisabled}
          onYes={remove}
          onNo={close}
        >
          <p>Its outcomes are deleted too. Runs that it has already enqueued continue.</p>
          <ErrorMessage error={writes.error} />
        </Dialog>
      )}
    </div>
  );
}
