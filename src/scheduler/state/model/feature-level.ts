/**
 * The feature level: the formats and behaviour that all servers of a cluster support. During a rolling upgrade, two
 * builds apply the same entries and must produce the same rows. New behaviour therefore stays off until every server
 * supports it; the leader then raises the level permanently with a `raise-level` entry.
 *
 * A release works with the previous one and no other, so a gate lives for one release. To change what `apply` does, or
 * the format of a command or row:
 *   1. Name the change in `base/features.ts`.
 *   2. Guard it with `hasFeature`, both in `apply` and where commands are built, and keep the previous release's behaviour
 *      otherwise. An entry built below a level may be applied at that level.
 *   3. After the release, raise `KNOWN_LEVEL` by one, and delete every gate with its old branch.
 */
import { CodedError } from '../../../base/errors.ts';
import { type Feature, levelOf } from '../../../base/features.ts';
import { oldClusterRemedy } from '../../../base/offered-level.ts';

/** The highest feature level that this build supports. */
export const KNOWN_LEVEL = 18;
/** The level of the previous release. Older data must be migrated, and older nodes are refused. */
export const OLDEST_LEVEL = KNOWN_LEVEL - 1;
/** The first level of data format 2. An empty state has it until its first command sets the level. */
export const FORMAT_2_LEVEL = 11;

export interface ClusterLevel {
  /** Never decreases. */
  readonly featureLevel: number;
  /** A version that supports this level, shown by older builds when they refuse to start. Absent until it is raised. */
  readonly featureVersion?: string;
}

export function hasFeature(state: { readonly meta: ClusterLevel }, feature: Feature): boolean {
  return isAtLevel(state, levelOf(feature));
}

export function isAtLevel({ meta }: { readonly meta: ClusterLevel }, level: number): boolean {
  return meta.featureLevel >= level;
}

/**
 * Whether this build has the rules that the command was written for. Below `OLDEST_LEVEL`, that is only the command that
 * sets the level of a new cluster.
 */
export function canApply(
  { featureLevel, cluster }: ClusterLevel & { readonly cluster: string },
  command: { readonly type: string; readonly level?: unknown },
): boolean {
  if (featureLevel >= OLDEST_LEVEL) return true;
  return cluster === '' && command.type === 'raise-level' && Number(command.level) >= OLDEST_LEVEL;
}

/** `what` is the entry or state that was written at this level. */
export function oldLevelError(what: string, { featureLevel }: ClusterLevel): CodedError {
  return new CodedError(
    'directory-unusable',
    `${what} is at feature level ${featureLevel}, and this build needs level ${OLDEST_LEVEL} or higher: ${oldClusterRemedy(OLDEST_LEVEL)}`,
  );
}

/** Starts the migration if the jobs of `before` are now at a level with the corrected defaults. */
export function migrationAt(
  before: ClusterLevel & { readonly jobs: number },
  level: number,
): { readonly isMigrating?: true } {
  const switchLevel = levelOf('corrected-defaults');
  return before.jobs > 0 && before.featureLevel < switchLevel && level >= switchLevel ? { isMigrating: true } : {};
}

/** Throws `newer-directory` if the level is unsupported, since this build would diverge from the other servers. */
export function checkLevel(level: ClusterLevel, knownLevel: number): void {
  if (level.featureLevel <= knownLevel) return;
  throw new CodedError('newer-directory', `this build of carillon is too old: ${neededBuild(level, knownLevel)}`);
}

/** Explains which build to install. Includes the level, since builds of one version may support different levels. */
export function neededBuild({ featureLevel, featureVersion }: ClusterLevel, knownLevel: number): string {
  const version = featureVersion === undefined ? 'a newer version' : `version ${featureVersion} or a newer one`;
  const known = `this build knows level ${knownLevel}`;
  return `the cluster works at feature level ${featureLevel}, which takes ${version}, and ${known}: install the build that the other servers run`;
}

/** Checks the format version of stored data. A server must stop at an unknown format, never skip or guess. */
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

/** The version of all commands and rows in data format 1. */
const FORMAT_1_VERSION = 2;
const FORMAT_1_PREFIX = Buffer.from(`[${FORMAT_1_VERSION},`);

/** Whether an encoded command or `meta` row belongs to data format 1. */
export function isOfFormat1(bytes: Uint8Array): boolean {
  return FORMAT_1_PREFIX.every((byte, position) => bytes[position] === byte);
}

export type WrittenRow = readonly [version: number, row: object];
