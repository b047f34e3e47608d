/** A confirmation dialog. The native element traps focus and restores it on close. */
import { type ReactNode, useEffect, useRef } from 'react';

interface DialogProps {
  readonly title: string;
  readonly yes: string;
  readonly isDestructive?: boolean;
  readonly isReady?: boolean;
  readonly onYes: () => void;
  readonly onNo: () => void;
  readonly children: ReactNode;
}

export function Dialog({ title, yes, isDestructive = false, isReady = true, onYes, onNo, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog ref={dialog} onClose={onNo} aria-labelledby="asked">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          onYes();
        }}
      >
        <h2 id="asked">{title}</h2>
        {children}
        <div className="act">
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="submit" className={isDestructive ? 'main bad' : 'main'} disabled={!isReady}>
            {yes}
          </button>
        </div>
      </form>
    </dialog>
  );
}
