/** The dialog for pausing jobs, with an end time and a reason. */

import { type ReactNode, useState } from 'react';
import { useApi } from '../api/queries.ts';
import { Dialog } from '../components/dialog.tsx';
import { formatTime, useNow } from '../format/time.ts';
import type { Pause } from './actions.ts';
import { readUntil, UNTIL_HINT } from './pause-until.ts';

interface PauseDialogProps {
  readonly what: string;
  /** The job's time zone, when pausing a single job. Defaults to the cluster's. */
  readonly zone?: string;
  /** The job's `on_pause`. With `run`, the dialog offers to change it. */
  readonly policy?: string;
  /** Its runs are enqueued, so a pause that does not hold them would have little effect. */
  readonly isQueue?: boolean;
  readonly onPause: (pause: Pause, shouldHold: boolean) => void;
  readonly onNo: () => void;
  readonly children?: ReactNode;
}

const REASON_MAX = 500;
const ENDS = [
  ['1h', 'for an hour'],
  ['8h', 'for 8 hours'],
  ['', 'until resumed'],
] as const;

export function PauseDialog(props: PauseDialogProps) {
  const { what, zone: ofJob, policy, isQueue = false, onPause, onNo, children } = props;
  // A scheduled job may have `on_pause: hold` only from an earlier pause, and its job file would reset that.
  const [shouldHold, setShouldHold] = useState(policy === 'hold' ? !isQueue : isQueue);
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
      onYes={() => end !== undefined && onPause({ reason, until: end.text }, shouldHold)}
      onNo={onNo}
    >
      {children}
      <p>
        {policy === 'hold' || shouldHold
          ? 'During the pause, scheduled runs are skipped, and other new runs are accepted but do not start. Running attempts continue.'
          : 'During the pause, scheduled runs are skipped and queued runs stay queued. Running attempts continue, and manual and enqueued runs still start.'}
      </p>
      {policy === 'run' && (
        <label className="check">
          <input type="checkbox" checked={shouldHold} onChange={({ target }) => setShouldHold(target.checked)} />
          <span>
            Hold manual and enqueued runs too. Saves <code>on_pause: hold</code>, which also applies to later pauses.
          </span>
        </label>
      )}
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
