/** One stream of a worker. Its first line lists all attempts, and later lines carry only changes. */
import type { WrittenAnswerLine } from '../../api/workers/definitions.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { TEMPORARY_STATUSES } from '../socket.ts';
import type { Attempts, Change } from './attempts.ts';
import type { HandshakeResponse, LineStream, StreamPort } from './port.ts';
import type { Reports } from './reports.ts';

export interface StreamOptions {
  readonly attempts: Attempts;
  readonly port: StreamPort;
  readonly clock: Clock;
  readonly nextSeq: () => number;
  /** Called at the first answer. */
  readonly onAnswered: () => void;
  readonly onEnd: (end: StreamEnd) => void;
}

export interface StreamEnd extends HandshakeResponse {
  /** `renew`: nothing has failed, and the next stream should follow. */
  readonly how: 'left' | 'renew' | 'refused' | 'unavailable';
  readonly isAnswered: boolean;
  /** An attempt arrived too late to start, and stays assigned to the worker. */
  readonly hasExpiredAttempt?: true;
  /** The detail of the server's `problem` line. */
  readonly problem?: string;
}

type Ending = Omit<StreamEnd, 'isAnswered'>;

interface SentLine {
  readonly seq: number;
  readonly sentMs: number;
  readonly isLeaving: boolean;
  readonly length: number;
  readonly reports: Reports | null;
}

/** Output is batched for one tick. A worker with attempts sends a heartbeat after a tick without a line. */
const TICK_MS = 500;
const IDLE_HEARTBEAT_MS = 5_000;
/** Idle heartbeats are due at multiples of this, so that the workers of a process share wake-ups. */
const IDLE_GRID_MS = 250;
/** Counted in ticks, so that a blocked event loop is not taken for a silent server. */
const SILENT_TICKS_MAX = 10;
/** For an idle heartbeat, and while an attempt needs its lease renewed, to leave time to try another server. */
const URGENT_TICKS_MAX = 7;
/** A server admits idle workers at a bounded rate. */
const ADMISSION_TICKS_MAX = 60;
/** A worker that gets more attempts than this in two ticks moves to the leader. */
const BUSY_TASKS = 20;
/** Beyond this, reports wait in their attempts, whose buffers are bounded. */
const UNACKNOWLEDGED_CHARACTERS_MAX = 4_000_000;

export class Stream {
  readonly #options: StreamOptions;
  readonly #attempts: Attempts;
  readonly #clock: Clock;
  readonly #lines: LineStream;
  /** The newest line that the server has applied; null before the first answer. */
  #applied: SentLine | null = null;
  readonly #unacknowledged: SentLine[] = [];
  #unacknowledgedLength = 0;
  #state: 'connecting' | 'open' | 'moving' | 'ended' = 'connecting';
  #sentPlace: string | null = null;
  #sentSlots: number | undefined;
  #sentMs = 0;
  #isFlushDue = false;
  #hasSentSinceTick = false;
  /** The first line or an idle heartbeat is unanswered. */
  #awaitsAnswer = true;
  #silentTicks = 0;
  #attemptsInTick = 0;
  #attemptsInLastTick = 0;
  /** The timer is set for the next idle heartbeat instead of a tick. */
  #isAsleep = false;
  #timer: Timer;

