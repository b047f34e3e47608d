/**
 * The cluster problems that a server shows. The log records problems only for subscribers, so the leader keeps this list
 * in memory and attaches it to each survey, from which the other servers copy it.
 */
import type { Clock } from '../../base/clock.ts';
import { PROBLEM_KINDS, type ProblemName, problemKey } from '../../jobs/problems/cluster-events.ts';

export interface CurrentProblem extends ProblemName {
  readonly text: string;
  readonly advice: string;
}

/** Further problems appear when earlier ones have ended. */
const LISTED_MAX = 100;
/** The list outlasts a failover, but not a long time without a leader. */
const VALID_MS = 60_000;

export class CurrentProblems {
  readonly #clock: Clock;
  #problems: readonly CurrentProblem[] = [];
  #updatedMs = 0;
  #ending: ReadonlySet<string> = new Set();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  list(): readonly CurrentProblem[] {
    return this.#clock.monotonic() - this.#updatedMs < VALID_MS ? this.#problems : [];
  }

  /** On the leader: whether a recorded problem was gone at the latest check. */
  isEnding(problem: ProblemName): boolean {
    return this.#ending.has(problemKey(problem));
  }

  setEnding(problems: readonly ProblemName[]): void {
    this.#ending = new Set(problems.map(problemKey));
  }

  /** Ignores anything but a list, and the kinds that only a newer build knows. */
  replace(problems: unknown): void {
    if (!Array.isArray(problems)) return;
    this.#problems = problems.slice(0, LISTED_MAX).flatMap((problem) => {
      const { kind, subject, text, advice = '' } = Object(problem);
      const isValid = [kind, subject, text, advice].every((field) => typeof field === 'string');
      return isValid && Object.hasOwn(PROBLEM_KINDS, kind) ? [{ kind, subject, text, advice }] : [];
    });
    this.#updatedMs = this.#clock.monotonic();
  }
}
