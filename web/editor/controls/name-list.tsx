/** A list of names as removable chips, with an input that adds more. */
import { type ReactNode, useRef, useState } from 'react';
import { LINE } from '../../format/field-formats.ts';
import type { ControlProps } from '../fields.tsx';
import { Combobox, suggest } from './combobox.tsx';

interface NameListProps extends ControlProps {
  readonly known: readonly string[];
  readonly placeholder: string;
  readonly split?: (text: string) => readonly string[];
}

export function NameList({
  attributes,
  value,
  onChange,
  known,
  placeholder,
  split = splitWords,
}: NameListProps): ReactNode {
  const [text, setText] = useState('');
  const box = useRef<HTMLDivElement>(null);
  const names = [...new Set(Array.isArray(value) ? value.map(LINE.write) : split(LINE.write(value)))];
  const add = (more: readonly string[]): void => {
    setText('');
    if (more.length > 0) onChange([...new Set([...names, ...more])]);
  };
  const remove = (name: string): void => {
    onChange(names.length === 1 ? undefined : names.filter((other) => other !== name));
    box.current?.querySelector('input')?.focus();
  };
  return (
    <div className="name-list" ref={box}>
      {names.map((name) => (
        <button key={name} type="button" className="chip" aria-label={`Remove ${name}`} onClick={() => remove(name)}>
          {name} <span aria-hidden>×</span>
        </button>
      ))}
      <Combobox
        attributes={attributes}
        text={text}
        placeholder={names.length === 0 ? placeholder : undefined}
        suggestions={suggest(
          known.filter((name) => !names.includes(name)),
          text,
        )}
        onText={setText}
        onPick={(name) => add([name])}
        onDone={() => add(split(text))}
      />
    </div>
  );
}

function splitWords(text: string): readonly string[] {
  return text.match(/[^\s,;]+/g) ?? [];
}
