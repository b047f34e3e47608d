/** A confirmation dialog. The native element traps focus and restores it on close. */
import { type ReactNode, useEffect, useRef } from 'react';

interface DialogProps {
  readonly title: string;
  readonly yes: string;
  readonly no?: string;
  readonly isDestructive?: boolean;
  readonly isReady?: boolean;
  readonly onYes: () => void;
  readonly onNo: () => void;
  readonly children: ReactNode;
}

export function Dialog(props: DialogProps) {
  const { title, yes, no = 'Cancel', isDestructive = false, isReady = true, onYes, onNo, children } = props;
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
            {no}
          </button>
          <button type="submit" className={isDestructive ? 'main bad' : 'main'} disabled={!isReady}>
            {yes}
          </button>
        </div>
      </form>
    </dialog>
  );
}
