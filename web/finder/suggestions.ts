/** The search field's suggestions for the typed text: filters, their values, and a text search. */

import { CAUSE, RUN_PHASES } from '../../src/jobs/run.ts';
import { FAILED, filterOf, type Selector } from './selector.ts';

interface Filter {
  /** A selector field, or `label` or `run`. */
  readonly field: string;
  /** The prefixes that select this filter, without the colon. The first is shown. */
  readonly names: readonly [string, ...string[]];
  readonly note: string;
}

const FILTERS: readonly Filter[] = [
  { field: 'job', names: ['job', 'queue'], note: 'a job or queue' },
  { field: 'phase', names: ['state', 'phase'], note: 'waiting, running, missed …' },
  { field: 'group', names: ['error', 'error group', 'group'], note: 'runs with the same error' },
  { field: 'key', names: ['key', 'run key'], note: 'an exact deduplication key' },
  { field: 'type', names: ['type'], note: 'a run type' },
  { field: 'node', names: ['worker', 'node'], note: 'a worker or node' },
  { field: 'run', names: ['run ID', 'run', 'id'], note: 'opens the run' },
  { field: 'concurrency_key', names: ['concurrency key'], note: 'an exact concurrency key' },
  { field: 'schedule_key', names: ['schedule key'], note: 'the key of a queue schedule' },
  { field: 'header', names: ['header'], note: 'name=value' },
  { field: 'label', names: ['label'], note: 'name=value, of the job' },
  { field: 'batch', names: ['batch'], note: 'a batch ID' },
  { field: 'due_since', names: ['due from'], note: 'a time such as 22:00' },
  { field: 'due_until', names: ['due by'], note: 'a time such as 22:00' },
  { field: 'text', names: ['text'], note: 'in keys, headers, payloads, errors and output' },
];

export interface KnownValue {
  readonly value: string;
  /** Shown instead of the value. */
  readonly label?: string | undefined;
  readonly note?: string | undefined;
  /** For a run ID. */
  readonly job?: string;
}

const STATES: readonly KnownValue[] = [
  { value: 'waiting', note: 'due, but not started' },
  { value: 'running' },
  { value: 'retrying', note: 'waiting for the next attempt' },
  { value: 'delayed', note: 'not yet due' },
  { value: FAILED, label: 'failed' },
  { value: 'missed', note: 'never started' },
  { value: 'cancelled' },
  { value: 'succeeded' },
];

export type Offer = { readonly label: string; readonly note?: string | undefined } & (
  | { readonly filter: Selector }
  /** Replaces the typed text, which the user then completes. */
  | { readonly prefix: string }
  | { readonly run: string; readonly job: string }
);

const RUN_ID = new RegExp(`^[0-9a-z]+-[0-9a-z]+-[${Object.values(CAUSE).join('')}][0-9a-z]+`);
const PHASE_NAMES: readonly string[] = [...RUN_PHASES, 'active', 'finished', 'owed'];
const VALUES_MAX = 20;
/** Per filter, while the text does not specify one. */
const MIXED_VALUES_MAX = 4;

/** Splits `job: backup`. Text that does not start with the name of a filter has no field. */
export function parseTyped(text: string): { readonly field?: string; readonly value: string } {
  const [, name = '', value = ''] = /^([^:]+):(.*)$/s.exec(text) ?? [];
  const wanted = name.trim().toLowerCase().replaceAll('_', ' ');
  const filter = FILTERS.find(({ names }) => names.some((one) => one.toLowerCase() === wanted));
  return filter === undefined ? { value: text.trim() } : { field: filter.field, value: value.trim() };
}

/** Many job names and keys look like this too, so only the server can confirm an ID. */
export function mayBeRunId(text: string): boolean {
  return RUN_ID.test(text);
}

