/** The dialog for pausing jobs, with an end time and a reason. */
import { type ReactNode, useState } from 'react';
import { useApi } from '../api/queries.ts';
import { Dialog } from '../components/dialog.tsx';
import { formatTime, useNow } from '../format/time.ts';
import { readUntil, UNTIL_HINT } from './pause-until.ts';

interface PauseDialogProps {
  readonly what: string;
  /** The job's time zone, when pausing a single job. Defaults to the cluster's. */
  readonly zone?: string;
  /** The job has `on_pause: hold`. */
  readonly isHolding?: boolean;
  readonly onPause: (fields: { readonly reason: string; readonly until: string }) => void;
  readonly onNo: () => void;
  readonly children?: ReactNode;
}

const REASON_MAX = 500;
const ENDS = [
  ['1h', 'for an hour'],
  ['8h', 'for 8 hours'],
  ['', 'until resumed'],
] as const;

export function PauseDialog({ what, zone: ofJob, isHolding = false, onPause, onNo, children }: PauseDialogProps) {
  const [reason, setReason] = useState('');
  const [until, setUntil] = useState('1h');
  const settings = useApi<{ readonly default_zone: string }>('/v1/settings').data?.body;
  const zone = ofJob ?? settings?.default_zone ?? 'UTC';
  const end = readUntil(until, zone, useNow());
  const isLong = reason.length > REASON_MAX;
  return (
    <Dialog
      title={`Pause ${what}?`}
      yes="Pause"
      isReady={end !== undefined && !isLong}
      onYes={() => end !== undefined && onPause({ reason, until: end.text })}
      onNo={onNo}
    >
      {children}
      <p>
        {isHolding
          ? 'During the pause, new runs are accepted but do not start. Running attempts continue.'
          : 'During the pause, scheduled runs are skipped and queued runs stay queued. Running attempts continue, and manual and enqueued runs still start.'}
      </p>
      <label>
        Until
        <input
          list="ends"
          value={until}
          placeholder="until resumed"
          aria-invalid={end === undefined}
          aria-describedby="end"
          onChange={({ target }) => setUntil(target.value)}
        />
        <small id="end" className={end === undefined ? 'fault' : ''}>
          {end === undefined
            ? `Invalid time. Enter ${UNTIL_HINT}, or leave it empty.`
            : end.atMs === null
              ? 'Until resumed.'
              : `Until ${formatTime(Math.floor(end.atMs / 60_000) * 60_000, zone)}, ${zone}.`}
        </small>
      </label>
      <datalist id="ends">
        {ENDS.map(([value, text]) => (
          <option key={value} value={value} label={text} />
        ))}
      </datalist>
      <label>
        Reason
        <input
          value={reason}
          placeholder="database migration"
          aria-invalid={isLong}
          onChange={({ target }) => setReason(target.value)}
        />
        {isLong && (
          <small className="fault">
            Too long: {reason.length} characters. The maximum is {REASON_MAX}.
          </small>
        )}
      </label>
    </Dialog>
  );
}
