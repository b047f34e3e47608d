/** Streams a run's output, resuming where it left off if the connection drops. */
import { useEffect, useState } from 'react';
import type { LogEvent } from '../src/api/rows/run-answers.ts';
import { open, part, query, Refusal } from './api.ts';
import { type Printed, PrintedOutput } from './printed.ts';
import { eventsOf } from './server-events.ts';

/** Output is rendered in batches at this interval. */
const DRAW_MS = 100;
const RETRY_MS = 1_000;

/** Returns the output by execution ID, optionally for one node only. Undefined until the first event arrives. */
export function useLogs(run: string, node?: string): ReadonlyMap<string, Printed> | undefined {
  const [shown, setShown] = useState<ReadonlyMap<string, Printed>>();
  useEffect(() => {
    const printed = new Map<string, PrintedOutput>();
    const place: Place = { node, from: '', isOver: false };
    let isNew = false;
    let stop = new AbortController();
    const timer = setInterval(() => {
      if (isNew) setShown(new Map([...printed].map(([execution, output]) => [execution, output.now])));
      isNew = false;
    }, DRAW_MS);
    const tell = (event: LogEvent) => {
      isNew = true;
      if (!('execution' in event)) return;
      const output = printed.get(event.execution) ?? new PrintedOutput();
      printed.set(event.execution, output);
      if (event.type === 'output') output.add(event.text);
      if (event.type === 'gap') output.miss(event.bytes);
    };
    // Browsers allow six connections per server across all tabs, so hidden tabs disconnect.
    const look = () => {
      stop.abort();
      stop = new AbortController();
      if (!document.hidden) void follow(run, place, stop.signal, tell);
    };
    look();
    document.addEventListener('visibilitychange', look);
    return () => {
      document.removeEventListener('visibilitychange', look);
      stop.abort();
      clearInterval(timer);
    };
  }, [run, node]);
  return shown;
}

/** The position to resume from. */
interface Place {
  readonly node: string | undefined;
  from: string;
  isOver: boolean;
}

async function follow(run: string, place: Place, signal: AbortSignal, tell: (event: LogEvent) => void): Promise<void> {
  while (!signal.aborted && !place.isOver) {
    try {
      const path = `/v1/runs/${part(run)}/logs${query({ follow: 'true', node: place.node, from: place.from })}`;
      const { body } = await open(path, { signal });
      for await (const { id, event } of eventsOf<LogEvent>(body)) {
        if (signal.aborted) return;
        tell(event);
        place.from = id || place.from;
        place.isOver = event.type === 'end';
      }
    } catch (error) {
      // Client errors are permanent, except for 429 (too many readers).
      if (error instanceof Refusal && error.status < 500 && error.status !== 429) return;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}