/** Enter takes the first offer. `known` has values by field; its jobs already match the text. */
export function offersFor(text: string, known: Readonly<Record<string, readonly KnownValue[]>>): readonly Offer[] {
  const { field, value } = parseTyped(text);
  const wanted = value.toLowerCase();
  const matches = (filter: Filter, max: number, isExact: boolean): readonly Offer[] =>
    (filter.field === 'phase' ? STATES : (known[filter.field] ?? []))
      .filter((one) => {
        const shown = (one.label ?? one.value).toLowerCase();
        return shown === wanted ? isExact : !isExact && (filter.field === 'job' || shown.includes(wanted));
      })
      .slice(0, max)
      .map((one) => valueOffer(filter, one));
  const chosen = FILTERS.find((filter) => filter.field === field);
  if (chosen !== undefined) {
    const [exact, similar] = [matches(chosen, VALUES_MAX, true), matches(chosen, VALUES_MAX, false)];
    const typed = value === '' || exact.length > 0 ? [] : typedOffers(chosen, value);
    // `key: order-1` must not select `order-17`. Jobs and states are all known, so a part of their name is completed.
    const offers =
      field === 'job' || field === 'phase' ? [...exact, ...similar, ...typed] : [...exact, ...typed, ...similar];
    if (value === '') return offers;
    const search = textOffer(text.trim());
    const isFilter = exact.length > 0 || similar.length > 0 || looksLikeValue(chosen, value);
    return isFilter ? [...offers, search] : [search, ...offers];
  }
  const prefixes = FILTERS.filter(({ names }) => names.some((name) => name.toLowerCase().startsWith(wanted))).map(
    ({ names: [name], note }) => ({ label: `${name}:`, note, prefix: `${name}: ` }),
  );
  if (value === '') return prefixes;
  return [
    ...FILTERS.flatMap((filter) => matches(filter, MIXED_VALUES_MAX, true)),
    textOffer(value),
    ...prefixes,
    ...FILTERS.flatMap((filter) => matches(filter, MIXED_VALUES_MAX, false)),
  ];
}

/** Tells `node: pdf-1` from pasted text such as `node: command not found`. */
function looksLikeValue({ field }: Filter, value: string): boolean {
  if (field === 'phase')
    return value
      .toLowerCase()
      .split(/\s*,\s*/)
      .every((name) => PHASE_NAMES.includes(name));
  if (field === 'header' || field === 'label') return /^[^\s=]+\s*=/.test(value);
  return ['text', 'due_since', 'due_until'].includes(field) || !/\s/.test(value);
}

function valueOffer({ field, names: [name] }: Filter, { value, label = value, note, job = '' }: KnownValue): Offer {
  if (field === 'run') return { label: `Open run ${value}`, note: `of ${job}`, run: value, job };
  return { label: `${name}: ${label}`, note, filter: { [field]: value } };
}

function textOffer(text: string): Offer {
  return { label: `Search for “${text}”`, note: 'in keys, headers, payloads, errors and output', filter: { text } };
}

/** Returns nothing if the value cannot be used for the filter. */
function typedOffers(filter: Filter, value: string): readonly Offer[] {
  const { field } = filter;
  if (field === 'run') return [];
  if (field === 'text' || field === 'group') return [textOffer(value)];
  if (field !== 'header' && field !== 'label')
    return [valueOffer(filter, { value: field === 'job' ? value.toLowerCase() : value })];
  const [name, paired] = value.split(/\s*=\s*(.*)/s, 2);
  return name && paired ? [{ label: `${field}: ${name}=${paired}`, filter: filterOf(`${field}:${name}`, paired) }] : [];
}

/** Says what to type if nothing is offered. */
export function hintFor(text: string): string {
  const { field } = parseTyped(text);
  if (field === 'run') return 'Paste a run ID.';
  return field === 'header' || field === 'label' ? 'Type name=value.' : 'Type a value, and press Enter.';
}

/** The name that the user would type, if the field has one. */
export function filterName(field: string): string | undefined {
  return FILTERS.find((filter) => filter.field === field)?.names[0];
}
