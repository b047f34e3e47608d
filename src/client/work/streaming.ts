/** Serves a worker by `POST /v1/work/stream`: one stream after another, whose lines carry only changes. */
import type { WrittenAnswerLine } from '../../api/workers/definitions.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Attempts, Change } from './attempts.ts';
import type { LineStream, StreamPort } from './port.ts';
import type { Reports } from './reports.ts';

/** `renew`: the next stream follows at once. `unanswered`: it failed before its first response line. */
type StreamEnd = 'left' | 'renew' | 'failed' | 'unanswered';

/** How long the worker polls after two unanswered streams in a row, as behind a proxy that buffers requests. */
const FALLBACK_MS = 300_000;
/** The minimum time from the start of a failed stream to the next. */
const RETRY_MS = 1_000;
/** Output is batched for one tick. A heartbeat follows a tick without a line. */
const TICK_MS = 500;
/** Counted in ticks, so that a blocked event loop is not taken for a silent server. */
const SILENT_TICKS_MAX = 10;
/** Fewer while an attempt needs its lease renewed, to leave time to try another server. */
const LEASED_SILENT_TICKS_MAX = 7;
/** Beyond this, reports wait in their attempts, whose buffers are bounded. */
const UNACKNOWLEDGED_CHARACTERS_MAX = 4_000_000;

export class Streaming {
  readonly #attempts: Attempts;
  readonly #port: StreamPort;
  readonly #clock: Clock;
  #seq = 0;
  #unanswered = 0;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(attempts: Attempts, port: StreamPort, clock: Clock) {
    this.#attempts = attempts;
    this.#port = port;
    this.#clock = clock;
  }

  /** Whether it is time to try a stream. */
  get isDue(): boolean {
    return this.#clock.monotonic() >= this.#dueMs;
  }

  async run(): Promise<'left' | 'failed'> {
    while (!this.#attempts.hasEnded) {
      const openedMs = this.#clock.monotonic();
      const end = await new Promise<StreamEnd>(
        (resolve) => new Stream(this.#attempts, this.#port, this.#clock, () => ++this.#seq, resolve),
      );
      this.#unanswered = end === 'unanswered' ? this.#unanswered + 1 : 0;
      if (end === 'left') break;
      if (end === 'renew') continue;
      this.#dueMs = openedMs + (this.#unanswered > 1 ? FALLBACK_MS : RETRY_MS);
      return 'failed';
    }
    return 'left';
  }
}

interface SentLine {
  readonly seq: number;
  readonly sentMs: number;
  readonly isLeaving: boolean;
  readonly length: number;
  readonly reports: Reports | null;
}

class Stream {
  readonly #attempts: Attempts;
  readonly #port: StreamPort;
  readonly #clock: Clock;
  readonly #nextSeq: () => number;
  readonly #onEnd: (end: StreamEnd) => void;
  readonly #lines: LineStream;
  /** The newest line that the server has applied; null before the first response line. */
  #applied: SentLine | null = null;
  readonly #unacknowledged: SentLine[] = [];
  #unacknowledgedLength = 0;
  #state: 'open' | 'moving' | 'ended' = 'open';
  #isFlushDue = false;
  #hasSentSinceTick = false;
  #silentTicks = 0;
  #tickTimer: Timer;

  constructor(
    attempts: Attempts,
    port: StreamPort,
    clock: Clock,
    nextSeq: () => number,
    onEnd: (end: StreamEnd) => void,
  ) {
    this.#attempts = attempts;
    this.#port = port;
    this.#clock = clock;
    this.#nextSeq = nextSeq;
    this.#onEnd = onEnd;
    this.#lines = port.open({ onLine: (line) => this.#onLine(line), onEnd: (how) => this.#onResponseEnd(how) });
    this.#tickTimer = clock.after(TICK_MS, () => this.#tick());
    attempts.onChange = (change) => this.#onChange(change);
    const members = JSON.stringify({ ...attempts.identity, place: attempts.place }).slice(1, -1);
    this.#send(attempts.reportAll(), `,${members}`);
  }

