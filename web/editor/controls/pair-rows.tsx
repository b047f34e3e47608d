/** Rows of a name and a value. Typing in the empty last row adds another. */
import { type ClipboardEvent, type ReactNode, useRef } from 'react';
import { LINE, TEXT } from '../../format/field-formats.ts';
import { BY_LINE, readPairs } from '../../format/pairs.ts';
import { type ControlProps, TextInput, useEntered } from '../fields.tsx';
import { Combobox, suggest } from './combobox.tsx';
import type { Pair, PairFormat } from './pair-formats.ts';
import { SecretInput } from './secret-input.tsx';

export interface PairRowsProps extends ControlProps {
  readonly label: string;
  readonly format: PairFormat;
  /** Suggestions. A name without a usual value has ''. */
  readonly known?: readonly Pair[];
  readonly takesSecrets?: boolean;
}

const EMPTY: Pair = ['', ''];

export function PairRows({ label, format, known = [], takesSecrets, ...control }: PairRowsProps): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const isNameEdited = useRef(false);
  const [entered, enter] = useEntered(control, (rows: readonly Pair[]) => {
    const filled = rows.map(([name, value]): Pair => [name.trim(), value]).filter((row) => row.join('') !== '');
    return filled.length === 0 ? undefined : format.write(filled);
  });
  const pairs = entered ?? (control.value === undefined ? [] : format.read(control.value));
  if (pairs === undefined) return <TextInput {...control} format={TEXT} />;

  /** Pasted lines, as from a `.env` file, become rows. */
  const paste = (event: ClipboardEvent): void => {
    const read = readPairs(event.clipboardData.getData('text'), BY_LINE);
    if (read.type === 'fault') return;
    event.preventDefault();
    enter([...pairs, ...Object.entries(read.pairs)]);
  };
  /** Splits `team=shop` or `Accept: text/html` if it was typed as a name. */
  const finishName = (at: number): void => {
    const [name, value] = pairs[at] ?? EMPTY;
    const read = isNameEdited.current && value === '' && /=|: /.test(name) ? readPairs(name, BY_LINE) : undefined;
    isNameEdited.current = false;
    if (read?.type === 'pairs') enter(pairs.toSpliced(at, 1, ...Object.entries(read.pairs)));
  };
  const remove = (at: number): void => {
    enter(pairs.toSpliced(at, 1));
    box.current?.children[at]?.querySelector('input')?.focus();
  };
  return (
    <div ref={box}>
      {[...pairs, EMPTY].map(([name, value], at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a row must keep its identity while its name is edited.
        <div key={at} className="pair-row">
          <div onPaste={at === pairs.length ? paste : undefined}>
            <Combobox
              attributes={{ ...(at === 0 && control.attributes), 'aria-label': `${label}: name ${at + 1}` }}
              text={name}
              placeholder={at === pairs.length ? 'Add …' : 'name'}
              suggestions={suggest(
                known.map(([one]) => one),
                name,
              )}
              onText={(next) => {
                isNameEdited.current = true;
                enter(pairs.toSpliced(at, 1, [next, value]));
              }}
              onDone={() => finishName(at)}
            />
          </div>
          {at < pairs.length && (
            <>
              <PairValue
                attributes={{ 'aria-label': `${label}: value ${at + 1}` }}
                value={value || undefined}
                known={known.filter(([one, usual]) => one === name && usual !== '').map(([, usual]) => usual)}
                takesSecrets={takesSecrets === true}
                onChange={(next) => enter(pairs.toSpliced(at, 1, [name, LINE.write(next)]))}
              />
              <button
                type="button"
                className="remove"
                aria-label={`${label}: remove row ${at + 1}`}
                onClick={() => remove(at)}
              >
                ×
              </button>
            </>
          )}
        </div>
      ))}
    </div>
  );
}

interface PairValueProps extends ControlProps {
  readonly known: readonly string[];
  readonly takesSecrets: boolean;
}

function PairValue({ known, takesSecrets, ...control }: PairValueProps): ReactNode {
  const Input = takesSecrets ? SecretInput : TextInput;
  if (known.length === 0) return <Input {...control} format={TEXT} placeholder="value" />;
  const text = LINE.write(control.value);
  return (
    <Combobox
      attributes={control.attributes}
      text={text}
      placeholder="value"
      suggestions={suggest(known, text)}
      onText={control.onChange}
    />
  );
}
