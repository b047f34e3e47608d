/** The differences from the released build that are intended. Every other difference fails the test. */
export interface IntendedDifference {
  /** Matches the whole line that the test prints for the difference: its location and both values. */
  readonly line: RegExp;
  /** Why programs written for the release keep working, or why the release was wrong. */
  readonly reason: string;
}

export const INTENDED_DIFFERENCES: readonly IntendedDifference[] = [];
