/**
 * Continuous backup keeps an archive of the committed log next to the scheduled backups:
 *
 *   archive/CLUSTER.UUID/base/carillon-INDEX-TIME.jsonl.gz     base backups, in addition to the scheduled ones
 *   archive/CLUSTER.UUID/log/INDEX/carillon-FIRST-LAST.log.gz  segments, in folders that keep listings short
 *
 * A timeline is one history, in which an index always means the same entry. Its segments may therefore overlap, and
 * leaders need no lock. A restore, recovery or clock reset changes the UUID. A cluster that restarts from old copies
 * of its data directories keeps its UUID, and continues in `CLUSTER.UUID.TIME`.
 *
 * `archiver.ts` writes a timeline, and `replay.ts` turns it into an ordinary backup.
 */
import type { BackupHead } from '../backup-format.ts';
import type { BackupStore, TreeStore } from '../backup-store.ts';
import type { StoredBackup } from '../catalog.ts';
import { SEGMENT_BYTES_MAX, type Segment, unpackSegment } from './segment.ts';

export interface TimelineName {
  readonly cluster: string;
  readonly uuid: string;
  /** When it branched off an earlier timeline with the same UUID, and when the next one did. */
  readonly fromMs?: number;
  readonly untilMs?: number;
}

export interface ArchiveFile {
  readonly store: BackupStore;
  readonly name: string;
}

export interface Base extends ArchiveFile, Pick<BackupHead, 'index' | 'loggedMs'> {
  readonly bytes: number;
  readonly isScheduled: boolean;
}

export interface SegmentFile extends ArchiveFile {
  readonly first: number;
  readonly last: number;
  readonly bytes: number;
}

const ARCHIVE = 'archive';
/** A deposed leader can start a folder after its successor has, so an entry may be in any of this many. */
export const OVERLAPPING_FOLDERS = 3;

/** Timelines with the same UUID are listed oldest first. */
export async function listTimelines(root: TreeStore): Promise<readonly Timeline[]> {
  const names = (await root.at(ARCHIVE).folders()).toSorted().flatMap((folder) => {
    const [, cluster, uuid, from = 0] = /^([\w-]+)\.([\w-]+)(?:\.(\d+))?$/.exec(folder) ?? [];
    return cluster === undefined || uuid === undefined ? [] : [{ cluster, uuid, fromMs: Number(from) }];
  });
  return names.map((name, at) => {
    const next = names[at + 1];
    return new Timeline(root, next?.uuid === name.uuid ? { ...name, untilMs: next.fromMs } : name);
  });
}

export class Timeline {
  readonly id: string;
  readonly name: TimelineName;
  readonly store: TreeStore;
  readonly baseStore: TreeStore;
  readonly logStore: TreeStore;
  readonly #root: TreeStore;

  constructor(root: TreeStore, name: TimelineName) {
    this.id = name.fromMs ? `${name.uuid}.${name.fromMs}` : name.uuid;
    this.name = name;
    this.store = root.at(`${ARCHIVE}/${name.cluster}.${this.id}`);
    this.baseStore = this.store.at('base');
    this.logStore = this.store.at('log');
    this.#root = root;
  }

  /** The backups from which a replay can start, oldest first. */
  async bases(scheduled: readonly StoredBackup[]): Promise<readonly Base[]> {
    const { uuid, fromMs = 0, untilMs = Infinity } = this.name;
    const bases: Base[] = [];
    for (const { name, bytes } of await this.baseStore.list('carillon-')) {
      const [index, loggedMs] = numbersIn(name, 'jsonl');
      if (index !== undefined && loggedMs !== undefined)
        bases.push({ store: this.baseStore, name, bytes, index, loggedMs, isScheduled: false });
    }
    // Once a UUID has branched, a scheduled backup may be of either history.
    for (const { name, bytes, atMs, head } of fromMs === 0 ? scheduled : [])
      if (head?.uuid === uuid && head.dataFormat === 2 && !head.isJobsOnly && atMs < untilMs)
        bases.push({ store: this.#root, name, bytes, index: head.index, loggedMs: head.loggedMs, isScheduled: true });
    return bases.sort((left, right) => left.index - right.index);
  }

  /** The first index of each folder of segments, in order. */
  async folders(): Promise<readonly number[]> {
    return (await this.logStore.folders())
      .filter((name) => /^\d+$/.test(name))
      .sort()
      .map(Number);
  }

  folder(first: number): TreeStore {
    return this.logStore.at(padded(first));
  }

  async segments(folder: number): Promise<readonly SegmentFile[]> {
    const store = this.folder(folder);
    return (await store.list('carillon-')).flatMap(({ name, bytes }) => {
      const [first, last] = numbersIn(name, 'log');
      return first === undefined || last === undefined ? [] : [{ store, name, bytes, first, last }];
    });
  }

  /** The segments of the last few folders, newest first. */
  async lastSegments(): Promise<readonly SegmentFile[]> {
    const found: (readonly SegmentFile[])[] = [];
    for (const folder of (await this.folders()).toReversed()) {
      const files = await this.segments(folder);
      if (files.length > 0 && found.push(files) === OVERLAPPING_FOLDERS) break;
    }
    return found.flat().sort((left, right) => right.last - left.last);
  }

  /** Also true if this file alone cannot be read. Throws during an outage of the store. */
  async isDamaged(file: SegmentFile): Promise<boolean> {
    let bytes = await download(file).catch(() => undefined);
    if (bytes === undefined) {
      // Retention may have removed it since it was listed.
      if ((await file.store.list(file.name)).length === 0) return false;
      bytes = await download(file).catch(() => new Uint8Array());
    }
    return (await this.unpack(file, bytes)) === undefined;
  }

  /** Returns undefined if the segment is damaged. */
  async unpack({ first, last }: SegmentFile, bytes: Uint8Array): Promise<Segment | undefined> {
    const segment = await unpackSegment(bytes, this.name.uuid);
    return segment?.entries[0]?.index === first && segment.entries.length === last - first + 1 ? segment : undefined;
  }
}

export async function download({ store, name, bytes: size }: SegmentFile): Promise<Uint8Array> {
  // Either size means damage, and S3 refuses a ranged read of an empty object.
  if (size === 0 || size > SEGMENT_BYTES_MAX) return new Uint8Array();
  return Buffer.concat(await Array.fromAsync(store.read(name)));
}

export function pathOf({ store, name }: ArchiveFile): string {
  return `${store.place.replace(/\/+$/, '')}/${name}`;
}

export function baseName({ index, loggedMs }: Pick<BackupHead, 'index' | 'loggedMs'>): string {
  return `carillon-${padded(index)}-${Math.ceil(loggedMs)}.jsonl.gz`;
}

export function segmentName(first: number, last: number): string {
  return `carillon-${padded(first)}-${padded(last)}.log.gz`;
}

export function firstIndexOf(segment: string): number {
  return numbersIn(segment, 'log')[0] ?? 0;
}

function numbersIn(name: string, type: 'jsonl' | 'log'): readonly number[] {
  const [, left, right, found] = /^carillon-(\d+)-(\d+)\.(\w+)\.gz$/.exec(name) ?? [];
  return found === type ? [Number(left), Number(right)] : [];
}

function padded(index: number): string {
  return String(index).padStart(15, '0');
}
