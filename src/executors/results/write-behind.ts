import type { ActorContext } from '../../actors/actor.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import type { PutWrite, Storage, Write } from '../../store/storage.ts';
import { UNBUDGETED_BYTES_MAX } from '../../store/write-budget.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply } from '../executor-message.ts';
import { attemptOfKey, finishKey, startRecordKey } from './node-store.ts';

/** Interval of the write timer. A pending write is flushed on the second tick that it sees. */
const TURN_MS = 50;
const WARNINGS_PER_MINUTE = 1;

type Purpose = 'outbox' | 'shutdown';

/**
 * A write-behind buffer for the node store, flushed one batch at a time. A row deleted within 50 ms is never written,
 * so a short run whose result is acknowledged immediately costs no disk I/O. A write starts within 100 ms, unless it is
 * large and the disk has no space for it.
 *
 * Its size is bounded by the executor actor's slot and outbox limits, since each attempt has at most three keys.
 */
export class WriteBehind {
  readonly #storage: Storage;
  readonly #context: ActorContext<ExecutorMessage, ExecutorReply>;
  /** Two generations of pending writes. A key is in at most one of them. */
  #young = new Map<string, Write>();
  #old = new Map<string, Write>();
  #inFlight: ReadonlyMap<string, Write> | null = null;
  /** Writes that wait for disk space. */
  readonly #postponed = new Map<string, Write>();
  /** The sizes of the large rows written since the start. LevelDB may copy them all in one compaction. */
  readonly #largeRows = new Map<string, number>();
  #largeBytes = 0;
  readonly #budget: ExecutorActorOptions['diskBudget'];
  readonly #log: Pick<Log, 'warn'>;
  #isTimed = false;

  constructor({ storage, diskBudget }: ExecutorActorOptions, context: ActorContext<ExecutorMessage, ExecutorReply>) {
    this.#storage = storage;
    this.#context = context;
    this.#budget = diskBudget;
    this.#log = rateLimited(context.log, context.clock, WARNINGS_PER_MINUTE);
  }

  /** After `flush`: whether everything is durable that the disk has space for. */
  get isIdle(): boolean {
    if (this.#postponed.size > 0 && this.#budget?.isSettled === false) return false;
    return this.#inFlight === null && !this.#isWaiting;
  }

  /** A row may be put again only after `undo`. */
  put(write: PutWrite): void {
    this.#add(write);
  }

  /** Deletes a row, or cancels its write if that is still pending. */
  undo(key: string): void {
    this.#postponed.delete(key);
    this.#largeBytes -= this.#largeRows.get(key) ?? 0;
    this.#largeRows.delete(key);
    const waiting = this.#young.get(key) ?? this.#old.get(key);
    if (waiting?.type !== 'put') return this.#add({ type: 'delete', key });
    this.#young.delete(key);
    this.#old.delete(key);
  }

  /** Whether a put is not durable yet. */
  isPending(key: string): boolean {
    return this.#pending(key)?.type === 'put';
  }

  /** Returns the value of a put that is not durable yet. */
  peek(key: string): Uint8Array | undefined {
    const write = this.#pending(key);
    return write?.type === 'put' ? write.value : undefined;
  }

  #pending(key: string): Write | undefined {
    return this.#young.get(key) ?? this.#old.get(key) ?? this.#postponed.get(key) ?? this.#inFlight?.get(key);
  }

  /** Call periodically. */
  retryPostponed(): void {
    if (this.#postponed.size === 0) return;
    this.#log.warn('large results or outputs wait in memory for disk space, and may be lost if this node stops', {
      count: new Set([...this.#postponed.keys()].map(attemptOfKey)).size,
    });
    for (const write of this.#postponed.values()) this.#add(write);
    this.#postponed.clear();
  }

  turn(): void {
    this.#isTimed = false;
    if (this.#inFlight === null) {
      this.#write(this.#old, 'outbox');
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#awaitTurn();
  }

  /** For a shutdown: writes all that fits. Does nothing while a batch is in flight; call again after `written`. */
  flush(): void {
    if (this.#inFlight !== null) return;
    const batch = new Map([...this.#postponed, ...this.#old, ...this.#young]);
    this.#postponed.clear();
    this.#write(batch, 'shutdown');
    this.#old = new Map();
    this.#young = new Map();
  }

  written(): void {
    this.#inFlight = null;
  }

  get #isWaiting(): boolean {
    return this.#young.size > 0 || this.#old.size > 0;
  }

  #add(write: Write): void {
    this.#old.delete(write.key);
    this.#young.set(write.key, write);
    this.#awaitTurn();
  }

  #awaitTurn(): void {
    if (this.#isTimed || !this.#isWaiting) return;
    this.#isTimed = true;
    this.#context.after(TURN_MS, { type: 'write' });
  }

  /** Budgets the write. Returns false if it has to wait. */
  #admit(write: Write, purpose: Purpose): boolean {
    const execution = attemptOfKey(write.key);
    // Without its finish, nothing would delete an output, and the attempt still needs its start record.
    if (this.#postponed.has(finishKey(execution))) return false;
    if (write.type !== 'put' || write.key === startRecordKey(execution)) return true;
    const bytes = write.value.length;
    if (bytes <= UNBUDGETED_BYTES_MAX) return true;
    if (this.#budget?.takeSpace(bytes, purpose, purpose === 'shutdown' ? 0 : this.#largeBytes) === false) return false;
    this.#largeRows.set(write.key, bytes);
    this.#largeBytes += bytes;
    return true;
  }

  #write(batch: Map<string, Write>, purpose: Purpose): void {
    const rankOf = (key: string): number => (key.startsWith(finishKey('')) ? 0 : 1);
    for (const [key, write] of [...batch].sort(([left], [right]) => rankOf(left) - rankOf(right))) {
      if (this.#admit(write, purpose)) continue;
      this.#postponed.set(key, write);
      batch.delete(key);
    }
    if (batch.size === 0) return;
    this.#inFlight = batch;
    this.#storage.write([...batch.values()], (error) => this.#context.self.send({ type: 'written', error }));
  }
}
