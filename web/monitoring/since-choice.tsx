/** Selects the period for which failures are listed: a preset or a custom start time. */

import { instantOf, localOf } from '../format/time.ts';
import { isSpan, SINCE } from './failures.ts';

const DAY_MS = 86_400_000;
/** The option that shows the custom time input. */
const CUSTOM = 'own';

interface SinceChoiceProps {
  readonly since: string;
  readonly zone: string;
  readonly onChange: (since: string) => void;
}

export function SinceChoice({ since, zone, onChange }: SinceChoiceProps) {
  const isCustom = !isSpan(since);
  return (
    <span className="since">
      <select
        aria-label="Period"
        value={isCustom ? CUSTOM : since}
        onChange={({ target: { value } }) => onChange(value === CUSTOM ? String(Date.now() - DAY_MS) : value)}
      >
        {SINCE.map(([value, text]) => (
          <option key={value} value={value}>
            since {text}
          </option>
        ))}
        <option value={CUSTOM}>since …</option>
      </select>
      {isCustom && (
        <input
          type="datetime-local"
          aria-label={`Start time, ${zone}`}
          value={localOf(Number(since), zone)}
          onChange={({ target: { value } }) => {
            const atMs = instantOf(value, zone);
            if (!Number.isNaN(atMs)) onChange(String(atMs));
          }}
        />
      )}
    </span>
  );
}
