/** The controls for the interval, days and times of a common schedule. */
import type { ReactNode } from 'react';
import { LINE } from '../../format/field-formats.ts';
import { DURATIONS } from '../controls/quantities.ts';
import { DateTimeInput, QuantityInput, Select } from '../controls/scalars.tsx';
import { DAY_NAMES, EVERY_DAY, MONTH_DAYS, type Pattern } from './pattern.ts';

interface PatternControlsProps {
  readonly pattern: Pattern;
  readonly onChange: (pattern: Pattern) => void;
}

export function PatternControls({ pattern, onChange }: PatternControlsProps): ReactNode {
  return (
    <>
      {pattern.type === 'interval' && (
        <Part caption="Every">
          <QuantityInput
            attributes={{ 'aria-label': 'Every' }}
            label="Every"
            scale={DURATIONS}
            value={pattern.every || undefined}
            onChange={(every) => onChange({ ...pattern, every: LINE.write(every) })}
          />
        </Part>
      )}
      {pattern.type === 'once' && (
        <Part caption="Date and time">
          <DateTimeInput
            attributes={{ 'aria-label': 'Date and time' }}
            value={pattern.at}
            onChange={(at) => onChange({ ...pattern, at: LINE.write(at) })}
          />
        </Part>
      )}
      {pattern.type === 'monthly' && (
        <Part caption="Day of the month">
          <Select
            attributes={{ 'aria-label': 'Day of the month' }}
            values={[...MONTH_DAYS.keys()]}
            labels={Object.fromEntries(MONTH_DAYS)}
            value={pattern.day}
            onChange={(day) => onChange({ ...pattern, day: String(day) })}
          />
          {Number.parseInt(pattern.day, 10) > 28 && <small>Shorter months are skipped.</small>}
        </Part>
      )}
      {pattern.type === 'days' && <Days days={pattern.days} onChange={(days) => onChange({ ...pattern, days })} />}
      {'times' in pattern && <Times times={pattern.times} onChange={(times) => onChange({ ...pattern, times })} />}
    </>
  );
}

function Part({ caption, children }: { readonly caption: string; readonly children: ReactNode }): ReactNode {
  return (
    <div className="field">
      <span className="label">{caption}</span>
      {children}
    </div>
  );
}

function Days({
  days,
  onChange,
}: {
  readonly days: readonly number[];
  readonly onChange: (days: readonly number[]) => void;
}): ReactNode {
  const toggle = (day: number): void => onChange(EVERY_DAY.filter((one) => days.includes(one) !== (one === day)));
  return (
    <Part caption="On">
      <fieldset className="day-toggles" aria-label="Days of the week">
        {DAY_NAMES.map((name, at) => (
          <button
            key={name}
            type="button"
            title={name}
            aria-pressed={days.includes(at + 1)}
            onClick={() => toggle(at + 1)}
          >
            {name.slice(0, 3)}
          </button>
        ))}
      </fieldset>
    </Part>
  );
}

function Times({
  times,
  onChange,
}: {
  readonly times: readonly string[];
  readonly onChange: (times: readonly string[]) => void;
}): ReactNode {
  return (
    <Part caption="At">
      <div className="control-row clock-times">
        {times.map((time, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: an input must keep its identity while its time is edited.
          <span key={at} className="control-row">
            <input
              type="time"
              aria-label={`Time ${at + 1}`}
              value={time}
              onChange={({ target }) => onChange(times.with(at, target.value))}
            />
            {times.length > 1 && (
              <button
                type="button"
                className="remove"
                aria-label={`Remove time ${at + 1}`}
                onClick={() => onChange(times.toSpliced(at, 1))}
              >
                ×
              </button>
            )}
          </span>
        ))}
        <button type="button" aria-label="Add a time" title="Add a time" onClick={() => onChange([...times, '18:00'])}>
          +
        </button>
      </div>
    </Part>
  );
}
