/** Leads from a queue to the run finder. */
import { type ReactNode, useState } from 'react';
import { Link, useLocation } from 'wouter';
import { finderPath, SEARCH_HINT } from '../finder/selector.ts';

export function QueueSearch({ job }: { readonly job: string }): ReactNode {
  const [, navigate] = useLocation();
  const [text, setText] = useState('');
  return (
    <form
      className="filters queue-search"
      onSubmit={(event) => {
        event.preventDefault();
        navigate(finderPath({ job, text }));
      }}
    >
      <input
        type="search"
        className="search-text"
        aria-label="Search this queue"
        placeholder={SEARCH_HINT}
        value={text}
        onChange={({ target }) => setText(target.value)}
      />
      <button type="submit">Find runs</button>
      <p className="soft">
        Count by <Link href={finderPath({ job, phase: 'active', by: 'concurrency_key' })}>concurrency key</Link>,{' '}
        <Link href={finderPath({ job, by: 'node' })}>worker</Link> or{' '}
        <Link href={finderPath({ job, by: 'group' })}>error</Link>
      </p>
    </form>
  );
}
