/** A text input with suggestions, which the arrow keys and Enter select. */
import { type KeyboardEvent, type ReactNode, useId, useState } from 'react';
import type { Attributes } from '../fields.tsx';

export interface Suggestion {
  readonly value: string;
  readonly label?: string;
  readonly note?: string;
  /** The user continues to type, so the list stays open. */
  readonly isPrefix?: boolean;
}

interface ComboboxProps {
  readonly attributes: Attributes;
  readonly text: string;
  readonly placeholder?: string | undefined;
  readonly suggestions: readonly Suggestion[];
  /** Shown if nothing matches the text. */
  readonly emptyText?: string;
  readonly onText: (text: string) => void;
  /** Default: `onText`. */
  readonly onPick?: (value: string) => void;
  /** The user has left the input, or pressed Enter without a suggestion. */
  readonly onDone?: () => void;
}

export function Combobox(props: ComboboxProps): ReactNode {
  const { attributes, text, placeholder, suggestions, emptyText, onText, onPick = onText, onDone } = props;
  const id = useId();
  /** The highlighted suggestion; undefined while the list is closed. */
  const [active, setActive] = useState<number>();
  const selected = active === undefined ? undefined : suggestions[active];
  const pick = ({ value, isPrefix }: Suggestion): void => {
    setActive(isPrefix ? 0 : undefined);
    onPick(value);
  };
  const finish = (): void => {
    setActive(undefined);
    onDone?.();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.nativeEvent.isComposing) return;
    if (event.key === 'ArrowDown') setActive(Math.min((active ?? -1) + 1, suggestions.length - 1));
    else if (event.key === 'ArrowUp') setActive(Math.max((active ?? 0) - 1, 0));
    else if (event.key === 'Escape') setActive(undefined);
    else if (event.key !== 'Enter') return;
    else if (selected === undefined) finish();
    else pick(selected);
    event.preventDefault();
  };
  return (
    <div className="combobox">
      <input
        {...attributes}
        role="combobox"
        aria-autocomplete="list"
        aria-expanded={selected !== undefined}
        aria-controls={selected && id}
        aria-activedescendant={selected && `${id}-${active}`}
        autoComplete="off"
        autoCapitalize="off"
        spellCheck={false}
        value={text}
        placeholder={placeholder}
        onClick={() => setActive(0)}
        onBlur={finish}
        onKeyDown={onKeyDown}
        onChange={({ target }) => {
          setActive(0);
          onText(target.value);
        }}
      />
      {selected !== undefined && (
        <div
          id={id}
          role="listbox"
          aria-label="Suggestions"
          tabIndex={-1}
          onMouseDown={(event) => event.preventDefault()}
        >
          {suggestions.map((suggestion, at) => (
            <button
              key={suggestion.value}
              ref={at === active ? reveal : null}
              id={`${id}-${at}`}
              type="button"
              role="option"
              tabIndex={-1}
              aria-selected={at === active}
              onClick={() => pick(suggestion)}
            >
              {suggestion.label ?? suggestion.value}
              {suggestion.note && <small>{suggestion.note}</small>}
            </button>
          ))}
        </div>
      )}
      {emptyText && <small role="status">{suggestions.length === 0 && emptyText}</small>}
    </div>
  );
}

function reveal(option: HTMLElement | null): void {
  option?.parentElement?.scrollIntoView({ block: 'nearest' });
  option?.scrollIntoView({ block: 'nearest' });
}

const SUGGESTIONS_MAX = 500;

/** Returns the values that contain the text. A complete value comes first, followed by all alternatives. */
export function suggest(values: readonly string[], text: string): readonly Suggestion[] {
  const plain = (one: string): string => one.trim().toLowerCase().replaceAll('_', ' ');
  const found = values.includes(text) ? [text, ...values] : values.filter((one) => plain(one).includes(plain(text)));
  return [...new Set(found)].slice(0, SUGGESTIONS_MAX).map((value) => ({ value }));
}
