/** Appends the committed log to a timeline, for one period of leadership. It buffers at most one segment. */
import { Readable } from 'node:stream';
import type { Log } from '../../base/telemetry.ts';
import type { ExportAnswer } from '../../raft/model/raft-protocol.ts';
import type { TreeStore } from '../backup-store.ts';
import type { BackupListing } from '../catalog.ts';
import { Inventory, type InventoryOptions } from './inventory.ts';
import { BrokenLog, readLog } from './read-log.ts';
import { estimateReplayMs, packSegment, SEGMENT_BYTES } from './segment.ts';
import { download, listTimelines, type SegmentFile, segmentName, Timeline } from './timeline.ts';

export interface ShipperOptions extends InventoryOptions {
  readonly cluster: string;
  readonly uuid: string;
  readonly store: TreeStore;
  readonly scheduled: () => Promise<BackupListing>;
  readonly appliedIndex: () => number;
  readonly exportLog: (after: number) => Promise<ExportAnswer>;
  /** Resolves once this server has applied everything that any leader has committed. */
  readonly catchUp: () => Promise<unknown>;
  readonly log: Log;
}

interface Upload {
  readonly last: number;
  readonly bytes: Uint8Array;
  readonly replayMs: number;
}

const SEGMENTS_PER_FOLDER = 1_000;
const OVERLAPS_CHECKED_MAX = 20;
/** Limits what one check reads of earlier leaders' segments, by `estimateReplayMs`: at most 200 files. */
const CHECKED_REPLAY_MS = 2_000;

/** Continues where the archive ends. `startedMs` is when this server started. */
export async function openShipper(options: ShipperOptions, startedMs: number): Promise<Shipper> {
  return (await resumeAny(options)) ?? openBranch(options, startedMs - (startedMs % 1_000));
}

/**
 * For a stopping leader, whose quorum may have stopped already. Without a quorum, it cannot tell a successor's segments from
 * another history, so it never starts a branch.
 */
export function resumeWithoutQuorum(options: ShipperOptions): Promise<Shipper | undefined> {
  return resumeAny({ ...options, catchUp: async () => {} });
}

async function resumeAny(options: ShipperOptions): Promise<Shipper | undefined> {
  const { store, cluster, uuid } = options;
  const timelines = (await listTimelines(store)).filter(({ name }) => name.uuid === uuid).reverse();
  for (const timeline of timelines.length > 0 ? timelines : [new Timeline(store, { cluster, uuid })]) {
    const shipper = await resume(options, timeline, timelines.length > 1);
    if (shipper !== undefined) return shipper;
  }
  return undefined;
}

/** Starts another timeline with the same UUID. */
export async function openBranch(options: ShipperOptions, atMs: number): Promise<Shipper> {
  const { store, cluster, uuid, log } = options;
  const timelines = (await listTimelines(store)).filter(({ name }) => name.uuid === uuid);
  const ends = await Promise.all(timelines.map(async (timeline) => (await timeline.lastSegments())[0]?.last ?? 0));
  const fromMs = Math.max(Math.floor(atMs), (timelines.at(-1)?.name.fromMs ?? 0) + 1);
  const branch = new Timeline(store, { cluster, uuid, fromMs });
  log.warn(
    `the archive has another history of this cluster, as after a start from a copy of its data: starting timeline ${branch.id}`,
  );
  const index = options.appliedIndex();
  // Ship the last entry at once, as proof for the next leader, unless a history that is ahead may share that entry.
  return new Shipper(options, branch, Math.max(...ends) > index ? index : index - 1);
}

/** Returns undefined if the timeline is another history, or with `needsProof`, if it may be one. */
async function resume(options: ShipperOptions, timeline: Timeline, needsProof: boolean): Promise<Shipper | undefined> {
  const files = await timeline.lastSegments();
  const [file] = files;
  const segment = file && (await timeline.unpack(file, await download(file)));
  const baseIndex = (await timeline.bases((await options.scheduled()).own)).at(-1)?.index ?? -1;
  // Otherwise a deposed leader would take its successor's segments for another history.
  await options.catchUp();
  const index = file?.last ?? baseIndex;
  const own = await options.exportLog(index);
  if (own.type === 'export-pending') throw new Error("this server's log is not yet on disk");
  const isSame =
    own.type === 'exported' && segment !== undefined ? own.chainBefore === segment.entries.at(-1)?.chain : !needsProof;
  if (!isSame || Math.max(index, baseIndex) > own.appliedIndex) return undefined;
  if (await hasForeignOverlap(options, timeline, files)) return undefined;
  // A base backup may have closed a gap after the last segment.
  const after = own.type === 'exported' ? index : Math.max(index, baseIndex);
  const shipper = new Shipper(options, timeline, after < 0 ? own.appliedIndex : after);
  shipper.baseIndex = baseIndex;
  shipper.unbrokenAfter = after === index && segment !== undefined ? segment.unbrokenAfter : shipper.index;
  shipper.replayMs = segment?.replayMs ?? 0;
  return shipper;
}

