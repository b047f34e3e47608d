import type { ActorContext } from '../../actors/actor.ts';
import type { PutWrite, Storage, Write } from '../../store/storage.ts';
import type { ExecutorMessage, ExecutorReply } from '../executor-message.ts';

/** Interval of the write timer. A pending write is flushed on the second tick that it sees. */
const TURN_MS = 50;

/**
 * A write-behind buffer for the node store, flushed one batch at a time. A row deleted within 50 ms is never written,
 * so a short run whose result is acknowledged immediately costs no disk I/O. A write starts within 100 ms.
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
  #isTimed = false;

  constructor(storage: Storage, context: ActorContext<ExecutorMessage, ExecutorReply>) {
    this.#storage = storage;
    this.#context = context;
  }

  get isIdle(): boolean {
    return this.#inFlight === null && !this.#isWaiting;
  }

  /** A row may be put again only after `undo`. */
  put(write: PutWrite): void {
    this.#add(write);
  }

  /** Deletes a row, or cancels its write if that is still pending. */
  undo(key: string): void {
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
    return this.#young.get(key) ?? this.#old.get(key) ?? this.#inFlight?.get(key);
  }

  turn(): void {
    this.#isTimed = false;
    if (this.#inFlight === null) {
      this.#write(this.#old);
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#awaitTurn();
  }

  /** Writes everything pending now. Does nothing while a batch is in flight; call again after `written`. */
  flush(): void {
    if (this.#inFlight !== null) return;
    this.#write(new Map([...this.#old, ...this.#young]));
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

  #write(batch: ReadonlyMap<string, Write>): void {
    if (batch.size === 0) return;
    this.#inFlight = batch;
    this.#storage.write([...batch.values()], (error) => this.#context.self.send({ type: 'written', error }));
  }
}
