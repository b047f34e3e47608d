/** Explains the stored error of a missed run, such as `missed: no-target`, to people. */

import { describeReason } from '../jobs/runs/describe-outcome.ts';
import { missIn } from '../jobs/stored-wording.ts';

const REMEDIES: ReadonlyMap<string, string> = new Map([
  ['no-target', 'Start or add workers or agents, or raise start_within. Then retry the runs, or discard them.'],
  ['limit', 'Raise the limit or start_within. Then retry the runs, or discard them.'],
]);

export function explainMiss(text: string): string {
  const miss = missIn(text);
  if (miss === undefined) return text;
  const { error, code } = miss;
  const words = code === 'no-target' ? 'no worker or node took the run within start_within' : describeReason(code);
  return words === code ? text : text.replace(error, words);
}

/** For missed runs that are kept as failures. */
export function remedyOfMiss(cause: string): string {
  return REMEDIES.get(missIn(cause)?.code ?? '') ?? 'Retry the runs, or discard them.';
}
