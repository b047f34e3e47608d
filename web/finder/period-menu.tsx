/** Selects the period of the run finder. */
import { type ReactNode, useState } from 'react';
import { useLocation } from 'wouter';
import { MINUTE_MS } from '../../src/base/time-units.ts';
import { parseDuration } from '../../src/jobs/schedule/time/duration.ts';
import { Dialog } from '../components/dialog.tsx';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { useUrlState } from '../components/url-state.ts';
import { instantOf, isInstant, localOf, timeColumnLabel, useZone } from '../format/time.ts';
import { finderPath, type Selector } from './selector.ts';

/** By the value of `since`. */
const PERIODS = new Map([
  ['', 'Any time'],
  ['15m', 'Last 15 minutes'],
  ['1h', 'Last hour'],
  ['24h', 'Last 24 hours'],
  ['7d', 'Last 7 days'],
  ['30d', 'Last 30 days'],
]);

/** Undefined for a period that the menu does not list. */
export function periodName({ since = '', until }: Selector): string | undefined {
  return until === undefined ? PERIODS.get(since) : undefined;
}

export function PeriodMenu({ selector }: { readonly selector: Selector }): ReactNode {
  const [, navigate] = useLocation();
  const [read] = useUrlState();
  const [isCustom, setIsCustom] = useState(false);
  const choose = (period: Selector): void => navigate(finderPath({ ...selector, ...period, by: read('by') }));
  return (
    <>
      <DropdownMenu label={periodName(selector) ?? 'Custom period'}>
        {[...PERIODS].map(([since, name]) => (
          <button key={since} type="button" onClick={() => choose({ since, until: '' })}>
            {name}
          </button>
        ))}
        <button type="button" onClick={() => setIsCustom(true)}>
          Custom period …
        </button>
      </DropdownMenu>
      {isCustom && <PeriodDialog selector={selector} onChoose={choose} onClose={() => setIsCustom(false)} />}
    </>
  );
}

interface PeriodDialogProps {
  readonly selector: Selector;
  readonly onChoose: (period: Selector) => void;
  readonly onClose: () => void;
}

/** Stores timestamps, so that a link means the same in every time zone. */
function PeriodDialog({ selector, onChoose, onClose }: PeriodDialogProps): ReactNode {
  const zone = useZone();
  const [{ since = '', until = '' }, setPeriod] = useState<Selector>(() => ({
    since: asInstant(selector['since']),
    until: asInstant(selector['until']),
  }));
  const isReversed = until !== '' && Number(since) > Number(until);
  const input = (field: string, text: string, value: string): ReactNode => (
    <label className="field">
      {timeColumnLabel(text, zone)}
      <input
        type="datetime-local"
        defaultValue={isInstant(value) ? localOf(Number(value), zone) : ''}
        onChange={({ target }) => setPeriod({ since, until, [field]: String(instantOf(target.value, zone) || '') })}
      />
    </label>
  );
  return (
    <Dialog
      title="Custom period"
      yes="Show runs"
      isReady={!isReversed}
      onYes={() => {
        onChoose({ since, until });
        document.querySelector('dialog')?.close();
      }}
      onNo={onClose}
    >
      <p>Selects the runs that finished in the period, and the active runs that were created in it.</p>
      {input('since', 'From', since)}
      {input('until', 'To', until)}
      {isReversed && (
        <p className="fault" role="alert">
          The period ends before it starts.
        </p>
      )}
    </Dialog>
  );
}

/** Turns a duration ago, such as `1h`, into a timestamp of a whole minute. */
function asInstant(value = ''): string {
  const agoMs = value === '' || isInstant(value) ? undefined : parseDuration(value);
  return agoMs === undefined ? value : String(Math.floor((Date.now() - agoMs) / MINUTE_MS) * MINUTE_MS);
}
