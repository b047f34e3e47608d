/** Creates a shared limit from the job editor, since limits have no page of their own. */
import { type ReactNode, useState } from 'react';
import { createPortal } from 'react-dom';
import { Field, FormDialog } from '../../admin/dialogs.tsx';
import { encodeSegment, query } from '../../api/client.ts';
import { usePermissions } from '../../api/permissions.ts';

interface NewLimitProps {
  readonly known: readonly string[];
  readonly onCreated: (name: string) => void;
}

export function NewLimit(props: NewLimitProps): ReactNode {
  const { may, isLimited } = usePermissions();
  const [isOpen, setIsOpen] = useState(false);
  if (!may('limit-set') || isLimited) return null;
  return (
    <small>
      <button type="button" className="link" onClick={() => setIsOpen(true)}>
        New shared limit
      </button>
      {isOpen && createPortal(<LimitDialog {...props} onClose={() => setIsOpen(false)} />, document.body)}
    </small>
  );
}

function LimitDialog({ known, onCreated, onClose }: NewLimitProps & { readonly onClose: () => void }): ReactNode {
  const [name, setName] = useState('');
  const [units, setUnits] = useState('1');
  const isTaken = known.includes(name);
  const path = `/v1/limits/${encodeSegment(name)}${query({ units })}`;
  return (
    <FormDialog
      title="New shared limit"
      yes="Create"
      request={name === '' || units === '' || isTaken ? undefined : { method: 'PUT', path }}
      onDone={() => onCreated(name)}
      onClose={onClose}
    >
      {(faultOf) => (
        <>
          <Field
            label="Name"
            value={name}
            onChange={setName}
            hint="Such as database."
            fault={isTaken ? 'This limit already exists.' : undefined}
          />
          <Field
            label="Concurrency"
            value={units}
            onChange={setUnits}
            hint="Units that can be in use at once, across all jobs."
            fault={faultOf('units')}
          />
        </>
      )}
    </FormDialog>
  );
}
