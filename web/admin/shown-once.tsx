/** Shows a new token. It is a card instead of a dialog, so that a stray Escape does not discard the token. */
import { type ReactNode, useEffect, useRef } from 'react';
import { showToast } from '../components/toast.ts';

export interface NewSecret {
  readonly title: string;
  /** Each text to copy, and what it is called. */
  readonly texts: readonly (readonly [name: string, text: string])[];
  readonly advice: string;
}

export function ShownOnce({ made, onDone }: { readonly made: NewSecret; readonly onDone: () => void }): ReactNode {
  const card = useRef<HTMLElement>(null);
  useEffect(() => {
    if (made.texts.length > 0) card.current?.focus();
  }, [made]);
  return (
    <section ref={card} className="card shown-once" tabIndex={-1} aria-labelledby="made">
      <h2 id="made">{made.title}</h2>
      <p className="soft">Copy it now: it cannot be shown again. {made.advice}</p>
      {made.texts.map(([name, text]) => (
        <Copyable key={name} name={name} text={text} />
      ))}

      <button type="button" onClick={onDone}>
        Done
      </button>
    </section>
  );
}

function Copyable({ name, text }: { readonly name: string; readonly text: string }): ReactNode {
  const code = useRef<HTMLElement>(null);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // Pages served over plain HTTP have no clipboard API.
      if (code.current !== null) getSelection()?.selectAllChildren(code.current);
      if (!document.execCommand('copy')) return showToast(`The ${name} is selected. Copy it with the keyboard.`);
    }
    showToast(`The ${name} was copied.`);
  };
  return (
    <div className="copyable">
      <code ref={code}>{text}</code>
      <button type="button" onClick={() => void copy()}>
        Copy {name}
      </button>
    </div>
  );
}
