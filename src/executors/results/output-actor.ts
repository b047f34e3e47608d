/**
 * The output actor runs on every server. It stores the tails (the last part of each attempt's output) that nodes send,
 * and acknowledges them once they are durable. For readers, it fetches tails from servers and live output from nodes.
 *
 *   output ─► pending ─► one batch at a time ─durable─► output-stored to the node
 *                           └ over the job's budget: oldest are deleted ┘
 *   find ─► here? ─no─► output-wanted to all other servers ─► output-copy of the first that has it
 *   read ─► part-wanted to the node that runs it ─► part
 *
 * To read only local output, call `readOutput` on the same storage.
 */

import type { Actor, ActorContext, Reply } from '../../actors/actor.ts';
import { unreachable } from '../../base/errors.ts';
import { endOfPrefix, type Row, type ScanRange, type Storage, type Write } from '../../store/storage.ts';
import type { OutputPart, OutputRange } from '../executor.ts';
import {
  isIntact,
  type OutputChunk,
  type OutputPeerMessage,
  type OutputStored,
  type PartRequest,
  type PartResponse,
} from '../protocol.ts';
import { type OutputRequest, OutputSearch, PartRequests } from './output-search.ts';
import {
  deleteOutput,
  hasOutput,
  JOB_PREFIX,
  jobOutputBytes,
  orderPrefix,
  partsOfOrderKey,
  putJobOutputBytes,
  putOutput,
  readOutput,
  uidOfAttempt,
} from './output-store.ts';

export type OutputMessage =
  | { readonly type: 'chunk'; readonly node: string; readonly chunk: OutputChunk }
  /** From an agent that is not trusted to send only its own output. */
  | { readonly type: 'from-agent'; readonly node: string; readonly message: OutputChunk | PartResponse }
  | { readonly type: 'forget-job'; readonly uid: string }
  /** Replies with `output`. */
  | (OutputRequest & { readonly type: 'find' })
  | { readonly type: 'from-server'; readonly server: string; readonly message: OutputPeerMessage }
  /** Replies with `part`. */
  | { readonly type: 'read'; readonly node: string; readonly wanted: OutputRange }
  | PartResponse
  /** Internal: runs a timer or storage callback in the actor's turn. */
  | { readonly type: 'turn'; readonly run: () => void };

export type OutputReply =
  /** Reply to `find`; null if no server that responded in time has the tail. */
  | { readonly type: 'output'; readonly bytes: Uint8Array | null }
  /** Reply to `read`; null if the node has no such output or does not respond. */
  | { readonly type: 'part'; readonly part: OutputPart | null };

export interface OutputActorOptions {
  readonly server: string;
  /** The `output/` store. */
  readonly storage: Storage;
  /** Fire and forget: the node resends its tail until the acknowledgement arrives. */
  readonly toNode: (node: string, message: OutputStored | PartRequest) => void;
  readonly others: () => readonly string[];
  /** Sends to another server's output actor. Delivery is not guaranteed. */
  readonly toServer: (server: string, message: OutputPeerMessage) => void;
  /** Whether this server's stored state shows the job as deleted. False for a job it does not know yet. */
  readonly isGone: (uid: string) => boolean;
  readonly deletions?: RunDeletions;
  /**
   * Reports whether the node was assigned the attempt, or undefined if that cannot be determined now. The result is
   * `false` for an attempt that no longer exists.
   */
  readonly checkAssignee?: (execution: string, node: string, done: (isAssignee: boolean | undefined) => void) => void;
  /** Returns false if the disk cannot take this many bytes now. Default: it always can. */
  readonly takeSpace?: (bytes: number) => boolean;
  /** Default 10 MB. */
  readonly jobBytesMax?: number;
}

/** The deleted runs in this server's stored state. They are polled, so a server that was down misses nothing. */
export interface RunDeletions {
  /** When a run of the job was last deleted; null if none was. */
  readonly lastMs: (uid: string) => number | null;
  /** Whether a tail that was stored at this time belongs to a deleted run. */
  readonly covers: (execution: string, storedAtMs: number) => boolean;
}

/** Budget for all tails of one job. The oldest are deleted first. */
const JOB_BYTES_MAX = 10_000_000;
const PENDING_BYTES_MAX = 64 * 1024 * 1024;
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
/** Tails whose sender is being checked. Further ones are dropped, and their agents resend them. */
const CHECKING_MAX = 256;
const TRIM_ROWS = 256;
const SWEEP_MS = 60_000;
/** Jobs per check for deleted jobs. Each is looked up in the state, on the thread that serves clients. */
const SWEPT_JOBS = 200;

interface Pending {
  readonly node: string;
  readonly bytes: Uint8Array;
}

export function createOutputActor(
  options: OutputActorOptions,
): (context: ActorContext<OutputMessage, OutputReply>) => Actor<OutputMessage, OutputReply> {
  return (context) => new OutputActor(options, context);
}

