/**
 * Parents that share an ancestor can still end in different workflow runs, if one of them joined an independent job:
 *
 *   r ─┬────► q ──┬─► d      `p` runs in the workflow run of `x` if that ends last. `d` must then get the `p` and the
 *      └─┬──► p ──┘          `q` of one run of `r`, so both sides put them into a slot named after its workflow run.
 *   x ───┘
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { Slot } from '../model/workflow-rows.ts';
import { hasEndedHere, mayReach } from './join.ts';
import { stepRow } from './steps.ts';

/** Returns `id` or the workflow run of `via` that reaches all the job's parents, if some have not ended in `id`. */
export function sharedAncestorOf(
  applying: ApplyContext,
  id: string,
  job: Job,
  via: readonly string[] = [],
): string | undefined {
  const { state } = applying;
  const { parents } = triggersOf(job);
  const isHere = parents.map((name) => hasEndedHere(stepRow(state, id, name)));
  if (isHere.every(Boolean)) return undefined;
  const reachesAll = (other: string): boolean =>
    parents.every((name, at) => {
      const step = stepRow(state, other, name);
      if (other === id) return isHere[at] === true || step?.state === 'continued';
      if (step === undefined) return mayReach(applying, other, name, new Set());
      // A parent that has ended in both was run again by hand.
      return !(isHere[at] === true && hasEndedHere(step));
    });
  // If several qualify, both sides must choose the same.
  const shared = [id, ...via].filter(reachesAll);
  return shared.find((one) => shared.every((other) => one <= other));
}

export function slotOfAncestor(id: string): Slot {
  return partsOfRun(id)[1] as Slot;
}
