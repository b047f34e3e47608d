/** The server's warnings about a repair, with the option that avoids them. */
import type { ReactNode } from 'react';
import { surprisesIn } from '../../src/jobs/runs/repair-surprises.ts';
import { ManualLink } from './manual-link.tsx';
import { ServerText } from './server-text.tsx';

interface SurprisesProps {
  readonly warnings: readonly string[];
  readonly isAvoided: boolean;
  readonly isDisabled?: boolean;
  readonly onChange: (isAvoided: boolean) => void;
}

export function Surprises({ warnings, isAvoided, isDisabled, onChange }: SurprisesProps): ReactNode {
  return (
    <>
      {warnings.map((warning) => (
        <p key={warning} role="note">
          Warning: <ServerText>{surprisesIn(warning)[0] ?? warning}</ServerText>. <ManualLink warning={warning} />
        </p>
      ))}
      {(isAvoided || warnings.flatMap(surprisesIn).length > 0) && (
        <label className="check">
          <input
            type="checkbox"
            checked={isAvoided}
            disabled={isDisabled}
            onChange={({ target }) => onChange(target.checked)}
          />
          Keep to the schedule and its rules
        </label>
      )}
    </>
  );
}