class OutputActor implements Actor<OutputMessage, OutputReply> {
  readonly #options: OutputActorOptions;
  readonly #context: ActorContext<OutputMessage, OutputReply>;
  readonly #jobBytesMax: number;
  /** Tails that are not durable yet, by attempt. The first ones may be in the batch being written. */
  readonly #pending = new Map<string, Pending>();
  #pendingBytes = 0;
  #checking = 0;
  readonly #trims = new Map<string, number>();
  /** By job: the `order/` row from which to look for the tails of deleted runs. */
  readonly #erasures = new Map<string, string>();
  /** By job with tails: the last deletion that was queued there. */
  readonly #erasedMs = new Map<string, number>();
  #isBusy = false;
  readonly #search: OutputSearch;
  readonly #parts: PartRequests;
  #sweepFrom = JOB_PREFIX;

  constructor(options: OutputActorOptions, context: ActorContext<OutputMessage, OutputReply>) {
    this.#options = options;
    this.#context = context;
    this.#jobBytesMax = options.jobBytesMax ?? JOB_BYTES_MAX;
    const read = (execution: string) => this.#pending.get(execution)?.bytes ?? readOutput(options.storage, execution);
    this.#search = new OutputSearch({ ...options, read, after: (delayMs, run) => this.#after(delayMs, run) });
    this.#parts = new PartRequests({ ...options, after: (delayMs, run) => this.#after(delayMs, run) });
    this.#sweepLater();
  }

  receive(message: OutputMessage, reply: Reply<OutputReply>): void {
    switch (message.type) {
      case 'chunk':
        this.#onChunk(message.node, message.chunk);
        return this.#next();
      case 'from-agent':
        if (message.message.type === 'part') return this.#parts.receive(message.message, message.node);
        return this.#onAgentChunk(message.node, message.message);
      case 'forget-job':
        this.#trims.set(message.uid, 0);
        return this.#next();
      case 'find':
        return this.#search.find(message, (bytes) => reply({ type: 'output', bytes }));
      case 'from-server':
        return this.#search.receive(message.server, message.message);
      case 'read':
        return this.#parts.ask(message.node, message.wanted, (part) => reply({ type: 'part', part }));
      case 'part':
        return this.#parts.receive(message);
      case 'turn':
        return message.run();
      default:
        return unreachable(message);
    }
  }

