/** Edits the selector in the URL. */
import { type FormEvent, type ReactNode, useState } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Choice } from '../components/choice.tsx';
import { TimeFilter } from '../components/time-filter.tsx';
import { showToast } from '../components/toast.ts';
import { useUrlState } from '../components/url-state.ts';
import { isInstant, useDebounced, useZone } from '../format/time.ts';
import { FAILED, FIELDS, filterOf, replacesFilter, type Selector, titleOf } from './selector.ts';

const PHASES = [
  ['', 'All'],
  ['active', 'Active'],
  ['waiting', 'Waiting'],
  ['running', 'Running'],
  ['retrying', 'Retrying'],
  ['delayed', 'Delayed'],
  [FAILED, 'Failed'],
  ['missed', 'Missed'],
  ['cancelled', 'Cancelled'],
  ['succeeded', 'Succeeded'],
] as const;

export const SEARCH_HINT = 'Search keys, headers, payloads, errors, output';
const SUGGESTIONS_MAX = 20;

export function SelectorForm({ selector }: { readonly selector: Selector }): ReactNode {
  const zone = useZone();
  const [read, write] = useUrlState();
  const chips = Object.entries(selector).filter(([field, value]) => !hasControl(field, value));
  return (
    <div className="selector">
      <div className="filters">
        <input
          type="search"
          className="search-text"
          aria-label="Text"
          placeholder={SEARCH_HINT}
          value={read('text')}
          onChange={({ target }) => write('text', target.value)}
        />
        <span className="times-filter">
          <TimeFilter field="since" text="From" zone={zone} />
          <TimeFilter field="until" text="to" zone={zone} />
        </span>
      </div>
      <div className="filters">
        <Choice label="Phase" values={PHASES} value={read('phase')} onChange={(value) => write('phase', value)} />
      </div>
      <AddFilter selector={selector}>
        {chips.map(([field, value]) => (
          <button
            key={field}
            type="button"
            className="chip"
            title="Remove this filter"
            onClick={() => write(field, '')}
          >
            {titleOf(field)}: <b>{value}</b> ✕
          </button>
        ))}
      </AddFilter>
    </div>
  );
}

function hasControl(field: string, value: string): boolean {
  if (field === 'phase') return PHASES.some(([phase]) => phase === value);
  return field === 'text' || ((field === 'since' || field === 'until') && isInstant(value));
}

function AddFilter({ selector, children }: { readonly selector: Selector; readonly children: ReactNode }): ReactNode {
  const [, write] = useUrlState();
  const [field, setField] = useState('job');
  const [value, setValue] = useState('');
  const find = useDebounced(field === 'job' ? value.trim() : '');
  const jobs = useApi<readonly Job[]>(find === '' ? null : `/v1/jobs${query({ find, _end: SUGGESTIONS_MAX })}`, false)
    .data?.body;
  const isPair = field === 'header' || field === 'label';
  const add = (event: FormEvent): void => {
    event.preventDefault();
    const text = value.trim();
    const [name, paired = ''] = text.split(/\s*=\s*(.*)/s, 2);
    const filter = isPair
      ? filterOf(`${field}:${name}`, paired)
      : { [field]: field === 'job' ? text.toLowerCase() : text };
    if (replacesFilter(selector, filter)) {
      showToast(`Only one filter by ${titleOf(field).toLowerCase()} is possible. Remove the current one first.`);
      return;
    }
    for (const entry of Object.entries(filter)) write(...entry);
    setValue('');
  };
  return (
    <form className="filters" onSubmit={add}>
      <select aria-label="Filter by" value={field} onChange={({ target }) => setField(target.value)}>
        {Object.entries(FIELDS).map(([name, title]) => (
          <option key={name} value={name}>
            {title}
          </option>
        ))}
      </select>
      <input
        aria-label="Filter value"
        required
        {...(isPair
          ? { pattern: '[^=]+=.+', title: 'name=value', placeholder: 'name=value' }
          : { placeholder: 'exact value' })}
        list={field === 'job' ? 'job-names' : undefined}
        value={value}
        onChange={({ target }) => setValue(target.value)}
      />
      <datalist id="job-names">
        {jobs?.map(({ name }) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <button type="submit">Add filter</button>
      {children}
    </form>
  );
}