  constructor(options: StreamOptions) {
    const { attempts, port, clock } = options;
    this.#options = options;
    this.#attempts = attempts;
    this.#clock = clock;
    this.#lines = port.open({
      onOpen: () => this.#onOpen(),
      onLine: (line) => this.#onLine(line),
      onSuspect: () => this.#onSuspect(),
      onEnd: (how, response) => (how === 'clean' ? this.#onCleanEnd() : this.#abort({ ...response, how })),
    });
    this.#timer = clock.after(TICK_MS, this.#tick);
    attempts.onChange = (change) => this.#onChange(change);
  }

  get #isIdle(): boolean {
    return this.#attempts.size === 0 && !this.#attempts.isLeaving;
  }

  get #isCongested(): boolean {
    return this.#unacknowledgedLength > UNACKNOWLEDGED_CHARACTERS_MAX;
  }

  #onOpen(): void {
    if (this.#state !== 'connecting') return;
    const { identity, place } = this.#attempts;
    this.#state = 'open';
    this.#sentPlace = place;
    this.#sentSlots = identity.slots;
    this.#send(this.#attempts.reportAll(), `,${JSON.stringify({ ...identity, place }).slice(1, -1)}`);
  }

  #onChange(change: Change): void {
    if (change === 'output' || this.#state === 'ended') return;
    if (change === 'end') return this.#abort({ how: 'left' });
    if (this.#state === 'connecting' && this.#attempts.size === 0) return this.#abort({ how: 'renew' });
    this.#wake();
    this.#flushSoon();
  }

  #onSuspect(): void {
    if (this.#isAsleep && this.#clock.monotonic() - this.#sentMs >= 2 * TICK_MS) this.#sendIdleHeartbeat();
  }

  /** All attempts that end in one turn of the event loop share a line. */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#options.port.soon(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#state !== 'open') return;
    const { place, hasChanges, identity } = this.#attempts;
    let members = place === this.#sentPlace ? '' : `,"place":${JSON.stringify(place)}`;
    if (identity.slots !== this.#sentSlots) members += `,"slots":${identity.slots}`;
    this.#sentPlace = place;
    this.#sentSlots = identity.slots;
    this.#send(hasChanges && !this.#isCongested ? this.#attempts.reportChanges() : null, members);
  }

  #send(reports: Reports | null, members: string): void {
    const seq = this.#options.nextSeq();
    const { isLeaving, hasChanges } = this.#attempts;
    const runs = reports === null ? '' : `,"runs":${reports.json}`;
    const line = `{"seq":${seq}${members}${runs}${isLeaving ? ',"leaving":true' : ''}}\n`;
    this.#sentMs = this.#clock.monotonic();
    this.#unacknowledged.push({ seq, sentMs: this.#sentMs, isLeaving, length: line.length, reports });
    this.#unacknowledgedLength += line.length;
    this.#hasSentSinceTick = true;
    this.#lines.write(line);
    if (hasChanges && !this.#isCongested) this.#flushSoon();
  }

  #sleep(): void {
    const dueMs = Math.floor((this.#sentMs + IDLE_HEARTBEAT_MS) / IDLE_GRID_MS) * IDLE_GRID_MS;
    this.#isAsleep = true;
    this.#hasSentSinceTick = false;
    this.#timer.cancel();
    this.#timer = this.#clock.after(Math.max(0, dueMs - this.#clock.monotonic()), () => this.#sendIdleHeartbeat());
  }

  #wake(): void {
    if (!this.#isAsleep) return;
    this.#isAsleep = false;
    this.#silentTicks = 0;
    this.#timer.cancel();
    this.#timer = this.#clock.after(TICK_MS, this.#tick);
  }

  #sendIdleHeartbeat(): void {
    this.#awaitsAnswer = true;
    this.#wake();
    this.#flush();
  }

  readonly #tick = (): void => {
    this.#timer = this.#clock.after(TICK_MS, this.#tick);
    this.#silentTicks += 1;
    if (this.#isSilent) return this.#abort({ how: 'unavailable' });
    this.#moveIfBusy();
    const isHeartbeatDue = !this.#hasSentSinceTick;
    this.#hasSentSinceTick = false;
    if (this.#isIdle) {
      if (this.#state === 'open' && !this.#awaitsAnswer && this.#attemptsInLastTick === 0) this.#sleep();
    } else if (isHeartbeatDue || this.#attempts.hasChanges) this.#flush();
  };

  get #isSilent(): boolean {
    const ticks = this.#silentTicks;
    if (ticks < URGENT_TICKS_MAX) return false;
    if (this.#isIdle && this.#state === 'open') return this.#applied !== null || ticks >= ADMISSION_TICKS_MAX;
    return ticks >= SILENT_TICKS_MAX || this.#attempts.some(({ isRetriedIfLost }) => isRetriedIfLost);
  }

  #moveIfBusy(): void {
    const isBusy = this.#attemptsInTick + this.#attemptsInLastTick > BUSY_TASKS;
    this.#attemptsInLastTick = this.#attemptsInTick;
    this.#attemptsInTick = 0;
    if (!isBusy || this.#state !== 'open') return;
    this.#lines.findLeader?.();
    if (!this.#lines.isOutdated) return;
    // The server then closes the stream, so the worker does not count as away.
    this.#state = 'moving';
    this.#lines.end();
  }

  #onLine(text: string): void {
    if (this.#state === 'ended') return;
    const line = parseLine(text);
    if (!('start' in line)) return this.#abort(line);
    if (this.#applied === null) this.#options.onAnswered();
    const wasCongested = this.#isCongested;
    const wasIdle = this.#isIdle;
    const wasAwaited = this.#awaitsAnswer;
    const applied = this.#acknowledge(line.seq);
    if (applied === null) return this.#abort({ how: 'refused' });
    this.#silentTicks = 0;
    this.#awaitsAnswer = false;
    this.#attemptsInTick += line.start.length;
    // An attempt is sent once per stream, so one that has expired comes again only on the next.
    if (!this.#attempts.apply(line, applied.sentMs)) return this.#abort({ how: 'renew', hasExpiredAttempt: true });
    if (!this.#isIdle) this.#wake();
    else if (wasAwaited) this.#sleep();
    // The lease of an idle worker's first attempt counts from its last heartbeat.
    const isLeaseOld = wasIdle && !this.#isIdle && this.#clock.monotonic() - this.#sentMs >= TICK_MS;
    if (isLeaseOld || line.place !== this.#sentPlace || (wasCongested && !this.#isCongested)) this.#flushSoon();
  }

  #acknowledge(seq: number): SentLine | null {
    for (let sent = this.#unacknowledged[0]; sent !== undefined && sent.seq <= seq; sent = this.#unacknowledged[0]) {
      this.#applied = sent;
      this.#unacknowledged.shift();
      this.#unacknowledgedLength -= sent.length;
    }
    return this.#applied;
  }

  #onCleanEnd(): void {
    if (this.#state === 'ended') return;
    if (this.#applied === null) return this.#abort({ how: 'unavailable' });
    this.#end({ how: this.#applied.isLeaving && this.#attempts.size === 0 ? 'left' : 'renew' });
  }

  #abort(ending: Ending): void {
    if (this.#state === 'ended') return;
    this.#lines.destroy();
    this.#end(ending);
    if (ending.how === 'unavailable') this.#lines.failOver();
  }

  #end(ending: Ending): void {
    this.#state = 'ended';
    this.#isAsleep = false;
    this.#timer.cancel();
    for (const { reports } of this.#unacknowledged.toReversed()) reports?.undo();
    this.#options.onEnd({ ...ending, isAnswered: this.#applied !== null });
  }
}

/** Returns how the stream ends if the line is not an answer. The poll that follows a refusal gets the same error. */
function parseLine(text: string): WrittenAnswerLine | Ending {
  try {
    const line = JSON.parse(text) as WrittenAnswerLine & { readonly problem?: { status: number; detail: string } };
    const { problem, start, stop, done } = line;
    if (problem !== undefined)
      return { how: TEMPORARY_STATUSES.has(problem.status) ? 'unavailable' : 'refused', problem: problem.detail };
    return Array.isArray(start) && Array.isArray(stop) && Array.isArray(done) ? line : { how: 'refused' };
  } catch {
    return { how: 'refused' };
  }
}
