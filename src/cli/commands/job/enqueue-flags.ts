/** The flags of `job run` for the enqueue options, derived from their table. */
import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import type { Json } from '../../../jobs/job.ts';
import {
  ENQUEUE_OPTIONS,
  type EnqueueField,
  type EnqueueOption,
  type OptionKind,
} from '../../../jobs/runs/enqueue-options.ts';
import { pairs } from '../common/name-values.ts';
import { collect } from '../common/session.ts';

type CamelCase<Name> = Name extends `${infer Head}_${infer Rest}` ? `${Head}${Capitalize<CamelCase<Rest>>}` : Name;

export type EnqueueFlags = {
  readonly [Field in Exclude<EnqueueField, EnqueueField<'map' | 'retry'>> as CamelCase<Field>]?: string;
};

const OPTIONS: readonly EnqueueOption[] = Object.values(ENQUEUE_OPTIONS);

/** `only` lists the fields to add flags for; default: all. */
export function addEnqueueFlags(command: Command, only?: readonly string[]): void {
  for (const { json, kind, meaning } of OPTIONS.filter((option) => only?.includes(option.json) !== false))
    if (kind.type === 'map' || kind.type === 'retry')
      command.option(`--${pairFlagOf(kind)} <name=value>`, `${meaning.replaceAll('`', '')} (repeatable)`, collect);
    else
      command.option(`${flagOf(json)} <${placeholderOf(kind)}>`, meaning.replaceAll('`', ''), (text) =>
        kind.type === 'word' ? text.toLowerCase() : text,
      );
}

/** Returns the request's fields. The server validates their values. */
export function enqueueFields(flags: EnqueueFlags): Readonly<Record<string, Json | undefined>> {
  const given = (json: string): string | undefined =>
    flags[json.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()) as keyof EnqueueFlags];
  for (const { json, excludes } of OPTIONS)
    if (excludes !== undefined && given(json) !== undefined && given(excludes) !== undefined)
      throw new CodedError('invalid', `${flagOf(excludes)} and ${flagOf(json)} cannot be used together`);
  return Object.fromEntries(
    OPTIONS.map(({ json, kind }) => [
      json,
      kind.type === 'map' || kind.type === 'retry' ? entriesOf(flags, pairFlagOf(kind)) : given(json),
    ]),
  );
}

type PairKind = Extract<OptionKind, { readonly type: 'map' | 'retry' }>;

function pairFlagOf(kind: PairKind): string {
  return kind.type === 'map' ? kind.flag : kind.type;
}

function entriesOf(flags: Readonly<Record<string, unknown>>, flag: string): Json | undefined {
  const given = flags[flag];
  return Array.isArray(given) ? pairs(`--${flag}`, given) : undefined;
}

function flagOf(json: string): string {
  return `--${json.replaceAll('_', '-')}`;
}

function placeholderOf(kind: Exclude<OptionKind, PairKind>): string {
  if (kind.type === 'number') return `0-${kind.max}`;
  return { time: 'time', duration: 'duration', key: 'text', name: 'name', word: 'what' }[kind.type];
}