  #onChange(change: Change): void {
    if (change === 'end') this.#abort('left');
    else if (change !== 'output') this.#flushSoon();
  }

  /** All attempts that end in one turn of the event loop share a line. */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#port.soon(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  get #isCongested(): boolean {
    return this.#unacknowledgedLength > UNACKNOWLEDGED_CHARACTERS_MAX;
  }

  #flush(): void {
    if (this.#state !== 'open') return;
    this.#send(this.#attempts.hasChanges && !this.#isCongested ? this.#attempts.reportChanges() : null);
  }

  #send(reports: Reports | null, members = ''): void {
    const seq = this.#nextSeq();
    const { isLeaving, hasChanges } = this.#attempts;
    const runs = reports === null ? '' : `,"runs":${reports.json}`;
    const line = `{"seq":${seq}${members}${runs}${isLeaving ? ',"leaving":true' : ''}}\n`;
    this.#unacknowledged.push({ seq, sentMs: this.#clock.monotonic(), isLeaving, length: line.length, reports });
    this.#unacknowledgedLength += line.length;
    this.#hasSentSinceTick = true;
    this.#lines.write(line);
    if (hasChanges && !this.#isCongested) this.#flushSoon();
  }

  #tick(): void {
    this.#tickTimer = this.#clock.after(TICK_MS, () => this.#tick());
    this.#silentTicks += 1;
    const isLeaseAtRisk =
      this.#silentTicks >= LEASED_SILENT_TICKS_MAX && this.#attempts.some(({ isRetriedIfLost }) => isRetriedIfLost);
    if (isLeaseAtRisk || this.#silentTicks >= SILENT_TICKS_MAX) return this.#onResponseEnd('unavailable');
    if (this.#state === 'open' && this.#applied !== null && this.#lines.isOutdated) {
      // The server then ends the response, so the worker does not count as away.
      this.#state = 'moving';
      this.#lines.end();
    }
    const isIdle = !this.#hasSentSinceTick;
    this.#hasSentSinceTick = false;
    if (isIdle || this.#attempts.hasChanges) this.#flush();
  }

  #onLine(text: string): void {
    if (this.#state === 'ended') return;
    const line = parseLine(text);
    if (typeof line === 'string') return this.#onResponseEnd(line);
    this.#silentTicks = 0;
    const wasCongested = this.#isCongested;
    for (
      let sent = this.#unacknowledged[0];
      sent !== undefined && sent.seq <= line.seq;
      sent = this.#unacknowledged[0]
    ) {
      this.#applied = sent;
      this.#unacknowledged.shift();
      this.#unacknowledgedLength -= sent.length;
    }
    if (this.#applied === null) return this.#onResponseEnd('refused');
    // A task is sent once per stream, so one that has expired comes again only on the next.
    if (!this.#attempts.apply(line, this.#applied.sentMs)) return this.#abort('renew');
    if (wasCongested && !this.#isCongested) this.#flushSoon();
  }

  #onResponseEnd(how: 'clean' | 'refused' | 'unavailable'): void {
    if (this.#state === 'ended') return;
    if (how === 'unavailable') this.#lines.failOver();
    if (this.#applied === null) return this.#abort('unanswered');
    if (how !== 'clean') return this.#abort('failed');
    if (this.#state === 'open') this.#lines.end();
    this.#end(this.#applied.isLeaving && this.#attempts.size === 0 ? 'left' : 'renew');
  }

  #abort(end: StreamEnd): void {
    if (this.#state === 'ended') return;
    this.#lines.destroy();
    this.#end(end);
  }

  #end(end: StreamEnd): void {
    this.#state = 'ended';
    this.#tickTimer.cancel();
    for (const { reports } of this.#unacknowledged.toReversed()) reports?.undo();
    this.#onEnd(end);
  }
}

/** Returns how the stream ends if the line is not an answer. The poll that follows gets the same error. */
function parseLine(text: string): WrittenAnswerLine | 'refused' | 'unavailable' {
  try {
    const line = JSON.parse(text) as WrittenAnswerLine & { readonly problem?: { readonly status: number } };
    if (line.problem !== undefined) return line.problem.status === 503 ? 'unavailable' : 'refused';
    return Array.isArray(line.start) && Array.isArray(line.stop) && Array.isArray(line.done) ? line : 'refused';
  } catch {
    return 'refused';
  }
}
