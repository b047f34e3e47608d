/** Serves a worker by one stream after another, and decides when it reconnects and when it polls instead. */
import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import type { Attempts } from './attempts.ts';
import type { ConnectLimit } from './connect-limit.ts';
import type { StreamPort } from './port.ts';
import { Stream, type StreamEnd } from './stream.ts';

export interface StreamingOptions {
  readonly attempts: Attempts;
  readonly port: StreamPort;
  readonly clock: Clock;
  /** Sends a single poll. Rejects if a server permanently rejects the worker. */
  readonly probe: () => Promise<'answered' | 'failed' | 'missing-job'>;
  readonly onFailure: (error: CodedError) => void;
}

/** How long the worker polls if polls work and streams do not. */
const FALLBACK_MS = 300_000;
/** A stream that lasts this long resets the backoff. It is also the minimum time from a refused stream to the next. */
const STABLE_MS = 1_000;
const IDLE_BACKOFF = { firstMs: 500, maxMs: 5_000 };
const BUSY_BACKOFF = { firstMs: 50, maxMs: 500 };
const RETRY_AFTER_MS_MAX = 60_000;
/** After this many unanswered streams, a poll tests whether only WebSockets fail, as behind a proxy that drops them. */
const UNANSWERED_MAX = 3;
/** The worker falls back if streams still fail after this many such polls have succeeded. */
const PROBES_MAX = 2;

export class Streaming {
  readonly #options: StreamingOptions;
  #seq = 0;
  /** These three count consecutive events. */
  #failures = 0;
  #unanswered = 0;
  #answeredProbes = 0;
  #dueMs = Number.NEGATIVE_INFINITY;
  /** Why the worker has fallen back, until its first poll has ended. */
  #fallbackReason: string | null = null;
  #endTurn: (() => void) | undefined;

  constructor(options: StreamingOptions) {
    this.#options = options;
  }

  /** Whether it is time to try a stream. */
  get isDue(): boolean {
    return this.#options.clock.monotonic() >= this.#dueMs;
  }

  /** If the first poll fails too, the refusal was not about WebSockets, and the fallback ends with the failure. */
  onPolled(isAnswered: boolean): void {
    if (this.#fallbackReason === null) return;
    if (isAnswered) this.#options.port.onFallback?.(this.#fallbackReason);
    else this.#dueMs = Number.NEGATIVE_INFINITY;
    this.#fallbackReason = null;
  }

  async run(): Promise<'left' | 'must-poll'> {
    const { attempts, port, clock } = this.#options;
    const nextSeq = (): number => ++this.#seq;
    const onAnswered = (): void => this.#endTurn?.();
    try {
      if (port.starts !== undefined) await this.#awaitTurn(0, port.starts);
      while (!attempts.hasEnded) {
        if (attempts.isLeaving && attempts.size === 0) return 'must-poll';
        const openedMs = clock.monotonic();
        const end = await new Promise<StreamEnd>(
          (onEnd) => new Stream({ attempts, port, clock, nextSeq, onAnswered, onEnd }),
        );
        if (end.how === 'left') break;
        if (end.isAnswered && clock.monotonic() - openedMs >= STABLE_MS) this.#failures = 0;
        if (end.isAnswered) this.#answeredProbes = 0;
        this.#unanswered = end.isAnswered ? 0 : this.#unanswered + 1;
        this.#dueMs = openedMs + STABLE_MS;
        const delayMs = end.how === 'renew' ? 0 : await this.#onFailure(end);
        if (delayMs === null) return 'must-poll';
        await this.#awaitTurn(delayMs, end.hasExpiredAttempt ? undefined : port.reconnections);
      }
      return 'left';
    } finally {
      this.#endTurn?.();
    }
  }

  /** Returns the delay before the next stream, or null if the worker should poll. */
  async #onFailure({ how, isAnswered, status, retryAfterMs = 0, problem }: StreamEnd): Promise<number | null> {
    const { attempts, probe, onFailure } = this.#options;
    if (attempts.isLeaving) return null;
    if (how === 'refused') {
      if (status !== undefined) return this.#fallBack(`was refused with status ${status}`);
      return this.#unanswered > 1 ? this.#fallBack(`was refused (${problem ?? 'invalid response'})`) : null;
    }
    if (problem !== undefined || retryAfterMs > 0) {
      // The server is reachable but cannot serve the worker now, and a poll would add to its load.
      this.#unanswered = 0;
      if (!isAnswered)
        onFailure(new CodedError('no-leader', problem ?? `the server is unavailable (status ${status})`));
    } else if (this.#answeredProbes >= PROBES_MAX) return this.#fallBack('gets no response');
    else if (this.#unanswered >= UNANSWERED_MAX || this.#answeredProbes > 0 || attempts.place === null) {
      const outcome = await probe();
      this.#answeredProbes = outcome === 'answered' ? this.#answeredProbes + 1 : 0;
      if (outcome !== 'failed') return outcome === 'answered' ? 0 : null;
    }
    return this.#backOff(retryAfterMs);
  }

  #backOff(retryAfterMs: number): number {
    const { attempts, port } = this.#options;
    const isIdle = attempts.size === 0;
    const { firstMs, maxMs } = isIdle ? IDLE_BACKOFF : BUSY_BACKOFF;
    const limitMs = Math.min(firstMs * 2 ** this.#failures, maxMs);
    this.#failures += 1;
    if (isIdle) return Math.min(retryAfterMs, RETRY_AFTER_MS_MAX) + port.random() * limitMs;
    return this.#failures === 1 ? 0 : limitMs;
  }

  #fallBack(reason: string): null {
    this.#dueMs = this.#options.clock.monotonic() + FALLBACK_MS;
    this.#fallbackReason = reason;
    return null;
  }

  /** Waits for the delay and then, if idle, for a turn to connect. Closing the worker ends the wait. */
  #awaitTurn(delayMs: number, limit: ConnectLimit | undefined): Promise<void> {
    const { attempts, clock } = this.#options;
    this.#endTurn?.();
    return new Promise((resolve) => {
      if (attempts.isLeaving) return resolve();
      const enter = (): void => {
        if (attempts.size > 0 || limit === undefined) resolve();
        else this.#endTurn = limit.enter(resolve);
      };
      const timer = delayMs > 0 ? clock.after(delayMs, enter) : undefined;
      if (timer === undefined) enter();
      attempts.onChange = () => {
        if (!attempts.isLeaving) return;
        timer?.cancel();
        resolve();
      };
    });
  }
}
