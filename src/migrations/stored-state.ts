/** Finds and copies the state that any release has stored, in either data format. */
import { messageOf } from '../base/errors.ts';
import { crc32Of } from '../base/hash.ts';
import { mix32 } from '../base/portable-hash.ts';
import { HASH_KEY, readRowHash } from '../scheduler/state/core/overlay.ts';
import { hashRow } from '../scheduler/state/core/row-hash.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../scheduler/state/model/rows.ts';
import { openChecked } from '../scheduler/storage/checked-storage.ts';
import { whyDistrusted } from '../scheduler/storage/open-state.ts';
import { FIRST_NAME, readStateNames } from '../scheduler/storage/state-names.ts';
import { noteBadBlocks } from '../scheduler/storage/verify.ts';
import { putRows, scanPages } from '../store/async-storage.ts';
import type { Disk } from '../store/disk.ts';
import { DamageError, isCorruptionError } from '../store/open-error.ts';
import { isStorageKey, type Storage } from '../store/storage.ts';

export interface StoredState {
  readonly name: string;
  readonly meta: Pick<MetaRow, 'appliedIndex' | 'appliedTerm' | 'featureLevel'>;
  readonly isFormat1: boolean;
  readonly bytes: number;
}

/** The version of the `meta` row in data format 1. */
const FORMAT_1_VERSION = 2;
const ALL_ROWS = { from: '', to: '\x7f', limit: 2_000, enoughBytes: 2 ** 20 } as const;

/** Reads only the `meta` row. Returns a reason if there is no state, or if it is from before the cluster was formed. */
export async function findStoredState(disk: Disk): Promise<StoredState | string> {
  const name = await findName(disk);
  if (name === undefined) return 'it is missing';
  // Opening can hide bad blocks from the server's own verification.
  await noteBadBlocks(disk, name);
  try {
    const storage = await openChecked(disk, name);
    return await describe(name, storage).finally(() => storage.close());
  } catch (error) {
    if (!isCorruptionError(error) && !(error instanceof SyntaxError)) throw error;
    return findingOf(error);
  }
}

async function findName(disk: Disk): Promise<string | undefined> {
  const { name, kept } = await readStateNames(disk);
  const states = (await disk.storageNames()).filter((one) => one === FIRST_NAME || one.startsWith(`${FIRST_NAME}-`));
  if (states.includes(name)) return name;
  // The pointer file may be damaged.
  const [only, other] = states.filter((one) => one !== kept);
  return other === undefined ? only : undefined;
}

async function describe(name: string, storage: Storage): Promise<StoredState | string> {
  const stored = storage.get(keys.meta);
  if (stored === undefined) return 'it is empty';
  const [version, meta] = JSON.parse(new TextDecoder().decode(stored)) as [number, MetaRow | undefined];
  if (meta?.type !== 'meta') return 'its metadata is missing';
  if (meta.cluster === '') return 'it is empty';
  const isFormat1 = version <= FORMAT_1_VERSION;
  // A format switch marks its result with level 11. Below that, it was a draft, which may lack rows.
  if (!isFormat1 && meta.featureLevel <= 10) return 'it is an unfinished conversion';
  const bytes = (await storage.fileBytes?.('', ALL_ROWS.to)) ?? 0;
  return { name, meta: { ...meta, featureLevel: meta.featureLevel ?? 1 }, isFormat1, bytes };
}

/** Copies all rows, a page at a time. Returns what is wrong with the state, or null if the copy is complete. */
export async function copyStoredState(disk: Disk, state: StoredState, destination: Storage): Promise<string | null> {
  const distrust = await whyDistrusted(disk, state.name);
  if (distrust !== null) return distrust;
  const hash = state.isFormat1 ? hashFormat1Row : hashRow;
  const source = await openChecked(disk, state.name);
  const snapshot = source.snapshot();
  try {
    let sum = 0;
    for await (const rows of scanPages(snapshot, ALL_ROWS)) {
      for (const { key, value } of rows) {
        if (!isStorageKey(key)) return 'a key is invalid';
        if (key !== keys.meta && key !== HASH_KEY) sum = (sum + hash(key, value)) >>> 0;
      }
      await putRows(destination, rows);
    }
    return sum === readRowHash(source) ? null : 'its data does not match its checksum';
  } catch (error) {
    if (source.damage === null) throw error;
    return findingOf(error);
  } finally {
    snapshot.close();
    await source.close();
  }
}

function hashFormat1Row(key: string, value: Uint8Array): number {
  return mix32(crc32Of(value, crc32Of(key)));
}

function findingOf(error: unknown): string {
  return error instanceof DamageError ? error.finding : messageOf(error);
}
