/** Reads server-sent events from a `fetch` body, because `EventSource` cannot send a token. */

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
  let rest = '';
  try {
    for (;;) {
      const silence = setTimeout(() => void reader.cancel().catch(() => undefined), SILENCE_MS);
      const { done, value } = await reader.read().finally(() => clearTimeout(silence));
      if (done) return;
      const blocks = (rest + value).split('\n\n');
      rest = blocks.pop() ?? '';
      for (const block of blocks) {
        // Not a regular expression, which would also end a line at a U+2028 in the data.
        const lines = block.split('\n');
        const fieldOf = (name: string) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
        const data = fieldOf('data');
        if (data !== undefined) yield { id: fieldOf('id') ?? '', event: JSON.parse(data) as Event };
      }
    }
  } finally {
    await reader.cancel().catch(() => undefined);
  }
}
