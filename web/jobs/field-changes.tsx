/** Shows the old and new value of each field that differs between two job versions. */
import type { FieldChange } from '../../src/api/common-schemas.ts';
import { isDocument } from '../format/job-document.ts';

const LENGTH_MAX = 160;

interface FieldChangesProps {
  readonly changes: readonly FieldChange[];
  /** Disables truncation of long values. */
  readonly isWhole?: boolean;
}

export function FieldChanges({ changes, isWhole = false }: FieldChangesProps) {
  const textOf = (value: unknown) => {
    const text = typeof value === 'string' ? value : JSON.stringify(value, null, isDocument(value) ? 2 : 0);
    return isWhole || text.length <= LENGTH_MAX ? text : `${text.slice(0, LENGTH_MAX)} …`;
  };
  return (
    <dl className="field-changes">
      {changes.map(({ field, before, after, secret }) => (
        <div key={field}>
          <dt>{field.replace(/^executor_config\./, '')}</dt>
          {secret === true ? (
            <dd className="soft">changed (values hidden because they may be secret)</dd>
          ) : (
            <dd>
              {isSet(before) && <del>{textOf(before)}</del>}
              {isSet(after) ? <ins>{textOf(after)}</ins> : <span className="soft">not set</span>}
            </dd>
          )}
        </div>
      ))}
    </dl>
  );
}

function isSet(value: unknown): boolean {
  return value !== null && value !== undefined && value !== '';
}
