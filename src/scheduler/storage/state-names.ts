/**
 * A pointer file holds the name of the state's storage, so that the state can be replaced atomically. It also
 * marks the directory's data format. Servers of format 1 ignore that line, and drop it when they write the file.
 */
import { CodedError } from '../../base/errors.ts';
import type { Disk } from '../../store/disk.ts';
import { type CheckedStorage, openChecked } from './checked-storage.ts';

export const POINTER_FILE = 'state-name';
const FORMAT_LINE = 'format 2';
/** The initial storage name, and the prefix of all later ones. */
export const FIRST_NAME = 'state';

/** The first two lines of the pointer file. */
export interface StateNames {
  /** The storage that holds the state. */
  readonly name: string;
  /** An unusable state that is kept until it is replaced, since it may be the last copy; otherwise null. */
  readonly kept: string | null;
}

export interface OpenedStorage extends StateNames {
  readonly storage: CheckedStorage;
}

/** Opens the current storage, and removes leftovers of unfinished installs. */
export async function openStateStorage(disk: Disk): Promise<OpenedStorage> {
  const names = await readStateNames(disk);
  for (const other of await disk.storageNames()) {
    const isState = other === FIRST_NAME || other.startsWith(`${FIRST_NAME}-`);
    if (isState && other !== names.name && other !== names.kept) await disk.removeStorage(other);
  }
  return { ...names, storage: await openChecked(disk, names.name) };
}

/** Opens an additional handle. It removes nothing, since a snapshot may be arriving. */
export async function openCurrentState(disk: Disk): Promise<OpenedStorage> {
  const names = await readStateNames(disk);
  return { ...names, storage: await openChecked(disk, names.name) };
}

export async function readStateNames(disk: Disk): Promise<StateNames> {
  const [name = FIRST_NAME, kept] = linesOf(await disk.readFile(POINTER_FILE));
  return { name, kept: kept || null };
}

export function isFormat2(pointer: Uint8Array | undefined): boolean {
  return linesOf(pointer)[2] === FORMAT_LINE;
}

/** Sets the data format of a directory that has no state in the other one. */
export async function markFormat(disk: Disk, format: 1 | 2): Promise<void> {
  if (isFormat2(await disk.readFile(POINTER_FILE)) === (format === 2)) return;
  const { name, kept } = await readStateNames(disk);
  if (format === 2) await pointToState(disk, name, kept);
  else await disk.replaceFile(POINTER_FILE, Buffer.from(kept === null ? name : `${name}\n${kept}`));
}

/**
 * Call when a server without a state finds that its cluster is in format 1, which it could not tell when it joined. Rejects
 * with the error that stops the process.
 */
export async function revertToFormat1(disk: Disk): Promise<never> {
  await markFormat(disk, 1);
  throw new CodedError(
    'storage-failed',
    'the cluster has data in format 1: restart this server, which will then read it',
  );
}

/** Makes this storage the state, in format 2. Any other one except `kept` is removed at the next start. */
export function pointToState(disk: Disk, name: string, kept: string | null = null): Promise<void> {
  return disk.replaceFile(POINTER_FILE, Buffer.from([name, kept ?? '', FORMAT_LINE].join('\n')));
}

function linesOf(pointer: Uint8Array | undefined): readonly string[] {
  return pointer === undefined ? [] : Buffer.from(pointer).toString('utf8').split('\n');
}

/** Replaces a closed state with an empty one. The old one is kept unless the log can rebuild it. */
export async function replaceWithEmptyState(disk: Disk, old: StateNames, isInLog: boolean): Promise<OpenedStorage> {
  // If an old state is already kept, keep that one: its replacement never received a snapshot.
  const kept = isInLog ? null : (old.kept ?? old.name);
  let name = FIRST_NAME;
  for (let number = 0; name === old.name || name === kept; number += 1) name = `${FIRST_NAME}-${number}`;
  // A crash may have left a non-empty storage of that name.
  await disk.removeStorage(name);
  const storage = await openChecked(disk, name);
  await pointToState(disk, name, kept);
  if (old.name !== kept) await disk.removeStorage(old.name);
  return { name, kept, storage };
}
