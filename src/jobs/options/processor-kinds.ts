/**
 * The registry of output processors, which receive the full output of each attempt of a job. To add one, add an entry
 * here and implement it in `messages/processors/`.
 */
import type { ValidationError } from '../../base/errors.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import type { Job } from '../job.ts';
import { type OptionTable, readTable, text } from './option.ts';
import { OptionReader, type OptionsRead } from './option-reader.ts';
import { REQUEST_OPTIONS } from './templates.ts';

export interface ProcessorKind<Table extends OptionTable = OptionTable> {
  /** The description in the reference. */
  readonly meaning: string;
  readonly options: Table;
}

const FORWARD = {
  forward: text({ meaning: 'accepted for Dkron compatibility and ignored: the stored output is never replaced' }),
} as const;

export const PROCESSORS = {
  log: { meaning: "writes the output to the leader's log", options: FORWARD },
  syslog: {
    meaning: "sends each line to the leader's syslog with `logger`, at priority `cron.info` with the tag `carillon`",
    options: { ...FORWARD, socket: text({ meaning: 'an alternative syslog socket', standard: "the system's socket" }) },
  },
  files: {
    meaning: 'writes the output to `<id>.log` on the leader, named after the attempt',
    options: { ...FORWARD, log_dir: text({ meaning: 'the directory', standard: '`/var/log/dkron`, as in Dkron' }) },
  },
  fluent: {
    meaning:
      "sends the output to Fluentd or Fluent Bit with the forward protocol. Set `FLUENTBIT_HOST`, `FLUENTBIT_PORT` (24224) and `FLUENTBIT_TAG` (`carillon`) in the servers' environment",
    options: FORWARD,
  },
  http: {
    meaning: 'sends the output in an HTTP request, for example to a search engine or an object store',
    options: { ...FORWARD, ...REQUEST_OPTIONS },
  },
} as const satisfies Readonly<Record<string, ProcessorKind>>;

export type ProcessorName = keyof typeof PROCESSORS;

export function isProcessor(name: string): name is ProcessorName {
  return Object.hasOwn(PROCESSORS, name);
}

export function readProcessor<Table extends OptionTable>(
  name: string,
  { options }: ProcessorKind<Table>,
  given: Readonly<Record<string, string>>,
): OptionsRead<ReturnType<typeof readTable<Table>>> {
  const reader = new OptionReader({ name: `${name} processor`, field: `processors.${name}` }, given);
  return reader.result(readTable(options, reader));
}

/** Dkron Pro's clients can save these, so they are accepted. */
const DKRON_PRO_PROCESSORS = ['elasticsearch', 'email', 'slack'];

export function processorWarnings({ processors }: Pick<Job, 'processors'>): readonly string[] {
  return Object.keys(processors ?? {})
    .filter((name) => DKRON_PRO_PROCESSORS.includes(name))
    .map((name) => `the ${name} processor of Dkron Pro does nothing here: use notify, or the http processor`);
}

/** A stored job may have an unknown or invalid processor, which does nothing. */
export function processorMistakes({ processors }: Pick<Job, 'processors'>): readonly ValidationError[] {
  return Object.entries(processors ?? {}).flatMap(([name, given]) => {
    if (DKRON_PRO_PROCESSORS.includes(name)) return [];
    if (!isProcessor(name)) return [unknownName('processors', name, PROCESSORS, 'is not a processor')];
    const kind: ProcessorKind = PROCESSORS[name];
    const read = readProcessor(name, kind, given);
    if (read.type === 'faults') return read.faults;
    return read.ignored.keys
      .filter((key) => given[key] !== '')
      .map((key) => unknownName(`processors.${name}`, key, kind.options, `is not an option of the ${name} processor`));
  });
}

function unknownName(path: string, name: string, table: object, message: string): ValidationError {
  const known = Object.keys(table);
  return { field: `${path}.${name}`, value: null, allowed: nearestName(name, known) ?? known.join(', '), message };
}
