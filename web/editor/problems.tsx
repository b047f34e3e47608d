/** Lists the draft's warnings and corrections, and the errors that the form has no field for. */
import { type ReactNode, useContext } from 'react';
import { ManualLink } from '../components/manual-link.tsx';
import { ServerText } from '../components/server-text.tsx';
import { isWithin } from '../format/job-document.ts';
import { correctionsOf } from './corrections.ts';
import { errorText, FormContext } from './fields.tsx';
import type { LiveCheck } from './job-check.ts';
import { optionsOf } from './options.ts';

interface ProblemsProps {
  readonly check: LiveCheck;
  readonly hasNameField: boolean;
  readonly isReadOnly: boolean;
}

export function Problems({ check, hasNameField, isReadOnly }: ProblemsProps): ReactNode {
  const { document, faults, change } = useContext(FormContext);
  const { answer, isCurrent } = check;
  const inForm = [
    ...optionsOf(document).map(({ path }) => path),
    'schedule',
    'timezone',
    hasNameField ? 'name' : 'displayname',
  ];
  const corrections = answer === undefined || isReadOnly ? [] : correctionsOf(check.document);
  return (
    <div className="draft-problems" role="status">
      {faults
        .filter(({ field }) => !inForm.some((path) => isWithin(field, path)))
        .map((fault) => (
          <p key={fault.field + fault.message} className="fault">
            <code>{fault.field}</code> <ServerText>{errorText(fault)}</ServerText>
          </p>
        ))}
      {answer?.warnings.map((warning) => (
        <p key={warning} className="warning">
          <ServerText>{warning}</ServerText> <ManualLink warning={warning} />
        </p>
      ))}
      {corrections.map(({ action, preview, path, value }) => (
        <div key={preview} className="correction">
          <code>{preview}</code>
          {/* A correction of an earlier draft would undo what the user has typed since. */}
          <button type="button" className="small" disabled={!isCurrent} onClick={() => change(path, value)}>
            {action}
          </button>
        </div>
      ))}
    </div>
  );
}
