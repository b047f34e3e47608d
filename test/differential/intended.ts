/** The differences from the released build that are intended. Every other difference fails the test. */
export interface IntendedDifference {
  /** Matches the whole line that the test prints for the difference: its location and both values. */
  readonly line: RegExp;
  /** Why programs written for the release keep working, or why the release was wrong. */
  readonly reason: string;
}

/** By release. */
export const INTENDED_DIFFERENCES: Readonly<Record<string, readonly IntendedDifference[]>> = {
  '5c8facfa': [
    {
      line: /^GET \/v1\/queues\/seed\d+_(?:left|right|join|alarm|child)(?:\/failures \.body\.(?:count|groups\.length|items\.length)| \.body\.failed): released 0, current \d+$/,
      reason: 'Failed runs that a parent job triggered are now kept for retry. The release dropped them.',
    },
  ],
};
