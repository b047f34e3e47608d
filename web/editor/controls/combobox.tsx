/** A text input with suggestions, which the arrow keys and Enter select. */
import { useCombobox } from 'downshift';
import type { ChangeEvent, KeyboardEvent, ReactNode } from 'react';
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
  const { isOpen, highlightedIndex, getInputProps, getMenuProps, getItemProps } = useCombobox({
    items: [...suggestions],
    inputValue: text,
    // The text is the value, so the same suggestion can be picked again.
    selectedItem: null,
    defaultHighlightedIndex: 0,
    stateReducer: (_, { type, changes }) => {
      if (type === InputBlur) return { ...changes, selectedItem: null };
      if (type === InputClick || changes.selectedItem?.isPrefix)
        return { ...changes, isOpen: true, highlightedIndex: 0 };
      return changes;
    },
  });
  const isShown = isOpen && suggestions.length > 0;
  // Pick within the event, not in Downshift's later callback, so that `onPick` can render and move the focus at once.
  const onKeyDown = (event: KeyboardEvent): void => {
    // These keys move the cursor, not the highlight.
    if (event.key === 'Home' || event.key === 'End') Object.assign(event, { preventDownshiftDefault: true });
    if (event.key !== 'Enter' || event.nativeEvent.isComposing) return;
    // Enter must not submit the form.
    event.preventDefault();
    const picked = isOpen ? suggestions[highlightedIndex] : undefined;
    if (picked === undefined) onDone?.();
    else onPick(picked.value);
  };
  const onChange = ({ target }: ChangeEvent<HTMLInputElement>): void => onText(target.value);
  return (
    <div className="combobox">
      <input
        {...getInputProps({ onChange, onKeyDown, onBlur: () => onDone?.() })}
        {...attributes}
        role="combobox"
        aria-labelledby={attributes['aria-labelledby']}
        aria-expanded={isShown}
        autoCapitalize="off"
        spellCheck={false}
        placeholder={placeholder}
      />
      <div {...getMenuProps({ 'aria-label': 'Suggestions', tabIndex: -1, hidden: !isShown })}>
        {isShown &&
          suggestions.map((item, index) => (
            <div
              key={item.value}
              {...getItemProps({
                item,
                index,
                onClick: () => onPick(item.value),
                'aria-selected': index === highlightedIndex,
              })}
            >
              {item.label ?? item.value}
              {item.note && <small>{item.note}</small>}
            </div>
          ))}
      </div>
      {emptyText && <small role="status">{suggestions.length === 0 && emptyText}</small>}
    </div>
  );
}

const { InputBlur, InputClick } = useCombobox.stateChangeTypes;

const SUGGESTIONS_MAX = 500;

/** Returns the values that contain the text. A complete value comes first, followed by all alternatives. */
export function suggest(values: readonly string[], text: string): readonly Suggestion[] {
  const plain = (one: string): string => one.trim().toLowerCase().replaceAll('_', ' ');
  const found = values.includes(text) ? [text, ...values] : values.filter((one) => plain(one).includes(plain(text)));
  return [...new Set(found)].slice(0, SUGGESTIONS_MAX).map((value) => ({ value }));
}
