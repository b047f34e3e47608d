/**
 * Delivers results to the cluster. Each finish (report of how an attempt ended) is resent until a committed entry
 * acknowledges it, and each output until enough servers have stored it. A tombstone then remembers the attempt.
 *
 *   owe ─► outbox ─► finish, output ─► leader, servers ─► acknowledge, stored ─► tombstone
 *             └ row, unless it is acknowledged at once ─────────────────────────► deleted
 *
 * A committed result whose output is on only one server is *spare*. It is kept in order to make a second copy, but does
 * not delay shutdown and is evicted first when the outbox is full.
 */
import type { ActorContext } from '../../actors/actor.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply } from '../executor-message.ts';
import { type Finish, outputMessage } from '../protocol.ts';
import { approximateBytes, FinishSender, RESEND } from './finish-sender.ts';
import { cancelledFinish, logEnd, lostFinish } from './finishes.ts';
import { finishKey, type NodeStoreState, putFinish, startRecordKey, tailKey } from './node-store.ts';
import { copiesWanted, TailCopies } from './tail-copies.ts';
import type { WriteBehind } from './write-behind.ts';

export interface Tombstone {
  /** Why the attempt must not start: it was cancelled before it arrived, or it has already finished. */
  readonly why: 'cancelled' | 'over';
  /** Monotonic time at which the tombstone was created, or slightly earlier. */
  readonly sinceMs: number;
}

export const TOMBSTONE_LIMITS = { keepMs: 600_000, countMax: 200_000 } as const;
const SHARED_MS = 50;

/** Remembers attempts so that a late or duplicate `execute` starts nothing. When full, drops the older half. */
export class Tombstones {
  readonly #limits: { readonly keepMs: number; readonly countMax: number };
  /** Oldest first. */
  readonly #entries = new Map<string, Tombstone>();
  /** Shared by the entries of `SHARED_MS`, since a busy node adds thousands per second. */
  #newest: Tombstone | undefined;

  constructor(limits: { readonly keepMs: number; readonly countMax: number }) {
    this.#limits = limits;
  }

  get(execution: string): Tombstone | undefined {
    return this.#entries.get(execution);
  }

  add(execution: string, why: Tombstone['why'], nowMs: number): void {
    const { countMax } = this.#limits;
    if (this.#entries.size >= countMax) this.#drop(() => this.#entries.size > countMax / 2);
    this.#entries.delete(execution);
    if (this.#newest?.why !== why || nowMs - this.#newest.sinceMs >= SHARED_MS) this.#newest = { why, sinceMs: nowMs };
    this.#entries.set(execution, this.#newest);
  }

  expire(nowMs: number): void {
    this.#drop(({ sinceMs }) => nowMs - sinceMs > this.#limits.keepMs + SHARED_MS);
  }

  #drop(isDue: (tombstone: Tombstone) => boolean): void {
    for (const [execution, tombstone] of this.#entries) {
      if (!isDue(tombstone)) return;
      this.#entries.delete(execution);
    }
  }
}

const ENTRIES_MAX = 50_000;
const BYTES_MAX = 256 * 1024 * 1024;
const TAIL_BURST_BYTES = 4 * 1024 * 1024;
/** A leader that still asks about a result this long after acknowledging it is assumed to have forgotten it. */
const FORGOTTEN_MS = 10_000;
const LINES_PER_MINUTE = 1;

export interface OutboxOptions extends ExecutorActorOptions {
  readonly context: ActorContext<ExecutorMessage, ExecutorReply>;
  readonly writes: WriteBehind;
  readonly leader: () => string | null;
}

interface Entry {
  readonly finish: Finish;
  readonly finishBytes: number;
}

export class Outbox {
  readonly #options: OutboxOptions;
  readonly #context: ActorContext<ExecutorMessage, ExecutorReply>;
  readonly #entries = new Map<string, Entry>();
  readonly #unacknowledged: FinishSender;
  readonly #tails: TailCopies;
  readonly #spare = new Set<string>();
  readonly #tombstones: Tombstones;
  readonly #log: Pick<Log, 'warn'>;
  #servers: readonly string[] = [];
  #bytes = 0;
  #isSendScheduled = false;

