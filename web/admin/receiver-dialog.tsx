/** The form that adds or edits a stored receiver. */
import { type ReactNode, useState } from 'react';
import type { ListedReceiver } from '../../src/api/notifications/schemas.ts';
import { showToast } from '../components/toast.ts';
import { Field, FormDialog, nameFault, pairsIn } from './dialogs.tsx';
import { EventCheckboxes, EventChoiceField } from './receiver-events.tsx';
import {
  formOf,
  isPassword,
  OPTIONS,
  type Option,
  type ReceiverForm,
  requestOf,
  TYPE_NAMES,
  type Type,
} from './receiver-form.ts';

const LABELS: Option = ['labels', 'Job labels', 'Such as env=prod. Empty: all jobs.'];

interface ReceiverDialogProps {
  readonly known: readonly ListedReceiver[];
  /** Undefined for a new receiver. */
  readonly edited: ListedReceiver | undefined;
  /** The receiver's SMTP server is to serve all email addresses. */
  readonly isEmailSetup: boolean;
  readonly onTest: (name: string) => void;
  readonly onClose: () => void;
}

export function ReceiverDialog({ known, edited, isEmailSetup, onTest, onClose }: ReceiverDialogProps): ReactNode {
  // The list is refreshed while the dialog is open.
  const [stored] = useState(edited);
  const [form, setForm] = useState<ReceiverForm>({
    ...formOf(stored),
    ...(isEmailSetup && { type: 'email', mailsOwners: true }),
  });
  const { name, type, texts, hasDestination, isOptIn } = form;
  const [required, ...optional] = OPTIONS[type];
  const isReplacing = known.some((receiver) => receiver.name === name);
  const checkbox = (field: 'hasDestination' | 'isOptIn' | 'mailsOwners', label: string): ReactNode => (
    <label className="check">
      <input
        type="checkbox"
        checked={form[field]}
        onChange={({ target }) => setForm({ ...form, [field]: target.checked })}
      />
      {label}
    </label>
  );
  return (
    <FormDialog
      title={stored === undefined ? 'New receiver' : `Edit receiver ${name}`}
      yes={hasDestination ? `${isReplacing ? 'Replace' : 'Save'} and test` : 'Save'}
      request={requestOf(form, stored)}
      onDone={() => (hasDestination ? onTest(name) : showToast(`Receiver ${name} was saved.`))}
      onClose={onClose}
    >
      {(faultOf) => {
        const input = ([field, label, hint]: Option): ReactNode => (
          <Field
            key={field}
            label={label}
            value={texts[field] ?? ''}
            onChange={(value) => setForm({ ...form, texts: { ...texts, [field]: value } })}
            hint={field === 'mail_host' && form.mailsOwners ? 'Such as smtp.example.org.' : hint}
            fault={(field === 'labels' ? pairsIn(texts[field] ?? '').fault : undefined) ?? faultOf(field)}
            isPassword={isPassword(field)}
          />
        );
        return (
          <>
            <p>{stored ? `Sends to ${stored.target}.` : 'Saving sends a test notification.'}</p>
            {stored === undefined && <NameAndType form={form} isReplacing={isReplacing} onChange={setForm} />}
            {stored && type !== 'heartbeat' && checkbox('hasDestination', 'Change the destination or credentials')}
            {stored && hasDestination && (
              <p>
                Enter all settings again, because the stored ones are never shown.
                {type === 'webhook' && ' A custom method or payload template is removed.'}
              </p>
            )}
            {hasDestination && input(required)}
            {hasDestination && optional.length > 0 && <div className="pair">{optional.map(input)}</div>}
            {type === 'email' && checkbox('mailsOwners', 'Also email job owners and the people in each job’s Notify')}
            {type !== 'heartbeat' && checkbox('isOptIn', 'Only for jobs that choose this receiver')}
            {type !== 'heartbeat' && !isOptIn && (
              <>
                <div className="pair">
                  {input(LABELS)}
                  <EventChoiceField form={form} isNew={stored === undefined} fault={faultOf('on')} onChange={setForm} />
                </div>
                {form.choice === 'selected' && <EventCheckboxes form={form} onChange={setForm} />}
              </>
            )}
          </>
        );
      }}
    </FormDialog>
  );
}

interface NameAndTypeProps {
  readonly form: ReceiverForm;
  readonly isReplacing: boolean;
  readonly onChange: (form: ReceiverForm) => void;
}

function NameAndType({ form, isReplacing, onChange }: NameAndTypeProps): ReactNode {
  const { name, type } = form;
  return (
    <div className="pair">
      <Field
        label="Name"
        value={name}
        onChange={(next) => onChange({ ...form, name: next })}
        hint={isReplacing ? 'This receiver exists, and will be replaced.' : 'Such as ops.'}
        fault={nameFault(name)}
      />
      <div className="field">
        <label htmlFor="receiver-type">Type</label>
        <select
          id="receiver-type"
          value={type}
          onChange={({ target }) => onChange({ ...form, type: target.value as Type })}
        >
          {Object.entries(TYPE_NAMES).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </div>
    </div>
  );
}
