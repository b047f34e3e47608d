/** Basic layout components: card, page header, empty state and error message. */
import { type ReactNode, useEffect } from 'react';
import { ApiError } from '../api/client.ts';
import type { useFrozenOnHover } from './freeze-on-hover.ts';
import { ServerText } from './server-text.tsx';

export function Card(props: {
  readonly title: string;
  readonly note?: ReactNode;
  /** Hover handlers from `useFrozenOnHover`. */
  readonly hold?: ReturnType<typeof useFrozenOnHover>[1];
  readonly children: ReactNode;
}) {
  const { title, note, hold, children } = props;
  return (
    <section className="card" {...hold}>
      <div className="row">
        <h2>{title}</h2>
        {note !== undefined && <small>{note}</small>}
      </div>
      {children}
    </section>
  );
}

/** The page header, with a headline and actions. Also sets the document title. */
export function PageHeader(props: {
  readonly title: string;
  readonly tab?: string;
  readonly children?: ReactNode;
  readonly actions?: ReactNode;
}) {
  const { title, tab = title, children, actions } = props;
  useEffect(() => {
    document.title = `${tab} · Carillon`;
  }, [tab]);
  return (
    <div className="head">
      <div>
        <h1>{title}</h1>
        {children}
      </div>
      {actions !== undefined && <div className="act">{actions}</div>}
    </div>
  );
}

export function EmptyState(props: {
  readonly title: string;
  readonly children?: ReactNode;
  readonly action?: ReactNode;
}) {
  const { title, children, action } = props;
  return (
    <div className="empty">
      <h1>{title}</h1>
      <p>{children}</p>
      {action}
    </div>
  );
}

export function ErrorMessage({ error }: { readonly error: unknown }) {
  if (error === null || error === undefined) return null;
  const text = error instanceof ApiError ? error.message : 'The server did not respond. Try again in a moment.';
  return (
    <p className="fault" role="alert">
      <ServerText>{text}</ServerText>
    </p>
  );
}
