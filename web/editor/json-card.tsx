/** The JSON editor, with the errors and warnings that the form does not show. */
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import type { FieldError } from '../api/client.ts';
import { FieldErrorText } from './fields.tsx';
import { descriptionOf } from './form-fields.ts';

interface JsonCardProps {
  readonly text: string;
  readonly isReadOnly: boolean;
  readonly onText: (text: string) => void;
  /** The parse error, if any. */
  readonly problem: string | undefined;
  readonly faults: readonly FieldError[];
  readonly warnings: readonly string[];
}

export function JsonCard({ text, isReadOnly, onText, problem, faults, warnings }: JsonCardProps) {
  return (
    <section className="card json">
      <div className="row">
        <h2>JSON</h2>
        <small>the full definition, in API format</small>
      </div>
      <textarea
        aria-label="The job as JSON"
        spellCheck={false}
        readOnly={isReadOnly}
        value={text}
        rows={Math.max(16, text.split('\n').length + 1)}
        onChange={({ target }) => onText(target.value)}
      />
      <div role="status">
        {problem !== undefined && <p className="fault">{problem}</p>}
        {faults.map((fault) => (
          <FieldErrorText key={fault.field + fault.message} fault={fault} name={fault.field} />
        ))}
        {warnings.map((warning) => (
          <p key={warning} className="warning">
            {warning}
          </p>
        ))}
      </div>
      <details>
        <summary>Field reference</summary>
        <dl>
          {DOCUMENT_FIELDS.map((field) => (
            <div key={field.json}>
              <dt>
                <code>{field.json}</code>
              </dt>
              <dd>{descriptionOf(field)}</dd>
            </div>
          ))}
        </dl>
      </details>
    </section>
  );
}
