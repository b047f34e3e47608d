/** The follower's side of a snapshot transfer: writes the leader's chunks to disk and installs the result. */
import { CodedError } from '../../base/errors.ts';
import type { RaftDriver } from '../actor/driver.ts';
import { encodeTransfer, type SnapshotAnswer, type SnapshotChunk } from '../actor/wire.ts';
import type { SnapshotWriter } from '../model/raft-protocol.ts';
import type { LogReset } from '../model/types.ts';

interface Transfer {
  readonly from: string;
  readonly chunk: SnapshotChunk;
  readonly reset: LogReset;
  writer: SnapshotWriter | null;
  offset: number;
  isBusy: boolean;
  isFinishing: boolean;
}

/** Receives one snapshot at a time. A newer transfer replaces the current one, unless that is being installed. */
export class SnapshotReceiver {
  readonly #driver: RaftDriver;
  readonly #onInstalled: (reset: LogReset) => void;
  #transfer: Transfer | null = null;
  /** Ticks since the disk last completed a step. Starting a new transfer does not reset it. */
  #busyTicks = 0;

  constructor(driver: RaftDriver, onInstalled: (reset: LogReset) => void) {
    this.#driver = driver;
    this.#onInstalled = onInstalled;
  }

  take(from: string, chunk: SnapshotChunk): void {
    this.#driver.lag.recordCommit(chunk.point.index);
    const present = this.#transfer;
    const isSame =
      present !== null &&
      present.from === from &&
      present.chunk.term === chunk.term &&
      present.chunk.transfer === chunk.transfer;
    if (isSame) this.#continue(present, chunk);
    else if (present?.isFinishing !== true && !isStaleChunk(present, from, chunk)) this.#start(from, chunk);
  }

  /** Returns how many ticks the snapshot has been waiting for the disk. */
  tick(): number {
    this.#busyTicks = this.#transfer?.isBusy === true ? this.#busyTicks + 1 : 0;
    return this.#busyTicks;
  }

  close(): void {
    this.#transfer?.writer?.abort();
    this.#transfer = null;
  }

  #start(from: string, chunk: SnapshotChunk): void {
    this.close();
    const { raft, options } = this.#driver;
    if (!raft.wants(chunk.point)) {
      raft.answerUnneededSnapshot();
      this.#answer(from, chunk, chunk.offset, 'done');
      return;
    }
    const { point, configuration } = chunk;
    if (chunk.offset !== 0 || configuration === null) {
      this.#answer(from, chunk, 0, 'failed');
      return;
    }
    const reset: LogReset = { point, configuration };
    const transfer: Transfer = { from, chunk, reset, writer: null, offset: 0, isBusy: true, isFinishing: false };
    this.#transfer = transfer;
    options.snapshotPort.receive({ index: point.index, term: point.term }, (error, writer) =>
      this.#driver.later(() => {
        if (this.#transfer !== transfer || error !== null || writer === null) {
          writer?.abort();
          this.#fail(transfer, error);
          return;
        }
        transfer.writer = writer;
        transfer.isBusy = false;
        this.#continue(transfer, chunk);
      }),
    );
  }

  #continue(transfer: Transfer, chunk: SnapshotChunk): void {
    // Ignore a duplicate of the chunk that is being written; it is answered when the write completes.
    if (transfer.isBusy || transfer.writer === null) return;
    if (chunk.offset !== transfer.offset) {
      this.#answer(transfer.from, chunk, transfer.offset, 'next');
      return;
    }
    transfer.isBusy = true;
    this.#busyTicks = 0;
    if (chunk.isLast) this.#finish(transfer, transfer.writer);
    else this.#write(transfer, transfer.writer, chunk);
  }

  #write(transfer: Transfer, writer: SnapshotWriter, chunk: SnapshotChunk): void {
    writer.write(chunk.data, (error) =>
      this.#driver.later(() => {
        if (this.#transfer !== transfer) return;
        if (error !== null) {
          this.#fail(transfer, error);
          return;
        }
        transfer.isBusy = false;
        transfer.offset += chunk.data.length;
        this.#answer(transfer.from, chunk, transfer.offset, 'next');
      }),
    );
  }

  #finish(transfer: Transfer, writer: SnapshotWriter): void {
    const { raft, options } = this.#driver;
    const { from, chunk, reset } = transfer;
    transfer.isFinishing = true;
    if (!raft.beginInstall(reset.point)) {
      this.close();
      raft.answerUnneededSnapshot();
      this.#answer(from, chunk, transfer.offset, 'done');
      return;
    }
    const noted = this.#driver.whenDone(() =>
      writer.finish((error) =>
        this.#driver.later(() => {
          if (error !== null) return this.#fail(transfer, error);
          this.#transfer = null;
          this.#onInstalled(reset);
          this.#answer(from, chunk, transfer.offset, 'done');
        }),
      ),
    );
    // The install marker must be durable first: after a restart it explains why the state is ahead of the log.
    options.logStore.writeInstallMarker(reset.point, reset.configuration, noted);
  }

  #fail(transfer: Transfer, error: Error | null): void {
    if (this.#transfer !== transfer) return;
    this.close();
    this.#answer(transfer.from, transfer.chunk, transfer.offset, 'failed');
    this.#driver.raft.installFailed();
    if (error instanceof CodedError && error.code === 'storage-failed') throw error;
    const reason = error?.message ?? 'the state machine returned no writer';
    this.#driver.options.log.warn(`raft: could not receive a snapshot: ${reason}`);
  }

  #answer(to: string, chunk: SnapshotChunk, offset: number, outcome: SnapshotAnswer['outcome']): void {
    const { term, transfer } = chunk;
    const index = chunk.point.index;
    const answer = { type: 'snapshot-answer', term, index, transfer, offset, outcome } as const;
    this.#driver.options.send(to, 'bulk', encodeTransfer(answer));
  }
}

/** True for a delayed chunk from a transfer that the same leader has since abandoned. */
function isStaleChunk(present: Transfer | null, from: string, { term, transfer }: SnapshotChunk): boolean {
  return present?.from === from && present.chunk.term === term && transfer < present.chunk.transfer;
}
