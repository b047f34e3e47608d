/** What a job can make the leader do through the options of an output processor. */
import type { OptionValues } from './option.ts';
import { isProcessor, PROCESSORS, type ProcessorName, readProcessor } from './processor-kinds.ts';

export function effectsOf(name: string, given: Readonly<Record<string, string>>): Effects {
  // An unknown or misconfigured processor does nothing.
  if (!isProcessor(name)) return {};
  const read = readProcessor(name, PROCESSORS[name], given);
  // Safe cast: the options and the effects were looked up by the same name.
  return read.type === 'faults' ? {} : (EFFECTS[name] as (options: unknown) => Effects)(read.options);
}

interface Effects {
  /** The option with which the job chooses where the leader writes or connects. */
  readonly destination?: string;
  readonly signsOwnBody?: boolean;
}

/** Lists every processor, so that a new one does not compile without a decision. */
const EFFECTS: {
  readonly [Name in ProcessorName]: (options: OptionValues<(typeof PROCESSORS)[Name]['options']>) => Effects;
} = {
  log: () => ({}),
  fluent: () => ({}),
  syslog: ({ socket }) => (socket.trim() === '' ? {} : { destination: 'socket' }),
  files: ({ log_dir: directory }) => (directory.trim() === '' ? {} : { destination: 'log_dir' }),
  http: ({ payload }) => ({ destination: 'url', signsOwnBody: payload !== null }),
};
