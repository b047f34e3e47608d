/** The differences from the released build that are intended. Every other difference fails the test. */
export interface IntendedDifference {
  /** Matches the whole line that the test prints for the difference: its location and both values. */
  readonly line: RegExp;
  /** Why programs written for the release keep working, or why the release was wrong. */
  readonly reason: string;
}

const WORKERS_COUNTED_AS_TARGETS: IntendedDifference = {
  line: /^[A-Z]+ \/v1\/jobs\S* \.body\.warnings: released \["no tags: runs on all \d+ nodes, 1 of them servers; set targets to 1 for one of them"\], current absent$/,
  reason: 'The release counted connected workers among the nodes of a shell job, although they cannot run it.',
};

const OLDER_CYCLE_DISPLACED_NEWER: IntendedDifference = {
  line: /^GET \/v1\/jobs\/seed10_join \.body\.arrived\[0\]\.(?:job: released "seed10_right", current "seed10_left"|run: .*)$/,
  reason: 'When the retry of an older cycle failed, the release discarded the run of the newest blocked cycle.',
};

const OWED_JOIN_WAS_UNNEEDED: IntendedDifference = {
  line: /^[A-Z]+ \/v1\/workflows\S* \.body\S*\.counts\.(?:skipped: released (?:1, current 2|2, current 3)|unneeded: released (?:2, current 1|1, current 0))$/,
  reason: 'The release counted a join as unneeded when an overlap had skipped its parent, although the join was owed.',
};

/** By release. */
export const INTENDED_DIFFERENCES: Readonly<Record<string, readonly IntendedDifference[]>> = {
  '841d5fd0': [],
  a4a1ec50: [OWED_JOIN_WAS_UNNEEDED],
  b4f45f00: [OWED_JOIN_WAS_UNNEEDED, OLDER_CYCLE_DISPLACED_NEWER],
  '887c6b13': [OWED_JOIN_WAS_UNNEEDED, OLDER_CYCLE_DISPLACED_NEWER],
  b9ba543a: [OWED_JOIN_WAS_UNNEEDED, WORKERS_COUNTED_AS_TARGETS, OLDER_CYCLE_DISPLACED_NEWER],
  '5c8facfa': [
    OWED_JOIN_WAS_UNNEEDED,
    WORKERS_COUNTED_AS_TARGETS,
    OLDER_CYCLE_DISPLACED_NEWER,
    {
      line: /^GET \/v1\/queues\/seed\d+_(?:left|right|join|alarm|child)(?:\/failures \.body\.(?:count|groups\.length|items\.length)| \.body\.failed): released 0, current \d+$/,
      reason: 'Failed runs that a parent job triggered are now kept for retry. The release dropped them.',
    },
  ],
};
