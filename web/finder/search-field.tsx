/** The search field of the run finder. It shows the selector's filters as chips, and suggests more. */
import { type KeyboardEvent, type ReactNode, useEffect, useRef, useState } from 'react';
import { useLocation } from 'wouter';
import { showToast } from '../components/toast.ts';
import { useUrlState } from '../components/url-state.ts';
import { Combobox } from '../editor/controls/combobox.tsx';
import { useZone } from '../format/time.ts';
import { runPath } from '../runs/run-again.ts';
import { withDueInstants } from './due-time.ts';
import { periodName } from './period-menu.tsx';
import { TABS } from './run-tabs.tsx';
import { finderPath, replacesFilter, type Selector, titleOf, valueText } from './selector.ts';
import { filterName, hintFor, type Offer, offersFor } from './suggestions.ts';
import { useCountedValues, useKnownValues } from './use-known-values.ts';

export function SearchField({ selector }: { readonly selector: Selector }): ReactNode {
  const [, navigate] = useLocation();
  const [read] = useUrlState();
  const zone = useZone();
  const box = useRef<HTMLDivElement>(null);
  const [text, setText] = useState('');
  const { known, isLoading } = useKnownValues(text, selector);
  const offers = offersFor(text, known);
  /** The first offer depends on the job and run lookups, so an early Enter waits for them. */
  const [isEntered, setIsEntered] = useState(false);
  const errors = useCountedValues(selector['group'] && 'group', { job: selector['job'] ?? '' });
  const chips = Object.entries(selector).filter(([field]) => !hasOwnControl(field, selector));
  const change = (filter: Selector): void => navigate(finderPath({ ...selector, ...filter, by: read('by') }));
  const take = (offer: Offer | undefined): void => {
    if (offer === undefined) return;
    if ('prefix' in offer) setText(offer.prefix);
    else if ('run' in offer) navigate(runPath(offer.job, offer.run));
    else if (replacesFilter(selector, offer.filter))
      showToast(`Only one ${Object.keys(offer.filter)} filter is possible. Remove the current one first.`);
    else {
      change(withDueInstants(offer.filter, zone));
      setText('');
    }
  };
  const takeAt = (at: number): void => (at === 0 && isLoading ? setIsEntered(true) : take(offers[at]));
  useEffect(() => {
    if (!isEntered || isLoading) return;
    setIsEntered(false);
    take(offers[0]);
  });
  const remove = (field: string): void => {
    change({ [field]: '' });
    box.current?.querySelector('input')?.focus();
  };
  const onKeyDownCapture = ({ key, repeat, currentTarget, nativeEvent }: KeyboardEvent<HTMLElement>): void => {
    const [last] = chips.at(-1) ?? [];
    if (key === 'Backspace' && !repeat && text === '' && last !== undefined) remove(last);
    const isClosed = currentTarget.getAttribute('aria-expanded') === 'false';
    if (key === 'Enter' && isClosed && text.trim() !== '' && !nativeEvent.isComposing) takeAt(0);
  };
  return (
    <div className="search-field" ref={box}>
      {chips.map(([field, value]) => {
        const name = filterName(field) ?? titleOf(field).replace(/^./, (first) => first.toLowerCase());
        const error = field === 'group' ? errors.find((one) => one.value === value)?.label : undefined;
        const shown = error ?? valueText(field, value, zone);
        return (
          <button
            key={field}
            type="button"
            className="chip"
            aria-label={`Remove the filter ${name}: ${shown}`}
            title={shown}
            onClick={() => remove(field)}
          >
            <span>
              {name}: <b>{shown}</b>
            </span>
            ×
          </button>
        );
      })}
      <Combobox
        attributes={{ 'aria-label': 'Search, or add a filter', enterKeyHint: 'search', onKeyDownCapture }}
        placeholder="Search, or add a filter"
        emptyText={hintFor(text)}
        text={text}
        suggestions={offers.map((offer, at) => ({
          value: String(at),
          label: offer.label,
          note: offer.note ?? '',
          isPrefix: 'prefix' in offer,
        }))}
        onText={(typed) => {
          setIsEntered(false);
          setText(typed);
        }}
        onPick={(at) => takeAt(Number(at))}
      />
    </div>
  );
}

/** Whether a tab or the period menu shows the filter. */
function hasOwnControl(field: string, selector: Selector): boolean {
  if (field === 'phase') return TABS.some(({ phase }) => phase === selector[field]);
  return field === 'since' && periodName(selector) !== undefined;
}
