/** The controls for single values: switches, enums, quantities and times. */
import { type ReactNode, useContext } from 'react';
import { parseGoBool } from '../../../src/jobs/options/option-reader.ts';
import { LINE, timeIn } from '../../format/field-formats.ts';
import { type ControlProps, FormContext, TextInput, useEntered } from '../fields.tsx';
import { hasOwnUnit, type Quantity, readQuantity, type Scale, writeQuantity } from './quantities.ts';

interface DefaultedProps extends ControlProps {
  /** Selecting it removes the field. */
  readonly defaultValue?: unknown;
}

interface SwitchProps extends DefaultedProps {
  /** Switching it on writes `true`, even if that is the default. */
  readonly statesTrue?: boolean;
}

export function Switch({ attributes, value, defaultValue, statesTrue, onChange }: SwitchProps): ReactNode {
  const isOn = isTrue(value ?? defaultValue);
  const isOmitted = (checked: boolean): boolean => checked === isTrue(defaultValue) && !(checked && statesTrue);
  return (
    <input
      {...attributes}
      type="checkbox"
      role="switch"
      aria-checked={isOn}
      checked={isOn}
      onChange={({ target }) => onChange(isOmitted(target.checked) ? undefined : target.checked)}
    />
  );
}

function isTrue(value: unknown): boolean {
  return parseGoBool(String(value)) === true;
}

interface SelectProps extends DefaultedProps {
  readonly values: readonly string[];
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

/** Also offers the current value, if it is not one of `values`. */
export function Select({ attributes, value, defaultValue, values, labels, onChange }: SelectProps): ReactNode {
  const current = LINE.write(value || defaultValue);
  return (
    <select
      {...attributes}
      value={current}
      onChange={({ target }) => onChange(target.value === defaultValue ? undefined : target.value)}
    >
      {values.map((one) => (
        <option key={one} value={one}>
          {labels?.[one] ?? one}
        </option>
      ))}
      {!values.includes(current) && <option value={current}>{current}</option>}
    </select>
  );
}

interface QuantityProps extends ControlProps {
  readonly label: string;
  readonly scale: Scale;
  readonly placeholder?: string;
}

export function QuantityInput({ label, scale, placeholder = '', ...control }: QuantityProps): ReactNode {
  const [entered, enter, forget] = useEntered(control, (input: Quantity) => writeQuantity(scale, input));
  const fallback = readQuantity(scale, placeholder);
  const text = LINE.write(control.value);
  const { amount, unit } = entered ?? (text === '' ? { ...fallback, amount: '' } : readQuantity(scale, text));
  return (
    <div className="control-row quantity">
      <input
        {...control.attributes}
        inputMode="decimal"
        autoComplete="off"
        value={amount}
        placeholder={unit === fallback.unit ? fallback.amount : placeholder}
        onChange={({ target }) => enter({ amount: target.value, unit })}
        onBlur={() => hasOwnUnit(amount) && forget()}
      />
      <Select
        attributes={{ 'aria-label': `${label}: unit` }}
        values={scale.units}
        value={unit}
        onChange={(next) => enter({ amount, unit: String(next) })}
      />
    </div>
  );
}

/** Writes a local time, which the server reads in the job's time zone. */
export function DateTimeInput(control: ControlProps): ReactNode {
  const { zone } = useContext(FormContext);
  const local = (zone === undefined ? LINE : timeIn(zone)).write(control.value).replace(' ', 'T');
  if (!/^(\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?)?$/.test(local)) return <TextInput {...control} />;
  return (
    <input
      {...control.attributes}
      type="datetime-local"
      max="9999-12-31T23:59"
      value={local}
      onChange={({ target }) => control.onChange(target.value || undefined)}
    />
  );
}
