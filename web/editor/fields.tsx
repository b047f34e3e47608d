/** Form inputs bound to fields of the job document, with their validation errors. */
import { createContext, type ReactNode, useContext, useId, useState } from 'react';
import type { Check } from '../../src/api/job-schemas.ts';
import type { FieldError } from '../api/client.ts';
import { Choice } from '../components/choice.tsx';
import { type Format, LINE } from '../format/field-formats.ts';
import { type Document, isSame, valueAt } from '../format/job-document.ts';
import { isWithin } from './form-fields.ts';

export interface FormState {
  readonly document: Document;
  readonly faults: readonly FieldError[];
  /** The schedule preview, or undefined if it is not available. */
  readonly timing: Check | undefined;
  /** Returns the value that the job's `defaults` give to an empty field, if any. */
  readonly implied?: (path: string) => unknown;
  readonly change: (path: string, value: unknown) => void;
}

export const FormContext = createContext<FormState>({
  document: {},
  faults: [],
  timing: undefined,
  change: () => undefined,
});

interface FieldProps {
  readonly label: string;
  /** For example, `executor_config.command`. */
  readonly path: string;
  readonly hint?: ReactNode;
}

interface TextFieldProps extends FieldProps {
  readonly format?: Format;
  readonly placeholder?: string;
  /** Suggestions. Other values are allowed. */
  readonly known?: readonly string[];
}

export function TextField({ path, format = LINE, known, placeholder, ...rest }: TextFieldProps) {
  const { document, change, implied } = useContext(FormContext);
  const standard = implied?.(path);
  const list = useId();
  const value = valueAt(document, path);
  // Show the text as typed (`1 day`) until blur, then the normalised value (`24h`).
  const [typed, setTyped] = useState<{ readonly text: string; readonly value: unknown }>();
  const written = value === undefined || value === null ? '' : format.write(value);
  const text = typed !== undefined && isSame(typed.value, value) ? typed.text : written;
  const write = (next: string) => {
    const read = format.read(next);
    setTyped({ text: next, value: read });
    change(path, read);
  };
  const explained = typeof value === 'string' ? format.explain?.(value) : undefined;
  return (
    <Field path={path} {...rest} {...(explained === undefined ? {} : { explained })}>
      {(attributes) => {
        const common = {
          ...attributes,
          value: text,
          placeholder: standard === undefined ? placeholder : format.write(standard),
          spellCheck: false,
          onBlur: () => setTyped(undefined),
        };
        // A single-line input would drop line breaks.
        if (format.lines !== undefined || text.includes('\n'))
          return <textarea {...common} rows={format.lines ?? 2} onChange={({ target }) => write(target.value)} />;
        return (
          <>
            <input
              {...common}
              {...(known === undefined ? {} : { list })}
              onChange={({ target }) => write(target.value)}
            />
            {known !== undefined && (
              <datalist id={list}>
                {known.map((one) => (
                  <option key={one} value={one} />
                ))}
              </datalist>
            )}
          </>
        );
      }}
    </Field>
  );
}

interface ChoiceFieldProps extends FieldProps {
  readonly values: readonly (readonly [value: string, text: string])[];
  /** The default value. Selecting it removes the field. */
  readonly defaultValue: string;
}

export function ChoiceField({ label, path, values, defaultValue, hint }: ChoiceFieldProps) {
  const { document, change } = useContext(FormContext);
  const value = String(valueAt(document, path) || defaultValue)
    .trim()
    .toLowerCase();
  return (
    <div className="field">
      <span className="label">{label}</span>
      <Choice
        label={label}
        values={values}
        value={value}
        onChange={(next) => change(path, next === defaultValue ? undefined : next)}
      />
      <FieldMessages path={path} hint={hint} />
    </div>
  );
}

export function CheckField({ label, path, hint }: FieldProps) {
  const { document, change, implied } = useContext(FormContext);
  const standard = implied?.(path) === true;
  const id = useId();
  return (
    <div className="field">
      <label className="check">
        <input
          type="checkbox"
          aria-describedby={id}
          checked={(valueAt(document, path) ?? standard) === true}
          onChange={({ target }) => change(path, target.checked === standard ? undefined : target.checked)}
        />
        {label}
      </label>
      <FieldMessages id={id} path={path} hint={hint} />
    </div>
  );
}

interface Attributes {
  readonly id: string;
  readonly 'aria-invalid': boolean;
  readonly 'aria-describedby': string;
}

type Explained = Pick<FieldError, 'message' | 'allowed'>;

function Field(
  props: FieldProps & { readonly explained?: Explained; readonly children: (attributes: Attributes) => ReactNode },
) {
  const { label, path, hint, explained, children } = props;
  const id = useId();
  const isInvalid = useFieldErrors(path).length > 0;
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {children({ id, 'aria-invalid': isInvalid, 'aria-describedby': `${id}-says` })}
      <FieldMessages id={`${id}-says`} path={path} hint={hint} {...(explained === undefined ? {} : { explained })} />
    </div>
  );
}

/** Shows a field's validation errors, or its hint if there are none. */
export function FieldMessages(
  props: Pick<FieldProps, 'path' | 'hint'> & { readonly id?: string; readonly explained?: Explained },
) {
  const { id, path, hint, explained } = props;
  const faults = useFieldErrors(path);
  const shown = explained !== undefined && faults.length > 0 ? [{ field: path, value: null, ...explained }] : faults;
  return (
    <div id={id}>
      {shown.map((fault) => (
        <FieldErrorText key={fault.field + fault.message} fault={fault} />
      ))}
      {faults.length === 0 && hint !== undefined && <small>{hint}</small>}
    </div>
  );
}

function useFieldErrors(path: string): readonly FieldError[] {
  return useContext(FormContext).faults.filter(({ field }) => isWithin(field, path));
}

export function FieldErrorText({
  fault: { message, allowed },
  name,
}: {
  readonly fault: FieldError;
  readonly name?: string;
}) {
  return (
    <p className="fault">
      {name !== undefined && <code>{name}</code>} {message}. Allowed: {allowed}
    </p>
  );
}
