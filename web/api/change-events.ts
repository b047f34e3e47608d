/** Subscribes to the server's change events over one connection per tab. */
import type { ChangeEvent } from '../../src/api/cluster/schemas.ts';
import { ApiError, fetchResponse } from './client.ts';
import { eventsOf } from './server-sent-events.ts';
import { authEvents } from './token-store.ts';

/** Responses at `index` or later include the change. */
export type ChangeListener = (change: ChangeEvent, index: number) => void;

const RETRY_MS = 1_000;
const RETRY_MS_MAX = 60_000;

let isOpen = false;

export function hasEvents(): boolean {
  return isOpen;
}

/**
 * Subscribes for the lifetime of the tab. The first event of every connection reports that everything has changed.
 * `onLost` is called when the connection drops.
 */
export function followEvents(onChange: ChangeListener, onLost: () => void): void {
  let stop = new AbortController();
  // Browsers allow six connections per server across all tabs, so hidden tabs disconnect.
  const reconnect = () => {
    stop.abort();
    stop = new AbortController();
    isOpen = false;
    if (!document.hidden) void follow(stop.signal, onChange, onLost);
  };
  reconnect();
  document.addEventListener('visibilitychange', reconnect);
  authEvents.addEventListener('changed', reconnect);
}

async function follow(signal: AbortSignal, onChange: ChangeListener, onLost: () => void): Promise<void> {
  for (let pauseMs = RETRY_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
    try {
      const { body } = await fetchResponse('/v1/events', { signal });
      for await (const { id, event } of eventsOf<ChangeEvent>(body)) {
        if (signal.aborted) return;
        isOpen = true;
        pauseMs = RETRY_MS;
        onChange(event, Number(id));
      }
    } catch (error) {
      // Do not retry a rejected token: the server records every failed attempt.
      if (error instanceof ApiError && error.status === 401) return;
    }
    if (signal.aborted) return;
    if (isOpen) {
      isOpen = false;
      onLost();
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    if (signal.aborted) return;
  }
}
