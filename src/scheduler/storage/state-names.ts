/**
 * A pointer file holds the name of the state's storage, so that the state can be replaced atomically. It also
 * marks the directory's data format.
 */
import { CodedError } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { RESTORE_REMEDY } from '../../store/damage.ts';
import type { Disk } from '../../store/disk.ts';
import { type CheckedStorage, openChecked } from './checked-storage.ts';

export const POINTER_FILE = 'state-name';
/** Not empty in format 2, so that a damaged pointer file does not pass for one of format 1. */
export const FORMAT_2_FILE = 'format-2';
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
  for (const other of await stateStorages(disk)) {
    if (other !== names.name && other !== names.kept) await disk.removeStorage(other);
  }
  return { ...names, storage: await openChecked(disk, names.name) };
}

async function stateStorages(disk: Disk): Promise<readonly string[]> {
  return (await disk.storageNames()).filter((name) => name === FIRST_NAME || name.startsWith(`${FIRST_NAME}-`));
}

/** The storage from which to save a stopped server's jobs. During a rebuild, only the old state has all of them. */
export async function findStateToSave(disk: Disk): Promise<string | undefined> {
  const { name, kept } = await readStateNames(disk);
  const storages = await stateStorages(disk);
  if (kept !== null && storages.includes(kept)) return kept;
  // The pointer file may be damaged.
  return storages.length === 1 ? storages[0] : storages.find((storage) => storage === name);
}

/** Rewrites a pointer file that refers to no storage. The state would otherwise be removed as a leftover. */
export async function repairPointer(disk: Disk, log: Log): Promise<void> {
  const { name, kept } = await readStateNames(disk);
  const storages = await stateStorages(disk);
  const [only, other] = storages.filter((storage) => storage !== kept);
  if (only === undefined || storages.includes(name)) return;
  const found = `${disk.label}/${POINTER_FILE} is damaged`;
  if (other !== undefined) {
    throw new CodedError(
      'directory-unusable',
      `${found}, and there are several states. Start this server with an empty directory, and run carillon cluster ` +
        `replace. If it is the only server, ${RESTORE_REMEDY}`,
    );
  }
  await pointToState(
    disk,
    only,
    storages.find((storage) => storage === kept),
  );
  log.warn(`${found}, and now refers to ${only} again. Check the disk`);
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

/** Marks the directory as format 2. Without the marks, the previous release would misread it after a rollback. */
export async function markFormat2(disk: Disk): Promise<void> {
  if (!(await disk.readFile(FORMAT_2_FILE))?.length) await disk.replaceFile(FORMAT_2_FILE, Buffer.from(FORMAT_LINE));
  if (isFormat2(await disk.readFile(POINTER_FILE))) return;
  const { name, kept } = await readStateNames(disk);
  await pointToState(disk, name, kept);
}

/** Makes this storage the state, in format 2. Any other one except `kept` is removed at the next start. */
export function pointToState(disk: Disk, name: string, kept: string | null = null): Promise<void> {
  return disk.replaceFile(POINTER_FILE, Buffer.from([name, kept ?? '', FORMAT_LINE].join('\n')));
}

function linesOf(pointer: Uint8Array | undefined): readonly string[] {
  return pointer === undefined ? [] : Buffer.from(pointer).toString('utf8').split('\n');
}

/** Replaces a closed state with an empty one. The old one is kept until the new one is complete. */
export async function replaceWithEmptyState(disk: Disk, old: StateNames): Promise<OpenedStorage> {
  // If an old state is already kept, keep that one: its replacement was never completed.
  const kept = (await stateStorages(disk)).find((name) => name === old.kept) ?? old.name;
  let name = FIRST_NAME;
  for (let number = 0; name === old.name || name === kept; number += 1) name = `${FIRST_NAME}-${number}`;
  // A crash may have left a non-empty storage of that name.
  await disk.removeStorage(name);
  const storage = await openChecked(disk, name);
  await pointToState(disk, name, kept);
  if (old.name !== kept) await disk.removeStorage(old.name);
  return { name, kept, storage };
}
