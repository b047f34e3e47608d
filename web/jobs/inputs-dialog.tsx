/** Prompts for the inputs of a manual run. */
import { useId, useState } from 'react';
import type { Input, Inputs } from '../../src/jobs/values/inputs.ts';
import { Dialog } from '../components/dialog.tsx';

interface InputsDialogProps {
  readonly job: string;
  readonly inputs: Inputs;
  /** Receives only the values that the user edited. */
  readonly onRun: (values: Readonly<Record<string, string>>) => void;
  readonly onNo: () => void;
}

export function InputsDialog({ job, inputs, onRun, onNo }: InputsDialogProps) {
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>({});
  const missing = Object.entries(inputs).filter(([name, own]) => own.default === undefined && !typed[name]);
  return (
    <Dialog title={`Run ${job}`} yes="Run" isReady={missing.length === 0} onYes={() => onRun(typed)} onNo={onNo}>
      {Object.entries(inputs).map(([name, own]) => (
        <InputField
          key={name}
          name={name}
          input={own}
          value={typed[name] ?? String(own.default ?? '')}
          onChange={(value) => setTyped({ ...typed, [name]: value })}
        />
      ))}
    </Dialog>
  );
}

interface InputFieldProps {
  readonly name: string;
  readonly input: Input;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

function InputField({ name, input, value, onChange }: InputFieldProps) {
  const { type, allowed = type === 'boolean' ? [true, false] : undefined } = input;
  const id = useId();
  return (
    <label htmlFor={id}>
      {name}
      {allowed === undefined ? (
        <input
          id={id}
          value={value}
          {...(type === 'number' ? { type, step: 'any', required: true } : {})}
          onChange={({ target }) => onChange(target.value)}
        />
      ) : (
        <select id={id} value={value} onChange={({ target }) => onChange(target.value)}>
          {input.default === undefined && <option value="">Select …</option>}
          {allowed.map((one) => (
            <option key={String(one)}>{String(one)}</option>
          ))}
        </select>
      )}
    </label>
  );
}
