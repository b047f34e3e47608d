/** A run has succeeded, but its result was not stored, because it is too large or has no JSON form. */
export class ResultOmittedError extends Error {
  override readonly name = 'ResultOmittedError';
  readonly code = 'result-omitted';
  /** The run's ID. */
  readonly run: string;
  /** Why the result was omitted. */
  readonly reason: string;

  constructor(run: string, reason: string) {
    super(`run ${run} succeeded, but its result was not stored: ${reason}`);
    this.run = run;
    this.reason = reason;
  }
}
