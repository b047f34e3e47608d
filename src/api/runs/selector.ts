/** The run selector, by which every route finds, counts and changes runs. A run must match all its fields. */

import { RUN_PHASES, type RunPhase, type RunState } from '../../jobs/run.ts';
import type { AttributeName } from '../../jobs/runs/run-attributes.ts';
import type { Period } from '../../jobs/runs/run-matching.ts';
import { isRunType, RUN_TYPE_SYNTAX } from '../../jobs/runs/run-type.ts';
import { SELECTOR_FIELDS, type SelectorFields, type SelectorKind } from '../../jobs/runs/selector-fields.ts';
import { LABELS } from '../operation-definition.ts';
import { endOf, past, plain, type QueryParser, runId, runKey, upcoming } from '../query-parsers.ts';

/** A run must have one of the values. */
type AttributeLists = { readonly [Name in AttributeName]?: readonly string[] | undefined };

export interface RunSelector extends AttributeLists, Period {
  readonly job?: string | undefined;
  /** A case-insensitive substring of the job's name or display name. */
  readonly jobText?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly run?: string | undefined;
  readonly states?: readonly RunState[] | undefined;
  readonly phases?: readonly RunPhase[] | undefined;
  /** In these phases, only open failures match. */
  readonly owedOnly?: readonly RunPhase[] | undefined;
  /**
   * What must be in the period: when the run finishes, which is in the future for an active run, or any part of its
   * life. Default: when it finished or, if it is active, when it was created.
   */
  readonly periodOf?: 'finish' | 'overlap' | undefined;
  readonly due?: Period | undefined;
  readonly key?: string | undefined;
  readonly concurrency_key?: string | undefined;
  /** A deduplication key or a concurrency key. */
  readonly eitherKey?: string | undefined;
  readonly schedule_key?: string | undefined;
  readonly header?: Header | undefined;
  readonly batch?: string | undefined;
  readonly node?: string | undefined;
  readonly group?: string | undefined;
  readonly text?: string | undefined;
}

/** The name is in lower case. */
type Header = readonly [name: string, value: string];

export const ACTIVE_PHASES: readonly RunPhase[] = ['delayed', 'waiting', 'running', 'retrying'];
export const FINISHED_PHASES: readonly RunPhase[] = RUN_PHASES.filter((phase) => !ACTIVE_PHASES.includes(phase));

const PHASES_BY_NAME = new Map<string, readonly RunPhase[]>([
  ...RUN_PHASES.map((phase) => [phase, [phase]] as const),
  ['active', ACTIVE_PHASES],
  ['finished', FINISHED_PHASES],
  ['owed', []],
]);

const phases: QueryParser<Pick<RunSelector, 'phases' | 'owedOnly'>> = {
  allowed: `one or more of ${[...PHASES_BY_NAME.keys()].join(', ')}, separated by commas`,
  read(text) {
    const names = text.split(',').map((name) => name.trim().toLowerCase());
    const lists = names.map((name) => PHASES_BY_NAME.get(name));
    if (!lists.every((list) => list !== undefined)) return undefined;
    const listed = [...new Set(lists.flat())];
    if (!names.includes('owed')) return { phases: listed };
    const owedOnly = FINISHED_PHASES.filter((phase) => phase !== 'succeeded' && !listed.includes(phase));
    return { phases: [...listed, ...owedOnly], owedOnly };
  },
};

const NAMES_MAX = 100;

const names: QueryParser<readonly string[]> = {
  allowed: `${RUN_TYPE_SYNTAX}; up to ${NAMES_MAX} of them, separated by commas`,
  refusesLists: true,
  read(text) {
    const list = text.split(',').map((name) => name.trim());
    return list.length <= NAMES_MAX && list.every(isRunType) ? list : undefined;
  },
};

const header: QueryParser<Header> = {
  allowed: 'name=value, such as tenant=acme',
  read(text) {
    const [, name, value] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
    return name === undefined || value === undefined ? undefined : [name.toLowerCase(), value];
  },
};

const TEXT_LENGTH_MAX = 256;

const searchText: QueryParser<string> = {
  allowed: `text of 1 to ${TEXT_LENGTH_MAX} characters`,
  read: (text) => (text.trim() === '' || text.length > TEXT_LENGTH_MAX ? undefined : text.trim()),
};

const PARSERS = {
  text: plain,
  names,
  key: runKey,
  run: runId,
  search: searchText,
  since: past,
  until: endOf(past),
  'due-since': upcoming,
  'due-until': endOf(upcoming),
  phases,
  header,
  labels: LABELS,
} as const satisfies Record<SelectorKind, unknown>;

type ParamsOf<Fields extends SelectorFields> = {
  readonly [Name in keyof Fields]: (typeof PARSERS)[Fields[Name]['kind']] & { readonly meaning: string };
};

export function paramsOf<Fields extends SelectorFields>(fields: Fields): ParamsOf<Fields> {
  const params = Object.entries(fields).map(([name, { kind, meaning }]) => [name, { ...PARSERS[kind], meaning }]);
  return Object.fromEntries(params) as ParamsOf<Fields>;
}

export const SELECTOR_PARAMS = paramsOf(SELECTOR_FIELDS);

export function isOnlyWaiting({ phases }: RunSelector): boolean {
  return phases?.length === 1 && phases[0] === 'waiting';
}

/** Whether the selector has any field other than these. */
export function selectsBeyond(selector: RunSelector, ...names: readonly (keyof RunSelector)[]): boolean {
  return Object.entries(selector).some(([name, value]) => value !== undefined && !names.some((one) => one === name));
}
