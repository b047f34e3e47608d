/** The dialogs of the admin area, and their fields. A dialog stays open until its request has succeeded. */
import { type ReactNode, useId } from 'react';
import { RECORD_NAME_PATTERN, RECORD_NAME_SYNTAX } from '../../src/jobs/names.ts';
import { ApiError, type FieldError, type Reply } from '../api/client.ts';
import { useWrites, type WriteRequest } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { BY_COMMA, readPairs } from '../format/pairs.ts';
import { capitalize } from '../format/text.ts';

interface RemoveDialogProps {
  readonly verb: 'Revoke' | 'Delete';
  /** Such as `token deploy`. */
  readonly what: string;
  readonly request: WriteRequest;
  readonly onClose: () => void;
  /** The consequences. */
  readonly children: ReactNode;
}

export function RemoveDialog({ verb, what, request, onClose, children }: RemoveDialogProps): ReactNode {
  const writes = useWrites();
  const onSuccess = (): void => {
    showToast(`${capitalize(what)} was ${verb.toLowerCase()}d.`);
    onClose();
    // The button that opened the dialog is gone. The page can take the focus once the dialog has closed.
    requestAnimationFrame(() => document.getElementById('content')?.focus({ preventScroll: true }));
  };
  return (
    <Dialog
      title={`${verb} ${what}?`}
      yes={verb}
      isDestructive
      isReady={!writes.isDisabled}
      onYes={() => writes.mutate([request], { onSuccess })}
      onNo={onClose}
    >
      <p>{children}</p>
      <ErrorMessage error={writes.error} />
    </Dialog>
  );
}

interface FormDialogProps<Body> {
  readonly title: string;
  readonly yes: string;
  /** Undefined while the form is incomplete or invalid. */
  readonly request: WriteRequest | undefined;
  readonly onDone: (reply: Reply<Body>) => void;
  readonly onClose: () => void;
  /** `faultOf` returns the server's objection to a field of the request body. */
  readonly children: (faultOf: (field: string) => string | undefined) => ReactNode;
}

export function FormDialog<Body>({ title, yes, request, onDone, onClose, children }: FormDialogProps<Body>): ReactNode {
  const writes = useWrites<Body>();
  const isEdited = JSON.stringify(writes.variables?.[0]) !== JSON.stringify(request);
  const error = isEdited ? null : writes.error;
  const faults = error instanceof ApiError ? error.faults : [];
  const shown = new Set<FieldError>();
  const fields = children((field) => {
    const fault = faults.find((one) => one.field.split('.')[0] === field);
    if (fault !== undefined) shown.add(fault);
    return fault && `This ${fault.message}. Allowed: ${fault.allowed}.`;
  });
  const send = (): void => {
    if (request === undefined) return;
    writes.mutate([request], {
      onSuccess: ([reply]) => {
        onClose();
        if (reply !== undefined) onDone(reply);
      },
    });
  };
  return (
    <Dialog title={title} yes={yes} isReady={request !== undefined && !writes.isDisabled} onYes={send} onNo={onClose}>
      {fields}
      {shown.size === 0 ? (
        <ErrorMessage error={error} />
      ) : (
        <p className="fault" role="alert">
          Correct the marked fields.
        </p>
      )}
    </Dialog>
  );
}

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly hint?: string | undefined;
  readonly placeholder?: string;
  /** Replaces the hint. */
  readonly fault?: string | undefined;
  readonly isMultiline?: boolean;
  readonly isPassword?: boolean;
}

export function Field({
  label,
  value,
  onChange,
  hint,
  placeholder,
  fault,
  isMultiline,
  isPassword,
}: FieldProps): ReactNode {
  const id = useId();
  const Input = isMultiline === true ? 'textarea' : 'input';
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      <Input
        id={id}
        value={value}
        placeholder={placeholder}
        type={isPassword ? 'password' : undefined}
        autoComplete={isPassword ? 'new-password' : 'off'}
        autoCapitalize="none"
        // Some browsers send the text to a spelling service.
        spellCheck={false}
        aria-invalid={fault !== undefined}
        aria-describedby={`${id}-hint`}
        onChange={({ target }) => onChange(target.value)}
      />
      <small id={`${id}-hint`} className={fault === undefined ? undefined : 'fault'}>
        {fault ?? hint}
      </small>
    </div>
  );
}

/** Parses a field of `name=value` pairs. An empty field has neither pairs nor a fault. */
export function pairsIn(text: string): { readonly pairs?: Readonly<Record<string, string>>; readonly fault?: string } {
  if (text.trim() === '') return {};
  const read = readPairs(text, BY_COMMA);
  return read.type === 'pairs' ? { pairs: read.pairs } : { fault: `${read.message}. Allowed: ${read.allowed}.` };
}

/** Checks the name of a token or secret, which becomes part of a URL. */
export function nameFault(name: string): string | undefined {
  return name === '' || new RegExp(`^${RECORD_NAME_PATTERN}$`).test(name)
    ? undefined
    : `Allowed: ${RECORD_NAME_SYNTAX}.`;
}
