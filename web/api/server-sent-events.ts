/** Reads server-sent events from a `fetch` body, because `EventSource` cannot send a token. */
import { createParser } from 'eventsource-parser';

export interface ServerEvent<Event> {
  readonly id: string;
  readonly event: Event;
}

/** The server sends a keep-alive at least every 10 s. */
const SILENCE_MS = 20_000;

/** Ends when the connection closes or has been silent for too long. */
export async function* eventsOf<Event>(body: Response['body']): AsyncGenerator<ServerEvent<Event>> {
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream() as ReadableWritablePair<string, Uint8Array>).getReader();
  const events: ServerEvent<Event>[] = [];
  const parser = createParser({
    onEvent: ({ id = '', data }) => events.push({ id, event: JSON.parse(data) as Event }),
  });
  try {
    for (;;) {
      const silence = setTimeout(() => void reader.cancel().catch(() => undefined), SILENCE_MS);
      const { done, value } = await reader.read().finally(() => clearTimeout(silence));
      if (done) return;
      parser.feed(value);
      yield* events.splice(0);
    }
  } finally {
    await reader.cancel().catch(() => undefined);
  }
}