/** Whether an earlier leader has shipped past a segment of another history. `files` are sorted newest first. */
async function hasForeignOverlap(
  options: ShipperOptions,
  timeline: Timeline,
  files: readonly SegmentFile[],
): Promise<boolean> {
  let laterFirst = Infinity;
  const overlapping = files.filter(({ first, last }, at) => {
    const overlaps = last >= laterFirst || first <= (files[at + 1]?.last ?? -1);
    laterFirst = Math.min(laterFirst, first);
    return overlaps;
  });
  for (const file of overlapping.slice(0, OVERLAPS_CHECKED_MAX)) {
    const own = await options.exportLog(file.last);
    if (own.type !== 'exported') continue;
    // An unreadable old segment must not stop the shipping.
    const segment = await timeline.unpack(file, await download(file).catch(() => new Uint8Array()));
    if (segment !== undefined && own.chainBefore !== segment.entries.at(-1)?.chain) return true;
  }
  return false;
}

export class Shipper {
  readonly timeline: Timeline;
  readonly inventory: Inventory;
  /** The next segment starts after this entry. */
  index: number;
  /** The index of the newest base backup; -1 if there is none. */
  baseIndex = -1;
  /** This and `replayMs` are as in `SegmentHead`. */
  unbrokenAfter: number;
  replayMs = 0;
  readonly #options: ShipperOptions;
  #folder: { readonly first: number; count: number } | undefined;
  /** This leader's segments since the newest base backup, by folder. The first folder was checked longest ago. */
  readonly #uploaded = new Map<number, Pick<SegmentFile, 'last' | 'bytes'>[]>();
  /** The folders with uploads since their last check. */
  readonly #unchecked = new Set<number>();
  readonly #firstIndex: number;
  /** The sizes of the recent segments that are known to be of this history, by name. */
  readonly #ownBytes = new Map<string, number>();
  /** Earlier leaders' segments were readable up to this entry. */
  #checkedIndex = 0;
  #upload: Upload | undefined;

  constructor(options: ShipperOptions, timeline: Timeline, index: number) {
    this.#options = options;
    this.timeline = timeline;
    this.inventory = new Inventory(options, this);
    this.index = index;
    this.#firstIndex = index;
    this.unbrokenAfter = index;
  }

  /** Whether a replay can reach the last uploaded entry. */
  get hasBase(): boolean {
    return this.baseIndex >= this.unbrokenAfter;
  }

