/** The two files that say how far the migration of a data directory has come. */
import { CodedError } from '../base/errors.ts';
import { failsCrc, withCrc } from '../base/json/checked-json.ts';
import type { Identity } from '../cluster/identity.ts';
import type { Configuration, SnapshotMeta } from '../raft/model/raft-protocol.ts';
import { OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import type { Disk } from '../store/disk.ts';

/** The steps of `commit.ts`. Later releases must be able to finish a stored one. */
export interface Commit {
  readonly identity: Identity;
  /** The name that the copy gets. */
  readonly stateName: string;
  /** An old state to keep until the leader has sent the new one. The next start removes any other. */
  readonly keptName: string | null;
  readonly log: LogStart | 'empty' | 'unchanged';
  /** For `carillon migrate --follow` on the other servers. */
  readonly followToken: string | null;
}

export interface LogStart extends SnapshotMeta {
  readonly configuration: Configuration;
  /** If set, the server cannot vote, and this is the reason. */
  readonly wound: string | null;
}

/** The oldest level that the state can have, and on a second line the token for the other servers of a migrated cluster. */
const LEVEL_FILE = 'data-level';
/** A pending commit takes the place of the identity, in a format at which every release stops before it opens a store. */
const IDENTITY_FILE = 'node.json';
const PENDING_PREFIX = '{"format":99,"commit":';

export async function isMarkedCurrent(disk: Disk): Promise<boolean> {
  return Number.parseInt(await readText(disk, LEVEL_FILE), 10) >= OLDEST_LEVEL;
}

export function markCurrent(disk: Disk, followToken: string | null): Promise<void> {
  return disk.replaceFile(LEVEL_FILE, Buffer.from(`${OLDEST_LEVEL}\n${followToken ?? ''}`));
}

export async function savedFollowToken(disk: Disk): Promise<string | null> {
  return (await readText(disk, LEVEL_FILE)).split('\n')[1] || null;
}

export async function hasPendingCommit(disk: Disk): Promise<boolean> {
  return (await readText(disk, IDENTITY_FILE)).startsWith(PENDING_PREFIX);
}

export function savePendingCommit(disk: Disk, commit: Commit): Promise<void> {
  return disk.replaceFile(IDENTITY_FILE, Buffer.from(JSON.stringify(withCrc({ format: 99, commit }))));
}

export async function readPendingCommit(disk: Disk): Promise<Commit | undefined> {
  const text = await readText(disk, IDENTITY_FILE);
  if (!text.startsWith(PENDING_PREFIX)) return undefined;
  try {
    const fields = JSON.parse(text) as { readonly commit: Commit };
    if (!failsCrc(fields)) return fields.commit;
  } catch {
    // Reported below, like a wrong checksum.
  }
  throw new CodedError(
    'directory-unusable',
    `${disk.label}/${IDENTITY_FILE} was damaged during a migration: check the disk, and restore the directory from a backup`,
  );
}

export async function readText(disk: Disk, name: string): Promise<string> {
  return new TextDecoder().decode(await disk.readFile(name));
}
