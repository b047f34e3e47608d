/**
 * Keeps a list of runs in order under backpressure. A run that is refused as `overloaded` will be sent again, so the
 * later runs that would queue behind it are refused too, even if there is room for them.
 */
import type { ListedOutcome, ManyRuns } from '../model/intent.ts';

type Run = ManyRuns['runs'][number];

export class ListOrder {
  readonly #refusedGroups = new Set<string | null | undefined>();

  record(run: Run, outcome: ListedOutcome): void {
    if (outcome.type === 'refused' && outcome.code === 'overloaded') this.#refusedGroups.add(groupOf(run));
  }

  /** Sets `isBehindRefusal` if the run would overtake a refused run. */
  mark(run: Run): Run {
    const group = groupOf(run);
    return group !== undefined && this.#refusedGroups.has(group) ? { ...run, isBehindRefusal: true } : run;
  }
}

/**
 * The concurrency key, or null for the job's ordinary queue. Without a key, a run that has a limit of its own (delayed
 * runs, reserved keys, large payloads) is in no group, so that reaching that limit holds up no other run.
 */
function groupOf({ terms: options, change: overrides }: Run): string | null | undefined {
  const hasOwnLimit =
    (options?.delayMs || options?.atMs || options?.keyForMs || overrides?.storedPayload) !== undefined;
  return options?.concurrencyKey ?? (hasOwnLimit ? undefined : null);
}
