/** The run selector: the query fields by which runs are found, counted and changed in bulk. A run must match all. */

import { RUN_PHASES, type RunPhase } from '../../jobs/run.ts';
import type { Period } from '../../jobs/runs/run-matching.ts';
import { LABELS, param } from '../operation-definition.ts';
import { endOf, past, plain, type QueryParser, runKey, runType, upcoming } from '../query-parsers.ts';

export interface RunSelector {
  readonly job?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly phases?: readonly RunPhase[] | undefined;
  /** In these phases, only open failures match. */
  readonly owedOnly?: readonly RunPhase[] | undefined;
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
  readonly due?: Period | undefined;
  readonly type?: string | undefined;
  readonly key?: string | undefined;
  readonly concurrencyKey?: string | undefined;
  readonly scheduleKey?: string | undefined;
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

export const SELECTOR_PARAMS = {
  job: param(plain, 'an exact job name; default: all jobs'),
  metadata: LABELS,
  phase: param(
    phases,
    'comma-separated phases, `active`, `finished`, or `owed` for open failures, including cancelled repairs',
  ),
  since: param(past, 'runs that finished, and active runs that were created, since this time'),
  until: param(endOf(past), 'runs that finished, and active runs that were created, by this time'),
  due_since: param(upcoming, 'runs that are or were due at or after this time'),
  due_until: param(endOf(upcoming), 'runs that are or were due by this time'),
  type: param(runType, 'an exact run type'),
  key: param(runKey, 'an exact deduplication key'),
  concurrency_key: param(runKey, 'an exact concurrency key'),
  schedule_key: param(plain, 'the exact key of the queue schedule that enqueued the run'),
  header: param(header, '`name=value`: a header of the run; the name is case-insensitive'),
  batch: param(plain, 'the ID of the batch that created the run'),
  node: param(plain, 'the name of the node or worker of any attempt'),
  group: param(plain, 'the ID of an error group'),
  text: param(
    searchText,
    'text in a key, header, payload, error, result or output; letter case and spaces around JSON punctuation are ignored',
  ),
} as const;

export const SELECTOR_FIELDS: readonly string[] = Object.keys(SELECTOR_PARAMS);

export function selectsAll(selector: RunSelector): boolean {
  return Object.values(selector).every((value) => value === undefined);
}
