/**
 * Delivers the results of all workers that a server hosts. Nothing is written to disk, because a worker keeps each
 * result until it is committed.
 */
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { type OutputChunk, outputMessage } from '../../executors/protocol.ts';
import {
  approximateBytes,
  FinishSender,
  type FinishSenderOptions,
  RESEND,
} from '../../executors/results/finish-sender.ts';
import { TOMBSTONE_LIMITS, Tombstones } from '../../executors/results/outbox.ts';
import { copiesWanted, TailCopies } from '../../executors/results/tail-copies.ts';
import type { Finish } from '../../jobs/execution.ts';

export interface WorkerResultsOptions extends FinishSenderOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly servers: () => readonly string[];
  readonly toServer: (server: string, message: OutputChunk) => void;
}

/** The lease that a result belongs to. */
export interface ResultOwner {
  readonly node: string;
  /** The number of its results that are not committed yet. */
  uncommitted: number;
  onCommitted(execution: string): void;
}

interface Pending {
  readonly owner: ResultOwner;
  readonly finish: Finish;
  /** The order's fence; null if the attempt is remembered by its ID instead. */
  readonly fence: number | null;
}

/** Beyond either limit, new attempts are refused. */
const PENDING_MAX = 50_000;
const BYTES_MAX = 256 * 1024 * 1024;
const WARNING_INTERVAL_MS = 60_000;
const OUTPUT_BURST_BYTES = 4 * 1024 * 1024;
/** A committed attempt is remembered for one to two such periods. */
const GENERATION_MS = 2_000;

export class WorkerResults {
  readonly #options: WorkerResultsOptions;
  readonly #sender: FinishSender;
  readonly #pending = new Map<string, Pending>();
  readonly #copies: TailCopies;
  readonly #outputs = new Map<string, Uint8Array>();
  /** The outputs that are kept only to make a second copy, oldest first. */
  readonly #spare = new Set<string>();
  /** Spare outputs evicted since the last warning. */
  #evicted = 0;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;
  #recent = new Generation();
  #earlier = new Generation();
  #rotatedMs = 0;
  /** The highest fence of a committed attempt that is no longer remembered. */
  #forgottenFence = Number.NEGATIVE_INFINITY;
  /** Ended attempts without a usable fence: their order has not arrived, or is not sent in sequence. */
  readonly #tombstones = new Tombstones(TOMBSTONE_LIMITS);

  constructor(options: WorkerResultsOptions) {
    this.#options = options;
    this.#sender = new FinishSender(options);
    this.#copies = new TailCopies(RESEND, options.node);
  }

