/** The flags of the run selector, for `run list`, `search`, `count`, `cancel`, `retry`, `now` and `discard`. */
import { type Command, InvalidArgumentError } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { isProblem, RUN_STATE_NAMES } from '../../../jobs/run.ts';
import { metadataQuery } from './name-values.ts';
import { pastTime } from './output.ts';
import { type ClientFlags, collect, definedFields, type Session } from './session.ts';

const FLAGS = {
  job: ['--job <name>', 'filter by job or queue'],
  phase: [
    '--phase <phases>',
    'filter by phase; a comma-separated list of delayed, waiting, running, retrying, succeeded, failed, partially-failed, missed, cancelled, active, finished or owed (open failures)',
  ],
  since: ['--since <time>', 'start of the period: 1h, 18:00 (time zone of --job, or of the cluster) or RFC 3339'],
  type: ['--type <name>', 'filter by run type'],
  concurrencyKey: ['--concurrency-key <key>', 'filter by concurrency key'],
  header: ['--header <name=value>', 'filter by header'],
  key: ['--key <key>', 'filter by deduplication key'],
  scheduleKey: ['--schedule-key <key>', 'filter by the key of a queue schedule'],
  until: [
    '--until <time>',
    'end of the period in which runs finished or, if active, were created; a date includes that day',
  ],
  dueSince: ['--due-since <time>', 'runs due at or after this time: 2h (from now), tomorrow or RFC 3339'],
  dueUntil: ['--due-until <time>', 'runs due by this time'],
  label: ['--label <name=value>', 'filter by job label (repeatable)'],
  batch: ['--batch <id>', 'filter by batch'],
  node: ['--node <name>', 'filter by the node or worker of any attempt'],
  group: ['--group <id>', 'filter by error group, as shown by carillon run count --by group'],
  text: ['--text <text>', 'filter by text in a key, header, payload, error, result or output'],
} as const;

export const FAILED_STATES = RUN_STATE_NAMES.filter(isProblem);

/** Some commands have these shorthands for `--phase`. */
const PHASES = {
  active: ['waiting', 'running', 'retrying'],
  failed: FAILED_STATES,
  delayed: ['delayed'],
  retrying: ['retrying'],
} as const;

type Shorthand = keyof typeof PHASES;
type Filter = keyof typeof FLAGS;
export type Query = Readonly<Record<string, string>>;

export interface SelectorFlags
  extends ClientFlags,
    Readonly<Partial<Record<Exclude<Filter, 'label' | 'header'>, string>>>,
    Readonly<Partial<Record<Shorthand, boolean>>> {
  readonly label?: readonly string[];
  readonly header?: readonly string[];
}

/** By command, the flags besides `--job` that scripts may repeat, relying on the last value taking precedence. */
const OVERRIDABLE: Readonly<Record<string, readonly Filter[]>> = {
  list: ['since', 'node', 'key'],
  search: ['since', 'until'],
  retry: ['since', 'node'],
  cancel: ['key'],
  now: ['group', 'key'],
};

export function addSelectorFlags(command: Command, except?: Filter): Command {
  const overridable: readonly string[] = ['job', ...(OVERRIDABLE[command.name()] ?? [])];
  for (const [name, [flag, description]] of Object.entries(FLAGS)) {
    if (name === except) continue;
    if (name === 'label' || name === 'header') command.option(flag, description, collect);
    else if (overridable.includes(name)) command.option(flag, description);
    else
      command.option(flag, description, (value: string, earlier: string | undefined) => {
        if (earlier !== undefined && earlier !== value) throw new InvalidArgumentError('It can be given only once.');
        return value;
      });
  }
  return command;
}

/** Whether any filter other than these is given. The shorthands do not count. */
export function hasFilterBeyond(flags: SelectorFlags, ...names: readonly Filter[]): boolean {
  return (Object.keys(FLAGS) as Filter[]).some((name) => flags[name] !== undefined && !names.includes(name));
}

/** Explains an empty selection, for the filters that are easily given the wrong kind of value. */
export function noteNoMatch(session: Session, { type, key, node }: SelectorFlags): void {
  if (type !== undefined) session.note('types are case-sensitive: carillon run count --by type lists them');
  if (key !== undefined) session.note('here, --key matches only deduplication keys: try --concurrency-key');
  if (node !== undefined) session.note('carillon run count --by node shows the names that --node matches');
}

export function selectorQuery(flags: SelectorFlags): Query {
  const { job, phase = [], since, until, type, key, batch, node, group, text, header: [header, second] = [] } = flags;
  // Keeping only the last one would select more runs than intended.
  if (second !== undefined) throw new CodedError('invalid', '--header can be given only once');
  const phases = [
    phase,
    ...(Object.keys(PHASES) as Shorthand[]).map((name) => (flags[name] ? PHASES[name] : [])),
  ].flat();
  return {
    ...definedFields({
      ...{ job, type, key, header, batch, node, group, text },
      phase: phases.length === 0 ? undefined : phases.join(),
      since: since && pastTime('--since', since),
      until: until && pastTime('--until', until),
      due_since: flags.dueSince && pastTime('--due-since', flags.dueSince),
      due_until: flags.dueUntil && pastTime('--due-until', flags.dueUntil),
      concurrency_key: flags.concurrencyKey,
      schedule_key: flags.scheduleKey,
    }),
    ...metadataQuery(flags.label),
  };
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
