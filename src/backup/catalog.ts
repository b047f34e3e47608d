/**
 * Finds out which scheduled backups belong to this cluster. File names contain only the cluster's name, which a restored or
 * emptied cluster shares, so the UUID in each file's head decides.
 */
import { messageOf } from '../base/errors.ts';
import type { FormerCluster } from '../scheduler/state/model/meta-fields.ts';
import type { BackupHead } from './backup-format.ts';
import { type BackupStore, readBackupName, type StoredFile } from './backup-store.ts';
import { readBackup } from './read-backup.ts';

export interface BackupOwner {
  readonly cluster: string;
  readonly uuid: string;
  /** Newest first. `untilMs` is the time of a recovery whose index is unknown. */
  readonly formerClusters: () => readonly (FormerCluster & { readonly untilMs?: number })[];
}

export interface StoredBackup extends StoredFile {
  readonly atMs: number;
  /** Undefined if it cannot be read. */
  readonly head?: BackupHead | undefined;
  readonly readError?: string;
}

/** The backups under the cluster's name, newest first. */
export interface BackupListing {
  readonly own: readonly StoredBackup[];
  /** Includes files whose owner is unknown. */
  readonly others: readonly StoredBackup[];
}

const HEAD_CHUNK_BYTES = 16 * 1024;

export class BackupCatalog {
  readonly #store: BackupStore;
  readonly #owner: BackupOwner;
  /** The latest listing by name, so that each head is read once. */
  #known = new Map<string, StoredBackup>();
  #written = '';
  #turn: Promise<unknown> = Promise.resolve();

  constructor(store: BackupStore, owner: BackupOwner) {
    this.#store = store;
    this.#owner = owner;
  }

  /** Listings never overlap: a stalled file system would block one thread for each. */
  list(): Promise<BackupListing> {
    const listing = this.#turn.then(() => this.#list());
    // The caller receives the error.
    this.#turn = listing.catch(() => {});
    return listing;
  }

  /** The file that this server wrote last is the cluster's own even if it cannot be read back. */
  noteWritten(name: string): void {
    this.#written = name;
  }

  async #list(): Promise<BackupListing> {
    const { cluster } = this.#owner;
    const backups: StoredBackup[] = [];
    for (const { name, bytes } of await this.#store.list(`carillon-${cluster}-`)) {
      const taken = readBackupName(name);
      if (taken?.cluster !== cluster) continue;
      const known = this.#known.get(name);
      const read = known?.bytes === bytes && known.head !== undefined ? known : await tryReadHead(this.#store, name);
      backups.push({ ...read, name, bytes, atMs: taken.atMs });
    }
    this.#known = new Map(backups.map((backup) => [backup.name, backup]));
    backups.sort((left, right) => right.atMs - left.atMs);
    const uuids = this.#ownUuids(backups);
    const isOwn = ({ name, head }: StoredBackup): boolean =>
      head === undefined ? name === this.#written : uuids.includes(head.uuid);
    return { own: backups.filter(isOwn), others: backups.filter((backup) => !isOwn(backup)) };
  }

  /** A former cluster with a backup of a later entry keeps its backups: a copy was recovered, and the original continued. */
  #ownUuids(backups: readonly StoredBackup[]): readonly string[] {
    const formers = this.#owner.formerClusters();
    const continued = formers.findIndex(({ uuid, index, untilMs = Infinity }) =>
      backups.some(({ head, atMs }) => head?.uuid === uuid && (head.index > index || atMs > untilMs)),
    );
    return [this.#owner, ...(continued < 0 ? formers : formers.slice(0, continued))].map(({ uuid }) => uuid);
  }
}

/** Reads only the start of the file. Returns undefined if that fails. */
export async function readStoredHead(store: BackupStore, name: string): Promise<BackupHead | undefined> {
  return (await tryReadHead(store, name)).head;
}

async function tryReadHead(store: BackupStore, name: string): Promise<Pick<StoredBackup, 'head' | 'readError'>> {
  try {
    for await (const [first] of readBackup(store.read(name, HEAD_CHUNK_BYTES)))
      if (first?.type === 'head') return { head: first.head };
    return {};
  } catch (error) {
    return { readError: `${name}: ${messageOf(error)}` };
  }
}

export function isFull({ head }: StoredBackup): boolean {
  return head?.isJobsOnly !== true;
}

/** The schedule takes only the first full backup of each interval, so the others are manual. Both lists are newest first. */
export function scheduledAmong(backups: readonly StoredBackup[], everyMs: number): readonly StoredBackup[] {
  return backups.filter(isFull).filter(({ atMs }, at, full) => (full[at + 1]?.atMs ?? -1) < atMs - (atMs % everyMs));
}
