/** Counts a job's recent failures by error, so that the leader can tell a frequent error from the stray failures around it. */
import { MINUTE_MS } from '../../../base/time-units.ts';
import type { ErrorTally, RunError } from '../model/incident-rows.ts';

/** A tally ends once its error has stayed away for this long. */
export const TALLY_MS = 2 * MINUTE_MS;
const TALLIES_MAX = 5;

/** `ended` is the number of the job's runs that have ended, including the failed one. */
export function talliesAfter(
  before: readonly ErrorTally[],
  latest: RunError,
  atMs: number,
  ended: number,
): readonly ErrorTally[] {
  const recent = before.filter(({ lastMs }) => atMs - lastMs <= TALLY_MS);
  const own = recent.find(({ group }) => group === latest.group);
  const others = recent.filter((tally) => tally !== own);
  // The oldest of the rarest errors makes room.
  const least = others.length < TALLIES_MAX ? undefined : Math.min(...others.map(({ count }) => count));
  const dropped = others.findLast(({ count }) => count === least);
  const tally = {
    sinceMs: atMs,
    endedBefore: ended - 1,
    ...own,
    ...latest,
    lastMs: atMs,
    count: (own?.count ?? 0) + 1,
  };
  return [tally, ...others.filter((other) => other !== dropped)];
}
