/** Streams a run's output, resuming where it left off if the connection drops. */
import { useEffect, useState } from 'react';
import type { LogEvent } from '../../src/api/runs/schemas.ts';
import { ApiError, encodeSegment, fetchResponse, query } from '../api/client.ts';
import { eventsOf } from '../api/server-sent-events.ts';
import { OutputBuffer, type OutputSnapshot } from './output-buffer.ts';

/** Output is rendered in batches at this interval. */
const RENDER_MS = 100;
const RETRY_MS = 1_000;

/** Returns the output by execution ID, optionally for one node only. Undefined until the first event arrives. */
export function useLogs(run: string, node?: string): ReadonlyMap<string, OutputSnapshot> | undefined {
  const [shown, setShown] = useState<ReadonlyMap<string, OutputSnapshot>>();
  useEffect(() => {
    const printed = new Map<string, OutputBuffer>();
    const cursor: Cursor = { node, from: '', isOver: false };
    let isNew = false;
    let stop = new AbortController();
    const timer = setInterval(() => {
      if (isNew) setShown(new Map([...printed].map(([execution, output]) => [execution, output.now])));
      isNew = false;
    }, RENDER_MS);
    const onEvent = (event: LogEvent) => {
      isNew = true;
      if (!('execution' in event)) return;
      const output = printed.get(event.execution) ?? new OutputBuffer();
      printed.set(event.execution, output);
      if (event.type === 'output') output.add(event.text);
      if (event.type === 'gap') output.miss(event.bytes);
    };
    // Browsers allow six connections per server across all tabs, so hidden tabs disconnect.
    const reconnect = () => {
      stop.abort();
      stop = new AbortController();
      if (!document.hidden) void follow(run, cursor, stop.signal, onEvent);
    };
    reconnect();
    document.addEventListener('visibilitychange', reconnect);
    return () => {
      document.removeEventListener('visibilitychange', reconnect);
      stop.abort();
      clearInterval(timer);
    };
  }, [run, node]);
  return shown;
}

interface Cursor {
  readonly node: string | undefined;
  from: string;
  isOver: boolean;
}

async function follow(
  run: string,
  cursor: Cursor,
  signal: AbortSignal,
  onEvent: (event: LogEvent) => void,
): Promise<void> {
  while (!signal.aborted && !cursor.isOver) {
    try {
      const path = `/v1/runs/${encodeSegment(run)}/logs${query({ follow: 'true', node: cursor.node, from: cursor.from })}`;
      const { body } = await fetchResponse(path, { signal });
      for await (const { id, event } of eventsOf<LogEvent>(body)) {
        if (signal.aborted) return;
        onEvent(event);
        cursor.from = id || cursor.from;
        cursor.isOver = event.type === 'end';
      }
    } catch (error) {
      // Client errors are permanent, except for 429 (too many readers).
      if (error instanceof ApiError && error.status < 500 && error.status !== 429) return;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}
