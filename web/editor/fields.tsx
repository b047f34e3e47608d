/** Binds inputs to the fields of the job document, and shows their validation errors. */
import { createContext, type HTMLAttributes, type ReactNode, useContext, useId, useState } from 'react';
import type { FieldError } from '../api/client.ts';
import { ServerText } from '../components/server-text.tsx';
import { type Format, LINE } from '../format/field-formats.ts';
import { type Document, isSame, isWithin, valueAt } from '../format/job-document.ts';

export interface FormState {
  readonly document: Document;
  readonly faults: readonly FieldError[];
  /** The job's time zone, if it is known. */
  readonly zone?: string | undefined;
  readonly receivers?: readonly string[] | undefined;
  /** Returns the default of an empty field, if that depends on the job's other fields. */
  readonly implied?: (path: string) => unknown;
  /** Undefined removes the field. */
  readonly change: (path: string, value: unknown) => void;
}

export const FormContext = createContext<FormState>({ document: {}, faults: [], change: () => undefined });

/** Connect an input to its label and messages. */
export type Attributes = HTMLAttributes<HTMLElement>;

/** A control calls `onChange` only for the user's input, so showing a value never rewrites it. */
export interface ControlProps {
  readonly attributes: Attributes;
  readonly value: unknown;
  readonly onChange: (value: unknown) => void;
}

interface FieldProps {
  readonly label: string;
  /** For example, `executor_config.command`. */
  readonly path: string;
  readonly hint?: ReactNode;
  /** Shown beside the label. */
  readonly tools?: ReactNode;
  /** Replaces the server's errors, if the control knows better what is wrong. */
  readonly explained?: Pick<FieldError, 'message' | 'allowed'> | undefined;
  readonly children: (control: ControlProps) => ReactNode;
}

export function Field({ label, path, hint, tools, explained, children }: FieldProps): ReactNode {
  const { document, faults, change } = useContext(FormContext);
  const id = useId();
  const own = faults.filter(({ field }) => isWithin(field, path));
  const errors = new Set((explained !== undefined && own.length > 0 ? [explained] : own).map(errorText));
  return (
    <div className="field" data-path={path}>
      <label htmlFor={id}>{label}</label>
      {children({
        attributes: { id, 'aria-invalid': errors.size > 0, 'aria-describedby': `${id}-messages` },
        value: valueAt(document, path) ?? undefined,
        onChange: (value) => change(path, value),
      })}
      <div id={`${id}-messages`}>
        {[...errors].map((error) => (
          <p key={error} className="fault">
            <ServerText>{error}</ServerText>
          </p>
        ))}
        {errors.size === 0 && hint && <small>{hint}</small>}
      </div>
      {tools && <div className="field-tools">{tools}</div>}
    </div>
  );
}

export function errorText({ message, allowed }: Pick<FieldError, 'message' | 'allowed'>): string {
  return `${message}. Allowed: ${allowed}`;
}

/**
 * Remembers input that the document cannot hold as it was entered, such as `1 day` or an empty row, until the value is
 * changed elsewhere or `forget` is called.
 */
export function useEntered<Input>(
  { value, onChange }: Omit<ControlProps, 'attributes'>,
  toValue: (input: Input) => unknown,
): readonly [entered: Input | undefined, enter: (input: Input) => void, forget: () => void] {
  const [last, setLast] = useState<{ readonly input: Input; readonly value: unknown }>();
  const enter = (input: Input): void => {
    const next = toValue(input);
    setLast({ input, value: next });
    onChange(next);
  };
  return [last !== undefined && isSame(last.value, value) ? last.input : undefined, enter, () => setLast(undefined)];
}

export interface TextInputProps extends ControlProps {
  readonly format?: Format;
  readonly placeholder?: string;
}

export function TextInput({ format = LINE, placeholder, ...control }: TextInputProps): ReactNode {
  const [entered, enter, forget] = useEntered(control, format.read);
  const text = entered ?? (control.value === undefined ? '' : format.write(control.value));
  // A single-line input would drop line breaks, and changing back to one would lose the focus.
  const [isMultiline, setIsMultiline] = useState(format.lines !== undefined);
  if (!isMultiline && text.includes('\n')) setIsMultiline(true);
  const Input = isMultiline ? 'textarea' : 'input';
  return (
    <Input
      {...control.attributes}
      value={text}
      placeholder={placeholder}
      spellCheck={false}
      autoCapitalize="off"
      autoComplete="off"
      onBlur={forget}
      onChange={({ target }) => enter(target.value)}
    />
  );
}
