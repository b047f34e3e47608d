/** Adds or edits a queue's schedule. An edit keeps the options that the form does not show. */

import { type ReactNode, useState } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import type { QueueSchedule, QueueSchedules } from '../../src/api/queue-schedules/schemas.ts';
import { withoutDstRule } from '../../src/jobs/defaults.ts';
import type { JsonMap } from '../../src/jobs/values/field-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { parseExactly } from '../format/exact-json.ts';
import { useDebounced } from '../format/time.ts';

interface ScheduleDialogProps {
  readonly name: string;
  readonly stored?: QueueSchedule;
  readonly onClose: () => void;
}

export function ScheduleDialog({ name, stored, onClose }: ScheduleDialogProps): ReactNode {
  const [key, setKey] = useState(stored?.key ?? '');
  const [schedule, setSchedule] = useState(stored?.schedule ?? '');
  const [timezone, setTimezone] = useState(stored?.timezone ?? '');
  const [type, setType] = useState(stored?.type ?? '');
  const [text, setText] = useState(JSON.stringify(stored?.payload, null, 2) ?? '');
  const [inherit, setInherit] = useState(stored?.inherit);
  const queue = useApi<Job>(`/v1/jobs/${encodeSegment(name)}`, false).data?.body;
  const isInheriting = inherit ?? (queue === undefined || queue.defaults !== undefined);
  const writes = useWrites();
  const path = schedulesPath(name);
  const newKey = useDebounced(stored === undefined ? key : '');
  const existing = useApi<QueueSchedules>(newKey === '' ? null : `${path}${query({ key: newKey })}`, false);
  const isTaken =
    existing.data?.body.items.some((item) => item.key === key && (item.type ?? '') === type.trim()) === true &&
    !writes.isPending;
  const payload = readPayload(text);
  const save = (): void => {
    // The server works out an implied DST rule again for the new schedule.
    const isImplied = queue?.defaults !== undefined && !(isInheriting && queue.clock_change);
    const own = isImplied ? withoutDstRule({ ...stored } as JsonMap) : stored;
    // With `next`, the server takes the expression for a stored one, and does not check it for mistakes.
    const next = schedule === stored?.schedule ? stored.next : undefined;
    const body = {
      schedules: [
        { ...own, key, schedule, next, timezone: timezone.trim(), type: type.trim() || undefined, inherit, ...payload },
      ],
    };
    writes.mutate([{ method: 'PUT', path, body }], {
      onSuccess: () => {
        showToast(`The schedule ${key} was saved.`);
        onClose();
      },
    });
  };
  return (
    <Dialog
      title={stored === undefined ? `Add a schedule to ${name}` : `Schedule ${key}`}
      yes={isTaken ? 'Replace' : 'Save'}
      isReady={payload !== undefined && !writes.isDisabled}
      onYes={save}
      onNo={onClose}
    >
      {stored === undefined && (
        <label>
          Key
          <input required value={key} placeholder="customer-7" onChange={({ target }) => setKey(target.value)} />
          {isTaken && <small>This key already has a schedule, which will be replaced.</small>}
        </label>
      )}
      <label>
        Schedule
        <input
          required
          className="mono"
          value={schedule}
          placeholder="0 8 * * *"
          onChange={({ target }) => setSchedule(target.value)}
        />
        <small>Words such as “weekdays at 9:00”, or a cron expression.</small>
      </label>
      <label>
        Time zone
        <input
          list="schedule-zones"
          value={timezone}
          placeholder="that of the queue"
          onChange={({ target }) => setTimezone(target.value)}
        />
      </label>
      <datalist id="schedule-zones">
        {Intl.supportedValuesOf('timeZone').map((zone) => (
          <option key={zone} value={zone} />
        ))}
      </datalist>
      <label>
        Run type
        <input
          value={type}
          placeholder="none"
          readOnly={stored !== undefined}
          onChange={({ target }) => setType(target.value)}
        />
        {stored !== undefined && <small>The key and the type identify the schedule.</small>}
      </label>
      <label className="check">
        <input type="checkbox" checked={isInheriting} onChange={({ target }) => setInherit(target.checked)} />
        Inherit the queue's settings
      </label>
      <label className="payload-field">
        Payload
        <textarea
          className="mono"
          spellCheck={false}
          aria-invalid={payload === undefined}
          value={text}
          onChange={({ target }) => setText(target.value)}
        />
        <small>{payload === undefined ? 'This is not valid JSON. Text needs double quotes.' : 'JSON; optional.'}</small>
      </label>
      <ErrorMessage error={writes.error} />
    </Dialog>
  );
}

export function schedulesPath(name: string): string {
  return `/v1/queues/${encodeSegment(name)}/schedules`;
}

/** Returns undefined if the text is not JSON. */
function readPayload(text: string): { readonly payload: unknown } | undefined {
  try {
    return { payload: text.trim() === '' ? undefined : parseExactly(text) };
  } catch {
    return undefined;
  }
}
