/** A worker's stream on the server that holds its lease. Lines and answers carry only changes. */

import type { ConnectionEvent, StreamLine, StreamOpening, StreamReply } from './stream-messages.ts';
import type { WorkerAnswer } from './worker-call.ts';
import type { WorkerConnection, WorkerLease } from './worker-lease.ts';

/** An answer without attempts or stops follows the previous one only after this long. */
const QUIET_MS = 500;
/** An idle worker sends a line every 5 s on a WebSocket, and every second otherwise. */
const SOCKET_SILENT_MS_MAX = 8_000;
const SILENT_MS_MAX = 5_000;
/** A server that cannot renew the lease for this long may be cut off, so the worker should try another. */
const UNLEASED_MS_MAX = 3_500;
/** Idle workers stay longer: if the leader is only slow, their reconnections would slow it further. */
const IDLE_UNLEASED_MS_MAX = 10_000;

export class WorkerStream implements WorkerConnection {
  readonly id: string;
  readonly #lease: WorkerLease;
  readonly #isSocket: boolean;
  readonly #reply: (reply: StreamReply) => void;
  /** The attempts that the worker has listed or was sent, until they are done. */
  readonly #attempts: Map<string, 'running' | 'stopped' | 'ended'>;
  readonly #openedMs: number;
  /** The newest line. The lease counts from its arrival: an open connection alone renews nothing. */
  #seq: number;
  #receivedMs: number;
  /** The sequence number, time and lease expiry of the last answer. */
  #answeredSeq: number;
  #answeredMs: number;
  #validUntilMs: number;
  #stopsSeen = -1;
  #isCongested = false;
  #hasEnded = false;

