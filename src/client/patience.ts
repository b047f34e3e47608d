/** Retries requests and resumes event streams across a server restart or a leader change. */
import { setTimeout as pause } from 'node:timers/promises';
import { CodedError } from '../base/errors.ts';
import { type Ask, type Client, type ClientCall, type ClientEvent, isOfOneRequest } from './client.ts';

/** How long to keep retrying: enough for a server to restart. */
const BROKEN_MS_MAX = 30_000;
const AGAIN_MS = 500;

export interface PatienceOptions {
  /** Receives progress messages for the user, one line at a time. */
  readonly note?: ((text: string) => void) | undefined;
  /** Aborts all waits. */
  readonly signal: AbortSignal;
  /** Whether a server has already responded at this address. */
  readonly isAnswered?: boolean;
}

/**
 * A retry policy that rides out a server restart or a leader change. All requests of one command share an instance, so
 * the user is notified only once. Nothing is retried before the first response, because the address may be wrong.
 */
export class Patience {
  readonly #options: PatienceOptions;
  #isAnswered: boolean;
  #brokenMs: number | undefined;
  #isTold = false;

  constructor(options: PatienceOptions) {
    this.#options = options;
    this.#isAnswered = options.isAnswered === true;
  }

  heard(): void {
    this.#isAnswered = true;
    this.#brokenMs = undefined;
    this.#isTold = false;
  }

  /** Waits until the next retry. Rethrows `failure` if it is permanent or the retry time is used up. */
  async wait(failure: unknown): Promise<void> {
    const { note, signal } = this.#options;
    if (!this.#isAnswered || isFinal(failure) || signal.aborted) throw failure;
    this.#brokenMs ??= performance.now();
    const silenceMs = performance.now() - this.#brokenMs;
    if (silenceMs > BROKEN_MS_MAX) throw failure;
    if (silenceMs > BROKEN_MS_MAX / 10 && !this.#isTold) {
      this.#isTold = true;
      note?.('the server has stopped responding; retrying');
    }
    await pause(AGAIN_MS, undefined, { signal }).catch(() => {
      throw failure;
    });
  }
}

/** Whether every server would reject the request in the same way. */
function isFinal(failure: unknown): boolean {
  return !(failure instanceof CodedError) || isOfOneRequest(failure) || failure.code === 'unauthorized';
}

/** Wraps `ask` with retries. All attempts use the same request id, so they are idempotent. */
export function patient(ask: Ask, patience: Patience): Ask {
  return async (call, subject) => {
    const repeatable = { requestId: crypto.randomUUID(), ...call };
    for (;;) {
      try {
        const reply = await ask(repeatable, subject);
        patience.heard();
        return reply;
      } catch (cause) {
        await patience.wait(cause);
      }
    }
  };
}

interface Following {
  readonly client: Pick<Client, 'events'>;
  readonly patience: Patience;
  /** Also retry failures before the first event. By default they are thrown. */
  readonly retriesFirstEvent?: boolean;
}

/** Yields each event of a stream once, reconnecting and resuming if the connection drops or the server stops. */
export async function* unbroken(
  { client, patience, retriesFirstEvent = false }: Following,
  call: ClientCall,
): AsyncGenerator<ClientEvent> {
  let from = '';
  let hasBegun = false;
  for (;;) {
    let failure: unknown = new CodedError('no-leader', 'the server is shutting down: try another one');
    try {
      const place = from === '' || call.operation !== 'logs' ? {} : { from };
      for await (const event of client.events({ ...call, query: { ...call.query, ...place } })) {
        if (event.id !== '') from = event.id;
        // Every connection starts with a `run` event; yield only the first.
        const isKnown = hasBegun && event.text.startsWith('{"type":"run"');
        hasBegun = true;
        patience.heard();
        if (!isKnown) yield event;
        if (event.text.startsWith('{"type":"end"')) return;
      }
    } catch (cause) {
      if (!hasBegun && !retriesFirstEvent) throw cause;
      failure = cause;
    }
    await patience.wait(failure);
  }
}