  /** Acknowledges a tail that is not wanted too, since the agent would otherwise keep resending it. */
  #onAgentChunk(node: string, chunk: OutputChunk): void {
    if (this.#checking >= CHECKING_MAX) return;
    this.#checking += 1;
    this.#options.checkAssignee?.(chunk.execution, node, (isAssignee) =>
      this.#runInActor(null, () => {
        this.#checking -= 1;
        if (isAssignee === false) this.#acknowledge(chunk.execution, node);
        if (isAssignee === true) this.#onChunk(node, chunk);
        this.#next();
      }),
    );
  }

  #onChunk(node: string, chunk: OutputChunk): void {
    const { execution, bytes } = chunk;
    if (this.#pending.has(execution)) return;
    if (hasOutput(this.#options.storage, execution)) return this.#acknowledge(execution, node);
    // Drop a corrupt tail; the node resends it.
    if (!isIntact(chunk)) return;
    this.#search.arrived(execution, bytes);
    if (this.#pendingBytes + bytes.length > PENDING_BYTES_MAX) {
      // The disk is falling behind. The node keeps the tail and resends it.
      this.#context.log.warn('output store is behind: the node will resend this output later', { execution });
      return;
    }
    if (this.#options.takeSpace?.(bytes.length) === false) {
      // The node keeps the tail and resends it, unless its job was deleted.
      if (this.#options.isGone(uidOfAttempt(execution))) this.#acknowledge(execution, node);
      return;
    }
    this.#pending.set(execution, { node, bytes });
    this.#pendingBytes += bytes.length;
  }

  /** Checks the next page of jobs for deleted jobs and runs, whose output may have arrived late or missed the deletion. */
  #sweepLater(): void {
    const range = () => ({ from: this.#sweepFrom, to: endOfPrefix(JOB_PREFIX), limit: SWEPT_JOBS });
    this.#after(SWEEP_MS, () =>
      this.#scan(range(), (rows) => {
        const last = rows.at(-1);
        this.#sweepFrom = last === undefined || rows.length < SWEPT_JOBS ? JOB_PREFIX : `${last.key}\0`;
        const uids = rows.map(({ key }) => key.slice(JOB_PREFIX.length));
        for (const uid of uids) if (this.#options.isGone(uid)) this.#trims.set(uid, 0);
        for (const uid of uids) this.#queueErasure(uid);
        this.#sweepLater();
        this.#next();
      }),
    );
  }

  #queueErasure(uid: string): void {
    const lastMs = this.#options.deletions?.lastMs(uid) ?? null;
    if (lastMs === null || lastMs === this.#erasedMs.get(uid) || this.#erasures.has(uid)) return;
    this.#erasedMs.set(uid, lastMs);
    this.#erasures.set(uid, orderPrefix(uid));
  }

  /** Runs one operation at a time, so that per-job byte counts are read only after the previous write. */
  #next(): void {
    if (this.#isBusy) return;
    const [uid] = this.#trims.keys();
    const [erasure] = this.#erasures;
    if (uid !== undefined) this.#trim(uid);
    else if (erasure !== undefined) this.#erase(...erasure);
    else if (this.#pending.size > 0) this.#store();
  }

  #store(): void {
    const { storage } = this.#options;
    const batch: [execution: string, node: string][] = [];
    const writes: Write[] = [];
    const jobBytes = new Map<string, number>();
    const nowMs = this.#context.clock.now();
    let bytes = 0;
    for (const [execution, pending] of this.#pending) {
      if (bytes >= BATCH_BYTES_MAX) break;
      bytes += pending.bytes.length;
      batch.push([execution, pending.node]);
      // A node that was down delivers its output late. It is acknowledged, so that the node drops its own copy.
      if (this.#options.deletions?.covers(execution, Number.POSITIVE_INFINITY)) continue;
      writes.push(...putOutput(execution, pending.bytes, nowMs));
      const uid = uidOfAttempt(execution);
      jobBytes.set(uid, (jobBytes.get(uid) ?? jobOutputBytes(storage, uid)) + pending.bytes.length);
    }
    for (const [uid, total] of jobBytes) {
      writes.push(putJobOutputBytes(uid, total));
      if (total > this.#jobBytesMax) this.#trims.set(uid, this.#jobBytesMax);
    }
    this.#write(writes, () => {
      this.#pendingBytes -= bytes;
      for (const [execution, node] of batch) {
        this.#pending.delete(execution);
        this.#acknowledge(execution, node);
      }
    });
  }

  #trim(uid: string): void {
    const { storage } = this.#options;
    this.#isBusy = true;
    const range = { from: orderPrefix(uid), to: endOfPrefix(orderPrefix(uid)), limit: TRIM_ROWS };
    this.#scan(range, (rows) => {
      const bytesMax = this.#trims.get(uid) ?? 0;
      let total = jobOutputBytes(storage, uid);
      const writes: Write[] = [];
      for (const row of rows) {
        if (total <= bytesMax && bytesMax > 0) break;
        const { writes: deletes, freedBytes } = deleteOutput(storage, row.key);
        writes.push(...deletes);
        total -= freedBytes;
      }
      // A full page may have more rows behind it, so the job stays queued.
      if (total <= bytesMax || rows.length < TRIM_ROWS) this.#trims.delete(uid);
      if (total <= 0) this.#erasedMs.delete(uid);
      writes.push(putJobOutputBytes(uid, total));
      this.#write(writes, () => {});
    });
  }

  #erase(uid: string, from: string): void {
    const { storage, deletions } = this.#options;
    this.#isBusy = true;
    this.#scan({ from, to: endOfPrefix(orderPrefix(uid)), limit: TRIM_ROWS }, (rows) => {
      let total = jobOutputBytes(storage, uid);
      const writes: Write[] = [];
      for (const { key } of rows) {
        const { execution, storedAtMs } = partsOfOrderKey(key);
        if (!deletions?.covers(execution, storedAtMs)) continue;
        const { writes: deletes, freedBytes } = deleteOutput(storage, key);
        writes.push(...deletes);
        total -= freedBytes;
      }
      if (rows.length < TRIM_ROWS) this.#erasures.delete(uid);
      else this.#erasures.set(uid, `${rows.at(-1)?.key}\0`);
      if (total <= 0) this.#erasedMs.delete(uid);
      this.#write([...writes, putJobOutputBytes(uid, total)], () => {});
    });
  }

  #scan(range: ScanRange, then: (rows: readonly Row[]) => void): void {
    this.#options.storage.scan(range, (error, rows) => this.#runInActor(error, () => then(rows)));
  }

  #write(writes: readonly Write[], then: () => void): void {
    this.#isBusy = true;
    const written = () => {
      this.#isBusy = false;
      then();
      this.#next();
    };
    this.#options.storage.write(writes, (error) => this.#runInActor(error, written));
  }

  #after(delayMs: number, run: () => void): void {
    this.#context.after(delayMs, { type: 'turn', run });
  }

  #runInActor(error: Error | null, then: () => void): void {
    const run = () => {
      // The supervisor stops the process: nothing may be acknowledged after a storage error.
      if (error !== null) throw error;
      then();
    };
    this.#context.self.send({ type: 'turn', run });
  }

  #acknowledge(execution: string, node: string): void {
    this.#options.toNode(node, { type: 'output-stored', execution, server: this.#options.server });
  }
}
