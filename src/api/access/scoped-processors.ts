/** Output processors run on the leader, with its files, its network and the key that signs notifications. */
import { effectsOf } from '../../jobs/options/processor-effects.ts';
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
