/** The validation and expansion of a backfill, whether the cluster or the command line runs it. */
import { CodedError } from '../../base/errors.ts';
import { writeInstant } from '../schedule/time/instant.ts';
import { type Inputs, requiredInputs } from '../values/inputs.ts';
import { BACKFILL_TIMES_MAX } from './backfill.ts';

/** Both ends are inclusive. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

interface BackfilledJob {
  readonly name: string;
  readonly ephemeral: boolean;
  readonly inputs: Inputs | null;
  /** Null unless the job requires an approval. */
  readonly approveWithinMs: unknown;
}

export interface BackfillNeeds {
  readonly inputValues?: object | undefined;
  /** Nothing needs the job after its first run: there is one time, and no record of the backfill is stored with it. */
  readonly isSingleRun?: boolean;
}

export function backfillRefusal(
  { name, ephemeral, inputs, approveWithinMs }: BackfilledJob,
  { inputValues = {}, isSingleRun = false }: BackfillNeeds = {},
): { readonly code: 'conflict' | 'invalid'; readonly message: string } | undefined {
  if (approveWithinMs !== null)
    return { code: 'conflict', message: `job '${name}' requires an approval (approve_within): backfill its parent` };
  const missing = requiredInputs(inputs).find((input) => !Object.hasOwn(inputValues, input));
  if (missing !== undefined)
    return { code: 'invalid', message: `job '${name}' needs a value for its input ${missing}` };
  if (!ephemeral || isSingleRun) return undefined;
  return { code: 'conflict', message: `job '${name}' is ephemeral, so its first success would delete it` };
}

/** Collects a period's times from a schedule that is read in pages of any size. */
export class PeriodTimes {
  /** Oldest first. */
  readonly times: number[] = [];
  readonly #period: Period;

  constructor(period: Period) {
    this.#period = period;
  }

  /** The next page starts after this time. */
  get cursorMs(): number {
    return this.times.at(-1) ?? this.#period.fromMs - 1;
  }

  /** Returns whether another page is needed. Only an empty page ends the schedule: `max_runs` shortens previews. */
  add(page: readonly number[]): boolean {
    for (const atMs of page) {
      if (atMs > this.#period.toMs) return false;
      if (this.times.length === BACKFILL_TIMES_MAX) {
        const advice = `the first ${BACKFILL_TIMES_MAX} end at ${writeInstant(this.cursorMs)}: set --to to that time (to in the API), then continue from there`;
        throw new CodedError(
          'invalid',
          `the period has more than ${BACKFILL_TIMES_MAX} times, so nothing was run; ${advice}`,
        );
      }
      this.times.push(atMs);
    }
    return page.length > 0;
  }
}
