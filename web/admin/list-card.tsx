/** The table of an admin page, with its loading, error and empty states, and cells that several of them use. */
import { type ReactNode, useState } from 'react';
import { ErrorMessage } from '../components/card.tsx';
import { count } from '../format/text.ts';
import { formatTimeWithZone, fromNow, useNow, useZone } from '../format/time.ts';

interface ListCardProps<Item> {
  /** What an item is called, such as `secret`. */
  readonly noun: string;
  /** Undefined until loaded. */
  readonly items: readonly Item[] | undefined;
  readonly error: unknown;
  readonly empty: ReactNode;
  /** The first column names the item. */
  readonly columns: readonly (readonly [title: string, cell: (item: Item) => ReactNode])[];
  readonly actions: (item: Item) => ReactNode;
  readonly keyOf: (item: Item) => string;
  /** The text that the filter searches. Default: the key. */
  readonly textOf?: (item: Item) => string;
}

const FILTER_FROM = 10;
const SHOWN_MAX = 200;

export function ListCard<Item>(props: ListCardProps<Item>): ReactNode {
  const { noun, items, error, empty, columns, actions, keyOf, textOf = keyOf } = props;
  const [filter, setFilter] = useState('');
  const wanted = filter.trim().toLowerCase();
  const matching = items?.filter((item) => textOf(item).toLowerCase().includes(wanted)) ?? [];
  return (
    <>
      {((items?.length ?? 0) > FILTER_FROM || filter !== '') && (
        <div className="filters">
          <input
            type="search"
            aria-label={`Filter ${noun}s`}
            placeholder="Filter"
            value={filter}
            onChange={({ target }) => setFilter(target.value)}
          />
        </div>
      )}
      <section className="card records">
        <ErrorMessage error={error} />
        {items === undefined && error === null && <p className="none soft">Loading…</p>}
        {items !== undefined && matching.length === 0 && (
          <p className="none soft">{items.length === 0 ? empty : `No matching ${noun}s.`}</p>
        )}
        {matching.length > 0 && (
          <table aria-label={`${noun}s`}>
            <thead>
              <tr>
                {columns.map(([title]) => (
                  <th key={title}>{title}</th>
                ))}
                <th aria-label="Actions" />
              </tr>
            </thead>
            <tbody>
              {matching.slice(0, SHOWN_MAX).map((item) => (
                <tr key={keyOf(item)}>
                  {columns.map(([title, cell], place) => (
                    <td key={title} className={place === 0 ? 'key' : undefined} data-title={title}>
                      {cell(item)}
                    </td>
                  ))}
                  <td className="num">{actions(item)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
        {matching.length > SHOWN_MAX && (
          <p className="soft">
            Showing {SHOWN_MAX} of {count(matching.length, noun)}. Use the filter to find the others.
          </p>
        )}
      </section>
    </>
  );
}

/** A row's button. Its accessible name includes the item. */
export function RowButton(props: {
  readonly verb: string;
  readonly of: string;
  readonly onClick: () => void;
}): ReactNode {
  const { verb, of, onClick } = props;
  return (
    <button type="button" className="small" aria-label={`${verb} ${of}`} onClick={onClick}>
      {verb}
    </button>
  );
}

export function Pills({
  texts,
  otherwise,
}: {
  readonly texts: readonly string[];
  readonly otherwise: string;
}): ReactNode {
  if (texts.length === 0) return <span className="soft">{otherwise}</span>;
  return (
    <span className="pills">
      {[...new Set(texts)].map((text) => (
        <span key={text}>{text}</span>
      ))}
    </span>
  );
}

/** A relative time, and who acted then. Null is shown as `never`. */
export function When({ at, by }: { readonly at: string | null; readonly by?: string | undefined }): ReactNode {
  const zone = useZone();
  // The clock ticks slowly, only to trigger a render.
  useNow(10_000);
  if (at === null) return <span className="soft">never</span>;
  return (
    <span className="soft">
      <time dateTime={at} title={formatTimeWithZone(at, zone)}>
        {fromNow(at, Date.now())}
      </time>
      {by !== undefined && <small> by {by}</small>}
    </span>
  );
}