  constructor(lease: WorkerLease, opening: StreamOpening, reply: (reply: StreamReply) => void) {
    const { id, isSocket, seq, ageMs, validMs, place, attempts } = opening;
    this.id = id;
    this.#lease = lease;
    this.#isSocket = isSocket;
    this.#reply = reply;
    this.#attempts = new Map(attempts);
    this.#openedMs = lease.clock.monotonic();
    this.#seq = seq;
    this.#receivedMs = this.#openedMs - ageMs;
    this.#answeredSeq = seq;
    this.#answeredMs = this.#openedMs;
    this.#validUntilMs = this.#receivedMs + validMs;
    for (const other of lease.connections) if (other instanceof WorkerStream) other.end();
    lease.connections.add(this);
    lease.report({ runs: [], isLeaving: false }, this.#receivedMs);
    lease.confirmAttempts(place, this.#attempts, isSocket);
    lease.onChange();
  }

  receive(event: ConnectionEvent): void {
    const lease = this.#lease;
    if (this.#hasEnded && event.type !== 'take-back') return;
    switch (event.type) {
      case 'take-back':
        for (const execution of event.executions) this.#attempts.delete(execution);
        return lease.takeBack(this.id, event.executions);
      case 'line':
        return this.#onLine(event);
      case 'jobs':
        return lease.setJobs(event.jobs);
      case 'congestion':
        this.#isCongested = event.isOn;
        return lease.onChange();
      case 'close':
        this.flush(lease.clock.monotonic(), false);
        return this.end();
      case 'abort':
        return this.#abort();
    }
  }

  flush(nowMs: number, isTick: boolean): void {
    const lease = this.#lease;
    const unleasedMsMax = this.#isIdle ? IDLE_UNLEASED_MS_MAX : UNLEASED_MS_MAX;
    if (isTick && nowMs - Math.max(this.#openedMs, lease.inContactUntilMs) > unleasedMsMax) return this.#abort();
    if (isTick && this.#isOutdated(nowMs)) return this.end();
    if (this.#isCongested || (isTick && this.#isIdle && lease.runs.size === 0 && !lease.isLeaving)) return;
    const start = lease.takeAttempts(this.id, this.#attempts, this.#receivedMs, nowMs);
    for (const { execution } of start) this.#attempts.set(execution, 'running');
    const stop = this.#takeStops();
    const isRenewal = this.#validUntilMs <= nowMs && lease.validUntilMs(this.#receivedMs) > nowMs;
    const isDue = this.#isIdle ? this.#seq !== this.#answeredSeq : isRenewal || nowMs - this.#answeredMs >= QUIET_MS;
    if (lease.isLeaving && [...this.#attempts.keys()].every((one) => this.#isDone(one))) return this.end();
    if (start.length + stop.length > 0 || isDue) this.#answer(nowMs, start, stop);
    // An answer's size is limited, so there may be more.
    if (start.length > 0) lease.onChange();
  }

  /** Ends the stream cleanly: the worker opens the next one at once, and does not count as away. */
  end(): void {
    if (this.#hasEnded) return;
    this.#answer(this.#lease.clock.monotonic(), [], []);
    this.#detach(true);
  }

  get #isIdle(): boolean {
    return this.#isSocket && this.#attempts.size === 0;
  }

  #onLine(line: StreamLine): void {
    const lease = this.#lease;
    // The first line of the next stream has such an attempt looked up.
    if (line.runs.some(({ execution }) => !this.#attempts.has(execution) && lease.isUnknown(execution)))
      return this.end();
    this.#seq = line.seq;
    this.#receivedMs = lease.clock.monotonic();
    for (const { execution, end } of line.runs) if (end !== null) this.#attempts.set(execution, 'ended');
    lease.report(line, this.#receivedMs);
    if (line.slots !== undefined) lease.setSlots(line.slots);
    if (this.#isSocket && line.place !== null) lease.confirmAttempts(line.place, this.#attempts, true);
    if (line.runs.length === 0) this.flush(this.#receivedMs, false);
    else lease.onChange();
  }

  /** Only the first line of a new stream can confirm a settled token. */
  #isOutdated(nowMs: number): boolean {
    const { settledMs, isFullyResumed } = this.#lease;
    const silentMs = nowMs - Math.max(this.#openedMs, this.#receivedMs);
    return (
      silentMs >= (this.#isSocket ? SOCKET_SILENT_MS_MAX : SILENT_MS_MAX) || (nowMs >= settledMs && !isFullyResumed)
    );
  }

  #takeStops(): readonly string[] {
    const { runs } = this.#lease;
    if (this.#stopsSeen === runs.stops) return [];
    this.#stopsSeen = runs.stops;
    const stop = [...this.#attempts.keys()].filter(
      (one) => this.#attempts.get(one) === 'running' && runs.mustStop(one),
    );
    for (const execution of stop) this.#attempts.set(execution, 'stopped');
    return stop;
  }

  #isDone(execution: string): boolean {
    return this.#attempts.get(execution) === 'ended' && this.#lease.isDone(execution);
  }

  #answer(nowMs: number, start: WorkerAnswer['start'], stop: WorkerAnswer['stop']): void {
    const { place, validMs } = this.#lease.answer(this.#receivedMs, nowMs);
    const done: string[] = [];
    this.#attempts.forEach((state, execution) => {
      if (state === 'ended' && this.#lease.isDone(execution) && this.#attempts.delete(execution)) done.push(execution);
    });
    this.#answeredSeq = this.#seq;
    this.#answeredMs = nowMs;
    this.#validUntilMs = this.#receivedMs + validMs;
    const reasons = stop.length > 0 && { stopReasons: this.#lease.runs.reasonsFor(stop) };
    this.#reply({ type: 'answer', seq: this.#seq, answer: { place, start, stop, done, validMs, ...reasons } });
  }

  #abort(): void {
    this.#detach(false);
    this.#lease.onDisconnected();
  }

  #detach(isClean: boolean): void {
    this.#hasEnded = true;
    this.#lease.connections.delete(this);
    this.#reply({ type: 'end', isClean });
  }
}
