/** A dropdown menu for less common actions. */
import { type ReactNode, useEffect, useRef, useState } from 'react';

export function DropdownMenu({
  label = 'More',
  children,
}: {
  readonly label?: ReactNode;
  readonly children: ReactNode;
}) {
  const [isOpen, setIsOpen] = useState(false);
  const box = useRef<HTMLDivElement>(null);
  /** The focused item is about to unmount, so focus the button. A dialog then also returns focus to it. */
  const shut = () => {
    box.current?.querySelector('button')?.focus();
    setIsOpen(false);
  };
  useEffect(() => {
    if (!isOpen) return undefined;
    const close = (event: Event) => {
      const isInside = event.target instanceof Node && box.current?.contains(event.target) === true;
      if (event instanceof KeyboardEvent && event.key === 'Escape') {
        if (isInside) box.current?.querySelector('button')?.focus();
        setIsOpen(false);
      } else if (!(event instanceof KeyboardEvent) && !isInside) setIsOpen(false);
    };
    document.addEventListener('pointerdown', close);
    document.addEventListener('keydown', close);
    return () => {
      document.removeEventListener('pointerdown', close);
      document.removeEventListener('keydown', close);
    };
  }, [isOpen]);
  return (
    <div className="more" ref={box}>
      <button type="button" aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
        {label}
      </button>
      {isOpen && (
        // biome-ignore lint/a11y/noStaticElementInteractions: handles clicks that bubble up from its buttons.
        // biome-ignore lint/a11y/useKeyWithClickEvents: keyboard activation of a button also fires a click.
        <div className="more-items" onClick={shut}>
          {children}
        </div>
      )}
    </div>
  );
}
