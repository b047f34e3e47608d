/** A pointer file holds the name of the state's storage, so that the state can be replaced atomically. */
import type { Disk } from '../../store/disk.ts';
import type { Storage } from '../../store/storage.ts';

const POINTER_FILE = 'state-name';
/** The initial storage name, and the prefix of all later ones. */
export const FIRST_NAME = 'state';

/** The pointer file's content, one name per line. */
export interface StateNames {
  /** The storage that holds the state. */
  readonly name: string;
  /** An unusable state that is kept until it is replaced, since it may be the last copy; otherwise null. */
  readonly kept: string | null;
}

export interface OpenedStorage extends StateNames {
  readonly storage: Storage;
}

/** Opens the current storage, and removes leftovers of unfinished installs. */
export async function openStateStorage(disk: Disk): Promise<OpenedStorage> {
  const names = await readStateNames(disk);
  for (const other of await disk.storageNames()) {
    const isState = other === FIRST_NAME || other.startsWith(`${FIRST_NAME}-`);
    if (isState && other !== names.name && other !== names.kept) await disk.removeStorage(other);
  }
  return { ...names, storage: await disk.openStorage(names.name) };
}

/** Opens an additional handle. It removes nothing, since a snapshot may be arriving. */
export async function openCurrentState(disk: Disk): Promise<OpenedStorage> {
  const names = await readStateNames(disk);
  return { ...names, storage: await disk.openStorage(names.name) };
}

export async function readStateNames(disk: Disk): Promise<StateNames> {
  const pointer = await disk.readFile(POINTER_FILE);
  const [name = FIRST_NAME, kept = null] =
    pointer === undefined ? [] : Buffer.from(pointer).toString('utf8').split('\n');
  return { name, kept };
}

/** Makes this storage the state. A kept storage is removed at the next start. */
export function pointToState(disk: Disk, name: string): Promise<void> {
  return disk.replaceFile(POINTER_FILE, Buffer.from(name));
}

/** Replaces a closed state with an empty one. The old one is kept unless the log can rebuild it. */
export async function replaceWithEmptyState(disk: Disk, old: StateNames, isInLog: boolean): Promise<OpenedStorage> {
  // If an old state is already kept, keep that one: its replacement never received a snapshot.
  const kept = isInLog ? null : (old.kept ?? old.name);
  let name = FIRST_NAME;
  for (let number = 0; name === old.name || name === kept; number += 1) name = `${FIRST_NAME}-${number}`;
  // A crash may have left a non-empty storage of that name.
  await disk.removeStorage(name);
  const storage = await disk.openStorage(name);
  await pointToState(disk, kept === null ? name : `${name}\n${kept}`);
  if (old.name !== kept) await disk.removeStorage(old.name);
  return { name, kept, storage };
}
