/**
 * Checks that an attempt gets the last checkpoint that a server has acknowledged to an earlier attempt of its target, or
 * a newer one. An acknowledgement can be late, so the rule is checked at both events.
 */
import { check } from './violation.ts';

/** What the simulated handlers save. */
export interface SavedStep {
  readonly execution: string;
  readonly fence: number;
  readonly step: number;
  /** An edit of the payload deletes the checkpoint. */
  readonly input: string;
}

interface Start extends Omit<SavedStep, 'step'> {
  readonly checkpoint: SavedStep | undefined;
}

export class CheckpointChecks {
  readonly #targets = new Map<string, { readonly starts: Start[]; readonly acknowledged: SavedStep[] }>();

  started(start: Start): void {
    const { execution, fence, checkpoint } = start;
    check(
      checkpoint === undefined || checkpoint.fence < fence,
      () => `${execution} starts with ${JSON.stringify(checkpoint)}, of no earlier attempt`,
    );
    const { starts, acknowledged } = this.#targetOf(execution);
    starts.push(start);
    for (const saved of acknowledged) compare(start, saved);
  }

  acknowledged(saved: SavedStep): void {
    const { starts, acknowledged } = this.#targetOf(saved.execution);
    acknowledged.push(saved);
    for (const start of starts) compare(start, saved);
  }

  #targetOf(execution: string) {
    const key = execution.slice(0, execution.lastIndexOf('-'));
    const target = this.#targets.get(key) ?? { starts: [], acknowledged: [] };
    this.#targets.set(key, target);
    return target;
  }
}

function compare({ execution, fence, input, checkpoint }: Start, saved: SavedStep): void {
  if (saved.fence >= fence || saved.input !== input) return;
  const order = checkpoint === undefined ? -1 : checkpoint.fence - saved.fence || checkpoint.step - saved.step;
  check(
    order >= 0,
    () => `${execution} starts with ${JSON.stringify(checkpoint)}, but ${JSON.stringify(saved)} was acknowledged`,
  );
}
