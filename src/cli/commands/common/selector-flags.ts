/** The flags of the run selector, for `run list`, `search`, `count`, `cancel`, `retry`, `now` and `discard`. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { isProblem, RUN_STATE_NAMES } from '../../../jobs/run.ts';
import {
  flagOfField,
  SELECTOR_FIELDS,
  type SelectorFields,
  type SelectorKind,
} from '../../../jobs/runs/selector-fields.ts';
import { metadataQuery } from './name-values.ts';
import { pastTime } from './output.ts';
import { type ClientFlags, collect, type Session } from './session.ts';

const FAILED_STATES = RUN_STATE_NAMES.filter(isProblem);

/** Some commands have these shorthands for `--phase`. */
const PHASES = {
  active: ['waiting', 'running', 'retrying'],
  failed: FAILED_STATES,
  delayed: ['delayed'],
  retrying: ['retrying'],
} as const;

type Shorthand = keyof typeof PHASES;
type Field = keyof typeof SELECTOR_FIELDS;
export type Query = Readonly<Record<string, string>>;

/** Commander's name for the flag of a field. */
type NameOf<Field> = Field extends `${infer First}_${infer Rest}` ? `${First}${Capitalize<Rest>}` : Field;

export type FlagsOf<Field extends string> = { readonly [Name in NameOf<Field> & string]?: string };

export interface SelectorFlags
  extends ClientFlags,
    FlagsOf<Exclude<Field, 'metadata' | 'header'>>,
    Readonly<Partial<Record<Shorthand, boolean>>> {
  readonly label?: readonly string[];
  readonly header?: readonly string[];
}

const TIMES: readonly SelectorKind[] = ['since', 'until', 'due-since', 'due-until'];

/** By command, the flags besides `--job` that scripts may repeat, relying on the last value taking precedence. */
const OVERRIDABLE: Readonly<Record<string, readonly Field[]>> = {
  list: ['since', 'node', 'key'],
  search: ['since', 'until'],
  retry: ['since', 'node'],
  cancel: ['key'],
  now: ['group', 'key'],
};

export function addSelectorFlags(command: Command, except?: Field): Command {
  const overridable: readonly string[] = ['job', ...(OVERRIDABLE[command.name()] ?? [])];
  for (const [field, { kind, argument, help }] of Object.entries(SELECTOR_FIELDS)) {
    if (field === except) continue;
    const flag = `${flagOfField(field)} <${argument}>`;
    if (kind === 'labels' || kind === 'header') command.option(flag, help, collect);
    else if (overridable.includes(field)) command.option(flag, help);
    else
      command.option(flag, help, (value: string, earlier: string | undefined) => {
        if (earlier !== undefined && earlier !== value) throw new InvalidArgumentError('It can be given only once.');
        return value;
      });
  }
  return command;
}

function nameOf(field: string): keyof SelectorFlags {
  return new Option(flagOfField(field)).attributeName() as keyof SelectorFlags;
}

/** Whether any filter other than these is given. The shorthands do not count. */
export function hasFilterBeyond(flags: SelectorFlags, ...names: readonly (keyof SelectorFlags)[]): boolean {
  return Object.keys(SELECTOR_FIELDS)
    .map(nameOf)
    .some((name) => flags[name] !== undefined && !names.includes(name));
}

/** Explains an empty selection, for the filters that are easily given the wrong kind of value. */
export function noteNoMatch(session: Session, { type, key, node }: SelectorFlags): void {
  if (type !== undefined) session.note('types are case-sensitive: carillon run count --by type lists them');
  if (key !== undefined) session.note('here, --key matches only deduplication keys: try --concurrency-key');
  if (node !== undefined) session.note('carillon run count --by node shows the names that --node matches');
}

/** Turns the flags of these fields into query parameters. */
export function queryOf(flags: ClientFlags, fields: SelectorFields): Query {
  const query: Record<string, string> = {};
  for (const [field, { kind }] of Object.entries(fields)) {
    const values: readonly string[] = [Reflect.get(flags, nameOf(field)) ?? []].flat();
    const [value, second] = values;
    if (kind === 'labels') Object.assign(query, metadataQuery(values));
    // Keeping only the last one would select more runs than intended.
    else if (second !== undefined) throw new CodedError('invalid', `${flagOfField(field)} can be given only once`);
    else if (value !== undefined) query[field] = TIMES.includes(kind) ? pastTime(flagOfField(field), value) : value;
  }
  return query;
}

export function selectorQuery(flags: SelectorFlags): Query {
  const shorthands = (Object.keys(PHASES) as Shorthand[]).flatMap((name) => (flags[name] ? PHASES[name] : []));
  const phases = [flags.phase ?? [], shorthands].flat();
  return { ...queryOf(flags, SELECTOR_FIELDS), ...(phases.length > 0 && { phase: phases.join() }) };
}

/** For the routes that filter by state: there, the shorthands select states instead of phases. */
export function stateQuery({ active, failed, delayed, ...flags }: SelectorFlags): Query {
  const states = [
    ...(active ? ['pending', 'running'] : []),
    ...(failed ? FAILED_STATES : []),
    ...(delayed ? ['delayed'] : []),
  ];
  return { ...selectorQuery(flags), ...(states.length > 0 && { state: states.join() }) };
}