  /** Uploads at most one segment. Returns true if that includes everything applied before the call. */
  async ship(signal: AbortSignal): Promise<boolean> {
    const isComplete = this.#upload === undefined && (await this.#collect());
    if (this.#upload === undefined) return isComplete;
    const { last, bytes, replayMs } = this.#upload;
    const first = this.index + 1;
    if (this.#folder === undefined || this.#folder.count >= SEGMENTS_PER_FOLDER) this.#folder = { first, count: 0 };
    const folder = this.#folder;
    await this.timeline.folder(folder.first).put(segmentName(first, last), Readable.from([bytes]), signal);
    folder.count += 1;
    this.#ownBytes.set(segmentName(first, last), bytes.length);
    this.#uploaded.set(folder.first, [...(this.#uploaded.get(folder.first) ?? []), { last, bytes: bytes.length }]);
    this.#unchecked.add(folder.first);
    this.#upload = undefined;
    this.index = last;
    this.replayMs += replayMs;
    return isComplete;
  }

  /** Finds segments that have vanished or shrunk. Lists the folders with new uploads, and the others in turn. */
  async checkUploads(): Promise<void> {
    const neededIn = (folder: number): Pick<SegmentFile, 'last' | 'bytes'>[] =>
      (this.#uploaded.get(folder) ?? []).filter(({ last }) => last > Math.max(this.baseIndex, this.unbrokenAfter));
    for (const folder of new Set([...[...this.#uploaded.keys()].slice(0, 1), ...this.#unchecked])) {
      this.#unchecked.delete(folder);
      const expected = neededIn(folder);
      const files = await this.timeline.segments(folder);
      const listed = new Set(files.map(({ last }) => last));
      if (expected.some(({ last }) => !listed.has(last))) {
        this.#options.onLoss?.('recent segments of the archive');
        this.inventory.explain(folder);
      }
      const stored = new Set(files.map(({ last, bytes }) => `${last} ${bytes}`));
      const lost = expected.findLast(({ last, bytes }) => !stored.has(`${last} ${bytes}`));
      if (lost !== undefined) this.recordGap(lost.last, 'a segment of the archive has vanished or changed');
      const needed = neededIn(folder);
      this.#uploaded.delete(folder);
      if (needed.length > 0) this.#uploaded.set(folder, needed);
    }
  }

  /** Reads the earlier leaders' segments that a replay needs once, a few with each call. Their sizes are not known. */
  async checkInherited(): Promise<void> {
    const after = Math.max(this.#checkedIndex, this.baseIndex, this.unbrokenAfter);
    if (after >= this.#firstIndex) return;
    let replayMs = 0;
    try {
      for await (const entries of readLog(this.timeline, after, this.#firstIndex)) {
        this.#checkedIndex = entries.at(-1)?.index ?? after;
        const bytes = entries.reduce((sum, { data }) => sum + data.length, 0);
        replayMs += estimateReplayMs({ entries: entries.length, bytes });
        if (replayMs >= CHECKED_REPLAY_MS) return;
      }
    } catch (error) {
      if (!(error instanceof BrokenLog)) throw error;
      this.recordGap(this.#firstIndex, error.message);
    }
  }

  /** Whether another history continues this timeline. A copy of an idle server does, as it cannot tell that it is one. */
  async hasDiverged(): Promise<boolean> {
    const files = (await this.timeline.lastSegments()).filter(({ last }) => last > this.#firstIndex);
    const names = new Set(files.map(({ name }) => name));
    for (const name of this.#ownBytes.keys()) if (!names.has(name)) this.#ownBytes.delete(name);
    for (const file of files.filter(({ name, bytes }) => this.#ownBytes.get(name) !== bytes)) {
      const segment = await this.timeline.unpack(file, await download(file));
      // The segment may be from this leader's successor.
      await this.#options.catchUp();
      const own = await this.#options.exportLog(file.last);
      if (own.type === 'export-pending') continue;
      if (file.last > own.appliedIndex) return true;
      if (segment && own.type === 'exported' && own.chainBefore !== segment.entries.at(-1)?.chain) return true;
      this.#ownBytes.set(file.name, file.bytes);
    }
    return false;
  }

  async #collect(): Promise<boolean> {
    const blocks: Uint8Array[] = [];
    let [last, target, bytes] = [this.index, Infinity, 0];
    while (last < target && bytes < SEGMENT_BYTES) {
      const answer = await this.#options.exportLog(last);
      if (answer.type === 'not-exported' && blocks.length === 0) {
        this.recordGap(answer.appliedIndex, `the log no longer has entry ${last + 1}, which the archive lacks`);
        this.index = answer.appliedIndex;
      }
      if (answer.type !== 'exported') break;
      target = Math.min(target, answer.endIndex);
      if (answer.block === null) break;
      blocks.push(answer.block);
      bytes += answer.block.length;
      last = answer.index;
    }
    if (blocks.length > 0) {
      const replayMs = estimateReplayMs({ entries: last - this.index, bytes });
      const head = { unbrokenAfter: this.unbrokenAfter, replayMs: this.replayMs + replayMs };
      this.#upload = { last, replayMs, bytes: await packSegment(head, blocks) };
    }
    return last >= target;
  }

  recordGap(index: number, why: string): void {
    if (this.hasBase && index >= this.baseIndex)
      this.#options.log.warn(`continuous backup needs a new base backup: ${why}`);
    this.unbrokenAfter = Math.max(this.unbrokenAfter, index);
  }
}
