import type { Execution } from '../api/runs/schemas.ts';

/** A run has succeeded, but its result was not stored, because it is too large or has no JSON form. */
export class ResultOmittedError extends Error {
  override readonly name = 'ResultOmittedError';
  readonly code = 'result-omitted';
  /** The run's ID. */
  readonly run: string;
  /** Why the result was omitted. */
  readonly reason: string;

  constructor(run: string, { reason: summary, output = '' }: Pick<Execution, 'reason' | 'output'>) {
    // The details are only in the output, which a job may not keep.
    const reason = [...output.matchAll(/carillon: the result is left out: (.+)/g)].at(-1)?.[1] ?? summary;
    super(`run ${run} succeeded, but its result was not stored: ${reason}`);
    this.run = run;
    this.reason = reason;
  }
}
