/** Output processors run on the leader, with its files, its network and the key that signs notifications. */
import type { OptionValues } from '../../jobs/options/option.ts';
import { isProcessor, PROCESSORS, type ProcessorName, readProcessor } from '../../jobs/options/processor-kinds.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';

/** Returns why a scoped token may not configure this processor, or undefined if it may. */
export function processorRefusal(
  { nodes = {} }: TokenLimits,
  name: string,
  given: Readonly<Record<string, string>>,
): string | undefined {
  const { destination, signsOwnBody } = effectsOf(name, given);
  if (destination !== undefined && Object.keys(nodes).length > 0)
    return `its jobs are restricted to certain nodes, and ${destination} would take effect on the leader`;
  return signsOwnBody ? 'a scoped token may not set payload, which is signed with the notification key' : undefined;
}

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
