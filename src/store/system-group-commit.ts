import { CodedError, messageOf } from '../base/errors.ts';
import { assertBatch, type Write } from './storage.ts';

interface WaitingBatch {
  readonly batch: readonly Write[];
  readonly bytes: number;
  readonly done: (error: Error | null) => void;
}

/**
 * Group commit for on-disk stores. One synced write is in flight at a time, and batches that arrive meanwhile share the
 * next. The first error is final, because a disk cannot be trusted after a failed write.
 */
export abstract class GroupCommit {
  protected readonly label: string;
  #waiting: WaitingBatch[] = [];
  #waitingBytes = 0;
  #isWriting = false;
  #onIdle: (() => void) | undefined;
  #failure: CodedError | undefined;
  #closing: Promise<void> | undefined;

  constructor(label: string) {
    this.label = label;
  }

  /** Writes atomically, and resolves once the writes are durable. */
  protected abstract commit(writes: readonly Write[]): Promise<void>;

  /** Called once, after the last write. */
  protected abstract release(): Promise<void>;

  write(batch: readonly Write[], done: (error: Error | null) => void): void {
    assertBatch(batch);
    const refusal = this.refusal() ?? this.#push(batch, done);
    if (refusal !== undefined) setImmediate(done, refusal);
    else if (!this.#isWriting) void this.#writeWaiting();
  }

  close(): Promise<void> {
    this.#closing ??= this.#finish();
    return this.#closing;
  }

  /** Returns the error for new operations if the store has failed or is closed. */
  protected refusal(): CodedError | undefined {
    return this.#failure ?? (this.#closing === undefined ? undefined : this.closedError());
  }

  protected closedError(what = 'storage'): CodedError {
    return new CodedError('stopped', `${what} ${this.label} is closed`);
  }

  protected errorOf(action: 'read' | 'write', cause: unknown): CodedError {
    return new CodedError('storage-failed', `cannot ${action} ${this.label}: ${messageOf(cause)}`, { cause });
  }

  protected fail(action: 'read' | 'write', cause: unknown): CodedError {
    this.#failure ??= this.errorOf(action, cause);
    return this.#failure;
  }

  async #finish(): Promise<void> {
    if (this.#isWriting) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    await this.release();
  }

  /** A `done` that throws is a bug, and ends the process with an unhandled rejection. */
  async #writeWaiting(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      const group = this.#takeGroup();
      const error = await this.#writeGroup(group);
      for (const { done } of group) done(error);
    }
    this.#isWriting = false;
    this.#onIdle?.();
  }

  async #writeGroup(group: readonly WaitingBatch[]): Promise<CodedError | null> {
    if (this.#failure !== undefined) return this.#failure;
    try {
      await this.commit(group.flatMap(({ batch }) => batch));
      return null;
    } catch (error) {
      return this.fail('write', error);
    }
  }

  /** Queues the batch, or returns an error if the disk cannot keep up. Queued batches are unaffected. */
  #push(batch: readonly Write[], done: (error: Error | null) => void): CodedError | undefined {
    const bytes = sizeOf(batch);
    if (this.#waiting.length > 0 && this.#waitingBytes + bytes > WAITING_BYTES_MAX) {
      return new CodedError('overloaded', `${this.#waiting.length} batches wait to be written to ${this.label}`);
    }
    this.#waiting.push({ batch, bytes, done });
    this.#waitingBytes += bytes;
    return undefined;
  }

  /** Takes the oldest batches that fit in one group, but at least one. */
  #takeGroup(): readonly WaitingBatch[] {
    let count = 0;
    let groupBytes = 0;
    for (const { bytes } of this.#waiting) {
      groupBytes += bytes;
      if (count > 0 && groupBytes > GROUP_BYTES_MAX) break;
      count += 1;
    }
    const group = this.#waiting.splice(0, count);
    for (const { bytes } of group) this.#waitingBytes -= bytes;
    return group;
  }
}

const GROUP_BYTES_MAX = 4 * 1024 * 1024;
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
/** A fixed cost per write, so that many small writes also reach the limits. */
const WRITE_OVERHEAD_BYTES = 64;

function sizeOf(batch: readonly Write[]): number {
  let bytes = 0;
  for (const write of batch) {
    bytes += WRITE_OVERHEAD_BYTES + write.key.length + (write.type === 'put' ? write.value.byteLength : 0);
  }
  return bytes;
}
