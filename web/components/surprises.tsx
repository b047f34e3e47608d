/** The server's warnings about a repair, with the option that avoids them. */
import type { ReactNode } from 'react';
import { fieldsOfWarning, type Warning } from '../../src/jobs/warning.ts';
import { ManualLink } from './manual-link.tsx';
import { ServerText } from './server-text.tsx';

interface SurprisesProps {
  readonly warnings: readonly Warning[];
  readonly isAvoided: boolean;
  readonly isDisabled?: boolean;
  readonly onChange: (isAvoided: boolean) => void;
}

export function Surprises({ warnings, isAvoided, isDisabled, onChange }: SurprisesProps): ReactNode {
  const all = warnings.map(fieldsOfWarning);
  return (
    <>
      {all.map(({ message, effectLength }) => (
        <p key={message} role="note">
          Warning: <ServerText>{message.slice(0, effectLength)}</ServerText>. <ManualLink warning={message} />
        </p>
      ))}
      {(isAvoided || all.some(({ reason }) => reason === 'not-as-scheduled')) && (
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
