/** The most runs that a job's history can hold. */
export const KEEP_RUNS_MAX = 100_000;
