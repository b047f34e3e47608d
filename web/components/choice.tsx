/** A segmented control. */
interface ChoiceProps<Value extends string> {
  readonly label: string;
  readonly values: readonly (readonly [value: Value, text: string])[];
  readonly value: string;
  readonly onChange: (value: Value) => void;
}

export function Choice<Value extends string>({ label, values, value, onChange }: ChoiceProps<Value>) {
  return (
    <fieldset className="choice" aria-label={label}>
      {values.map(([name, text]) => (
        <button key={name} type="button" aria-pressed={name === value} onClick={() => onChange(name)}>
          {text}
        </button>
      ))}
    </fieldset>
  );
}
