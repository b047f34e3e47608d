/**
 * The feature level: what the servers of a cluster have agreed to write and to do. While they are upgraded one after
 * another, two builds apply the same entries and must make the same rows of them. So a build that does something new waits
 * with it until every server knows it: then the leader raises the level by an entry (`raise-level`), for good.
 *
 * Who changes what `apply` does with an entry, or what a command or a row looks like:
 *   1. raises `KNOWN_LEVEL` by one, once a release;
 *   2. does the new thing where `isAtLevel(state, <that level>)`, in `apply` and where commands are made, and else what was
 *      done before. An entry that was made below a level may be applied at it.
 *
 * Level 2: jobs have a `grace`, a toggle can say which way, and a run makes 1,000 retries at most.
 * Level 3: a run that waits says since when, a list of jobs is put by one entry, and runs can be stopped.
 * Level 4: jobs are paused, and say what happens when their runs collide, fail or come too late; tags can ask for one of
 * several values; nodes are drained; jobs share limits; ended runs have an index in the order of their end; runs by hand can
 * differ from their job, or make up for a past time; an attempt keeps whether it is tried again when its node is lost.
 * Level 5: a nominal time whose run was stopped has its outcome also where one target had given up, and none had begun.
 * Level 6: a queued run begins when only those of a backfill are open, or when the runs of its job may meet by now; old answers
 * go sooner.
 * Level 7: a put can say which version of its job it started from, and jobs have `env`, `pipefail` and `processes`. Each success of
 * a parent has an outcome for each child, and runs hold their units of shared limits until they have ended, whatever becomes of
 * the job or the limit. Failed runs are kept for longer than others. A run with another payload, other variables or tags counts for
 * the status of its job, and one with another command for nothing. Newer zone data plan jobs anew, a request id counts until its run has
 * ended, a past time notes that a backfill has made up for it, and jobs on all nodes that forbid overlap leave out busy nodes.
 * Nodes tell which executors they have, and get work for these only.
 * Messages about jobs, and outputs for their processors, are rows until they are delivered.
 * Jobs, runs by hand and pauses keep who asked for them.
 * Level 8: clients have tokens with roles, which stand in what they have changed.
 * The state keeps who did what, and earlier versions of jobs.
 * Options and variables of jobs can name secrets.
 * Each job of a list can say which version it started from.
 * The ended runs of a job can be deleted, and its counters come from elsewhere.
 * A cluster takes over the rows of a backup, and its ids go on above those of the cluster that is gone.
 * A run with another command starts no children, and deletes no ephemeral job.
 * A child on all nodes that forbids overlap leaves out busy nodes, as jobs with a schedule do.
 * Old times that `catch_up: all` runs wait longer for a slot.
 * A run that waited behind others for a shared limit is missed for that reason.
 * The record of a job's nominal times has a greatest number of rows.
 * Level 9: what was accepted is done, late rather than never.
 * A pause also holds the runs that wait, and those between two attempts; so does disabling their job.
 * An attempt that its node has ended has failed, and is retried so. People are told of runs that wait for long.
 * Runs by hand are refused a little before others are missed for want of room to wait.
 * Somebody can take on what is wrong with a job.
 * Jobs say what becomes of processes that they leave running.
 * `@at` with a time of the last minute runs at once.
 * Ids and fences never repeat, however often a cluster begins with one copy.
 * Schedules end after a number of runs, and jobs have windows in which they must not run.
 * Jobs name calendars, on whose closed days and hours they do not run; they say what a change of the clock does, and start later by
 * a delay of their own.
 * A run that has failed can be tried again under its request id, and a run can name its node.
 * A receiver that refuses a message for good is not tried again.
 * A success with many children starts them by several entries.
 * A job can wait for several others, and for failures.
 * Events start runs, the start of a machine too, and jobs have inputs.
 * Runs can begin later, have keys of which one is open at a time, stand in lines, are made in batches and have priorities. Shared
 * limits have rates.
 * Work that has failed says whether and when another attempt helps. Servers speak for workers.
 */
import { CodedError } from '../../base/errors.ts';

/** The highest feature level that this build knows. */
export const KNOWN_LEVEL = 10;

export interface ClusterLevel {
  /** Never goes back. */
  readonly featureLevel: number;
  /** Version of a build that knows this level: older builds name it when they refuse to start. Absent at level 1. */
  readonly featureVersion?: string;
}

export function isAtLevel({ meta }: { readonly meta: ClusterLevel }, level: number): boolean {
  return meta.featureLevel >= level;
}

/** Throws `newer-directory`: a build that does not know the level would make other rows than the rest. */
export function checkLevel(level: ClusterLevel, knownLevel: number): void {
  if (level.featureLevel <= knownLevel) return;
  throw new CodedError('newer-directory', `this build of carillon is too old: ${neededBuild(level, knownLevel)}`);
}

/** Two builds of one version may know different levels, so the version alone does not say what to install. */
export function neededBuild({ featureLevel, featureVersion }: ClusterLevel, knownLevel: number): string {
  const version = featureVersion === undefined ? 'a newer version' : `version ${featureVersion} or a newer one`;
  const known = `this build knows level ${knownLevel}`;
  return `the cluster works at feature level ${featureLevel}, which takes ${version}, and ${known}: install the build that the other servers run`;
}

/** For what carries its version on disk. A server must stop at what it does not know, never skip or guess. */
export function checkVersion(what: string, version: number, known: number): void {
  if (version === known) return;
  if (version > known) {
    throw new CodedError(
      'newer-directory',
      `the directory holds a ${what} of version ${version}: start a newer carillon`,
    );
  }
  const remedy = 'it is left as it is; start with an empty directory';
  throw new CodedError(
    'directory-unusable',
    `the directory holds a ${what} of version ${version}, of a build before the first release: ${remedy}`,
  );
}
