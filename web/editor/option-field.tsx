/** Shows one option, with the control for its type. */
import { type ComponentType, type ReactNode, useContext } from 'react';
import { ManualLink } from '../components/manual-link.tsx';
import { type Format, JSON_TEXT, LINE, NUMBER, TEXT } from '../format/field-formats.ts';
import { valueAt } from '../format/job-document.ts';
import { capitalize } from '../format/text.ts';
import { NameList } from './controls/name-list.tsx';
import { explainPairs, HEADER_PAIRS, type Pair, STRING_PAIRS } from './controls/pair-formats.ts';
import { PairRows } from './controls/pair-rows.tsx';
import { ParentPicker } from './controls/parent-picker.tsx';
import { PickerLink } from './controls/picker-link.tsx';
import {
  CalendarPicker,
  LimitPicker,
  type PickerProps,
  RecipientPicker,
  TagPicker,
  TargetsPicker,
} from './controls/pickers.tsx';
import { DURATIONS, SIZES } from './controls/quantities.ts';
import { DateTimeInput, QuantityInput, Select, Switch } from './controls/scalars.tsx';
import { SecretInput } from './controls/secret-input.tsx';
import { executorOf } from './definition.ts';
import { type ControlProps, Field, FormContext, type FormState, TextInput } from './fields.tsx';
import { VALUE_LABELS } from './labels.ts';
import type { Option } from './options.ts';

interface OptionFieldProps {
  readonly option: Option;
  readonly onRemove: (() => void) | undefined;
}

export function OptionField({ option, onRemove }: OptionFieldProps): ReactNode {
  const form = useContext(FormContext);
  const { path, label, executorKey, isCommon } = option;
  const topic =
    executorKey === undefined ? { field: path } : { executor: executorOf(form.document), option: executorKey };
  return (
    <Field
      path={path}
      label={label}
      explained={explainPairs(valueAt(form.document, path))}
      hint={
        isCommon ? (
          option.hint
        ) : (
          <>
            {capitalize(hintOf(option, form))}. <ManualLink {...topic} />
          </>
        )
      }
      tools={
        onRemove && (
          <button type="button" className="link" aria-label={`Remove option ${label}`} onClick={onRemove}>
            Remove
          </button>
        )
      }
    >
      {(control) => <Control {...control} option={option} />}
    </Field>
  );
}

function hintOf({ type, description }: Option, { zone }: FormState): string {
  return type === 'RFC 3339' ? `${description}; time zone: ${zone ?? 'same as the job'}` : description;
}

const PICKERS: Readonly<Record<string, ComponentType<PickerProps>>> = {
  after: ParentPicker,
  blackout: CalendarPicker,
  calendars: CalendarPicker,
  limits: LimitPicker,
  'notify.to': RecipientPicker,
  tags: TagPicker,
  targets: TargetsPicker,
};

const USUAL_HEADERS: readonly Pair[] = [
  ['Authorization', ''],
  ['Content-Type', 'application/json'],
  ['Content-Type', 'application/x-www-form-urlencoded'],
  ['Content-Type', 'text/plain'],
  ['Accept', 'application/json'],
];

function Control({ option, ...control }: ControlProps & { readonly option: Option }): ReactNode {
  const { path, type, label, values, takesSecrets } = option;
  const implied = useContext(FormContext).implied?.(path);
  const defaultValue = implied ?? option.defaultValue;
  const props = { ...control, label, takesSecrets, placeholder: LINE.write(implied ?? option.placeholder) };
  const Picker = PICKERS[path];
  if (Picker !== undefined)
    return (
      <>
        <Picker {...props} />
        <PickerLink path={path} />
      </>
    );
  // A command that tests a pipeline is refused until it sets `pipefail` either way.
  if (type === 'boolean') return <Switch {...props} defaultValue={defaultValue} statesTrue={path === 'pipefail'} />;
  if (type === 'duration') return <QuantityInput {...props} scale={DURATIONS} />;
  if (type === 'size') return <QuantityInput {...props} scale={SIZES} />;
  if (type === 'RFC 3339') return <DateTimeInput {...props} />;
  if (type === 'headers') return <PairRows {...props} format={HEADER_PAIRS} known={USUAL_HEADERS} />;
  if (type === 'object of strings') return <PairRows {...props} format={STRING_PAIRS} />;
  if (type.startsWith('list') && option.executorKey === undefined) return <NameList {...props} known={values} />;
  if (values.length > 0)
    return <Select {...props} values={values} labels={VALUE_LABELS[path]} defaultValue={defaultValue} />;
  if (/^\d+ to \d+$/.test(type))
    return <TextInput {...props} attributes={{ ...control.attributes, inputMode: 'decimal' }} format={NUMBER} />;
  const Input = takesSecrets ? SecretInput : TextInput;
  return <Input {...props} format={textFormatOf(option)} />;
}

function textFormatOf({ type, lines, executorKey }: Option): Format {
  if (type === 'JSON' || type.startsWith('object')) return JSON_TEXT;
  return lines !== undefined || executorKey === 'manifest' ? { ...TEXT, lines: lines ?? 2 } : LINE;
}