  /** Evicts spare outputs, as an agent's outbox does. Returns false if there is still no room for a new attempt. */
  makeRoom(): boolean {
    for (const execution of this.#spare) {
      if (this.#bytes < BYTES_MAX) break;
      this.#releaseOutput(execution);
      this.#evicted += 1;
    }
    return this.#pending.size < PENDING_MAX && this.#bytes < BYTES_MAX;
  }

  isPending(execution: string): boolean {
    return this.#pending.has(execution);
  }

  /** Returns the owner of a result that is pending or was committed in the last seconds. */
  ownerOf(execution: string): ResultOwner | undefined {
    return (
      this.#pending.get(execution)?.owner ?? this.#recent.owners.get(execution) ?? this.#earlier.owners.get(execution)
    );
  }

  /**
   * Whether an order may be a duplicate for an attempt that has ended. Refusing it is always safe: the refusal of a
   * committed attempt is ignored, and any other run is queued again.
   */
  mayHaveEnded(execution: string, fence: number | null): boolean {
    return (fence !== null && fence <= this.#forgottenFence) || this.#tombstones.get(execution) !== undefined;
  }

  /** An earlier lease's result for the same attempt is kept, since it has the output. */
  add(owner: ResultOwner, finish: Finish, fence: number | null, output?: Uint8Array): void {
    const { execution } = finish;
    const earlier = this.#remove(execution);
    const pending = earlier === undefined ? { owner, finish, fence } : { ...earlier, owner };
    owner.uncommitted += 1;
    this.#pending.set(execution, pending);
    this.#sender.add(pending.finish, owner.node);
    this.#bytes += approximateBytes(pending.finish);
    if (fence === null) this.#tombstones.add(execution, 'over', this.#options.clock.monotonic());
    if (output === undefined || finish.storedBytes === 0 || earlier !== undefined || this.#outputs.has(execution))
      return;
    this.#outputs.set(execution, output);
    this.#copies.add(execution, output.length);
    this.#bytes += output.length;
  }

  /** Stops reporting the attempts of a dropped lease as lost: its worker may deliver their results elsewhere. */
  withdrawLosses(owner: ResultOwner): void {
    if (owner.uncommitted === 0) return;
    for (const [execution, pending] of this.#pending)
      if (pending.owner === owner && pending.finish.outcome === 'lost') this.#remove(execution);
  }

  acknowledge(executions: readonly string[]): void {
    for (const execution of executions) {
      const pending = this.#remove(execution);
      if (pending === undefined) continue;
      this.#recent.owners.set(execution, pending.owner);
      this.#recent.fence = Math.max(this.#recent.fence, pending.fence ?? 0);
      pending.owner.onCommitted(execution);
    }
  }

  stored(execution: string, server: string): void {
    this.#copies.stored(execution, server);
    this.#settleOutput(execution);
  }

  onNewLeader(): void {
    this.#sender.restart();
  }

  tick(nowMs: number): void {
    this.#tombstones.expire(nowMs);
    for (const execution of this.#outputs.keys()) this.#settleOutput(execution);
    this.#warnOfEvictions(nowMs);
    if (nowMs - this.#rotatedMs < GENERATION_MS) return;
    this.#rotatedMs = nowMs;
    this.#forgottenFence = Math.max(this.#forgottenFence, this.#earlier.fence);
    this.#earlier = this.#recent;
    this.#recent = new Generation();
  }

  send(nowMs: number): void {
    const { servers, toServer } = this.#options;
    this.#sender.send(nowMs);
    if (this.#outputs.size === 0) return;
    for (const due of this.#copies.takeDue(nowMs, servers(), copiesWanted(servers()), OUTPUT_BURST_BYTES)) {
      const message = outputMessage(due.execution, this.#outputs.get(due.execution) as Uint8Array);
      for (const server of due.servers) toServer(server, message);
    }
  }

  #remove(execution: string): Pending | undefined {
    const pending = this.#pending.get(execution);
    if (pending === undefined) return undefined;
    this.#pending.delete(execution);
    this.#sender.delete(execution);
    this.#bytes -= approximateBytes(pending.finish);
    pending.owner.uncommitted -= 1;
    return pending;
  }

  #warnOfEvictions(nowMs: number): void {
    if (this.#evicted === 0 || nowMs - this.#warnedMs < WARNING_INTERVAL_MS) return;
    this.#options.log.warn('the outbox is full: some outputs are stored on only one server', { count: this.#evicted });
    this.#evicted = 0;
    this.#warnedMs = nowMs;
  }

  #settleOutput(execution: string): void {
    const copies = this.#copies.copies(execution);
    if (copies >= copiesWanted(this.#options.servers())) this.#releaseOutput(execution);
    else if (copies > 0) this.#spare.add(execution);
  }

  #releaseOutput(execution: string): void {
    this.#spare.delete(execution);
    this.#bytes -= this.#outputs.get(execution)?.length ?? 0;
    this.#outputs.delete(execution);
    this.#copies.delete(execution);
  }
}

/** The attempts committed in one period, and their highest fence. */
class Generation {
  readonly owners = new Map<string, ResultOwner>();
  fence = Number.NEGATIVE_INFINITY;
}