  constructor(options: OutboxOptions) {
    this.#options = options;
    this.#context = options.context;
    this.#unacknowledged = new FinishSender(options);
    this.#tails = new TailCopies(RESEND, options.isServer ? options.node : null);
    this.#log = rateLimited(this.#context.log, this.#context.clock, LINES_PER_MINUTE);
    this.#tombstones = new Tombstones(TOMBSTONE_LIMITS);
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Number of entries that are uncommitted or whose output no server has stored. Shutdown waits for these. */
  get owed(): number {
    return this.#entries.size - this.#spare.size;
  }

  /** Adopts the results stored before the node restarted, and reports attempts that had no result as lost. */
  takeOver({ finishes, marks }: NodeStoreState): void {
    for (const finish of finishes) this.#add(finish);
    for (const record of marks) {
      const finish = lostFinish(record, 'node-restarted', this.#context.clock.now());
      logEnd(this.#context.log, finish, record.job, record.run);
      this.#options.writes.undo(startRecordKey(record.execution));
      this.owe(finish);
    }
  }

  /** Queues a finish. It is sent in one batch with any others just queued, and kept until acknowledged. */
  owe(finish: Finish, output?: Uint8Array): void {
    const { writes } = this.#options;
    this.#add(finish);
    writes.put(putFinish(finish));
    if (output !== undefined && finish.storedBytes > 0) {
      writes.put({ type: 'put', key: tailKey(finish.execution), value: output });
    }
    this.#scheduleSend();
  }

  /** Reports an attempt's outcome again because the leader asked. Returns false if the attempt is unknown. */
  resendOutcome(execution: string): boolean {
    const entry = this.#entries.get(execution);
    if (entry !== undefined) {
      // Servers restored from a backup may have lost it.
      this.#unacknowledged.add(entry.finish);
      this.#spare.delete(execution);
      this.#scheduleSend();
      return true;
    }
    const tombstone = this.#tombstones.get(execution);
    if (tombstone?.why === 'cancelled') this.owe(cancelledFinish(execution, this.#context.clock.now()));
    if (tombstone?.why === 'over') this.#reportIfForgotten(execution, tombstone.sinceMs);
    return tombstone !== undefined;
  }

  /**
   * A released finish was committed, so a leader that asks about it will learn the outcome from its own log. If it
   * keeps asking, its log was restored from an older backup and nothing else would ever end the attempt, so report it
   * as lost. If that guess is wrong, the committed finish wins.
   */
  #reportIfForgotten(execution: string, sinceMs: number): void {
    const { clock } = this.#context;
    if (clock.monotonic() - sinceMs < FORGOTTEN_MS) return;
    this.#log.warn('the servers have forgotten a committed result: were they restored from a backup?', {
      execution,
    });
    this.owe(lostFinish({ execution, startedAtMs: null }, 'the servers have forgotten its result', clock.now()));
  }

  /** Remembers the cancellation of an unknown attempt, since it may have overtaken the `execute`. */
  cancelUnknown(execution: string): void {
    if (this.#entries.has(execution) || this.#tombstones.get(execution) !== undefined) return;
    this.#tombstones.add(execution, 'cancelled', this.#context.clock.monotonic());
  }

  acknowledge(executions: readonly string[]): void {
    for (const execution of executions) {
      this.#unacknowledged.delete(execution);
      this.#settle(execution);
    }
    this.#sendFinishes();
  }

  stored(execution: string, server: string): void {
    this.#tails.stored(execution, server);
    this.#settle(execution);
  }

  /** Evicts spare entries, oldest first. Returns false if the outbox is still full, in which case nothing may start. */
  makeRoom(): boolean {
    let count = 0;
    for (const execution of this.#spare) {
      if (!this.#isFull) break;
      this.#release(execution);
      count += 1;
    }
    if (count > 0) this.#context.log.warn('the outbox is full: some outputs are stored on only one server', { count });
    return !this.#isFull;
  }

  /**
   * Call periodically. Expires tombstones and tracks membership changes. Copies on removed servers stop counting, so a
   * removed server delivers its own outputs before it stops.
   */
  tidy(): void {
    this.#tombstones.expire(this.#context.clock.monotonic());
    const servers = this.#options.servers();
    if (servers === this.#servers) return;
    this.#servers = servers;
    this.#tails.keepServers(servers);
    for (const execution of this.#spare) this.#settle(execution);
  }

  sendAllAgain(): void {
    this.#unacknowledged.restart();
    this.#sendFinishes();
  }

  /** Sends what is due, in bounded messages and bursts. Called on `send` and on each tick. */
  send(): void {
    this.#isSendScheduled = false;
    this.#sendFinishes();
    this.#sendTails();
  }

  get #isFull(): boolean {
    const { outboxEntriesMax = ENTRIES_MAX } = this.#options;
    return this.#entries.size >= outboxEntriesMax || this.#bytes >= BYTES_MAX;
  }

  get #copiesWanted(): number {
    return copiesWanted(this.#options.servers());
  }

  #add(finish: Finish): void {
    const { execution, storedBytes } = finish;
    if (this.#entries.has(execution)) return;
    const finishBytes = approximateBytes(finish);
    this.#entries.set(execution, { finish, finishBytes });
    this.#unacknowledged.add(finish);
    if (storedBytes > 0) this.#tails.add(execution, storedBytes);
    this.#bytes += finishBytes + storedBytes;
  }

  #settle(execution: string): void {
    if (!this.#entries.has(execution) || this.#unacknowledged.has(execution)) return;
    const copies = this.#tails.copies(execution);
    if (copies >= this.#copiesWanted) this.#release(execution);
    else if (copies > 0) this.#spare.add(execution);
    else this.#spare.delete(execution);
  }

  #release(execution: string): void {
    const entry = this.#entries.get(execution);
    if (entry === undefined) return;
    const { writes } = this.#options;
    const { storedBytes } = entry.finish;
    this.#entries.delete(execution);
    this.#spare.delete(execution);
    this.#tails.delete(execution);
    this.#bytes -= entry.finishBytes + storedBytes;
    writes.undo(finishKey(execution));
    if (storedBytes > 0) writes.undo(tailKey(execution));
    this.#tombstones.add(execution, 'over', this.#context.clock.monotonic());
  }

  #scheduleSend(): void {
    if (this.#isSendScheduled) return;
    this.#isSendScheduled = true;
    this.#context.self.send({ type: 'send' });
  }

  #sendFinishes(): void {
    this.#unacknowledged.send(this.#context.clock.monotonic());
  }

  #sendTails(): void {
    const { writes, storage, servers, toServer } = this.#options;
    const nowMs = this.#context.clock.monotonic();
    for (const due of this.#tails.takeDue(nowMs, servers(), this.#copiesWanted, TAIL_BURST_BYTES)) {
      const { execution } = due;
      // Tails that are not durable yet are still in memory.
      const bytes = writes.peek(tailKey(execution)) ?? storage.get(tailKey(execution));
      if (bytes === undefined) {
        this.#log.warn('an output is missing from the disk and no server has a copy', { execution });
        this.#tails.delete(execution);
        this.#settle(execution);
        continue;
      }
      const message = outputMessage(execution, bytes);
      for (const server of due.servers) toServer(server, message);
    }
  }
}
