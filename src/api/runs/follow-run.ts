/** The `logs` operation: merges the output of all attempts of a run into one resumable event stream. */

import type { Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { parseAttemptId } from '../../jobs/ids.ts';
import { JOB_DEFAULTS } from '../../jobs/job-fields.ts';
import { isFinished } from '../../jobs/run.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import type { AttemptView } from '../../scheduler/state/model/views.ts';
import { problem } from '../problem.ts';
import { type LogsQuery, readLogsQuery } from '../query.ts';
import { LOGS_END } from '../query-parsers.ts';
import type { ApiContext, ApiRequest, ApiResponse, StreamEvent } from '../request.ts';
import { isOpen, writeRun } from '../view-json.ts';
import { type AttemptEvent, followAttempt } from './follow-attempt.ts';
import { unknownRun } from './unknown-run.ts';

const POLL_MS = 500;
/** Poll interval while an attempt is running; its end triggers an immediate poll. */
const SLOW_POLL_MS = 2_500;
/** Heartbeat interval, which keeps clients and proxies from timing out. */
const HEARTBEAT_MS = 5_000;
/** Limit per stream, because each event ID holds an offset for every attempt. */
const EXECUTIONS_MAX = 100;

export async function getLogs(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const query = readLogsQuery(request.query);
  const found = await context.backend.runs.get(request.id);
  if (found === undefined) throw await unknownRun(context, request.id);
  if (query.isOver) return { status: 204, headers: {}, body: null, events: nothing() };
  const { waiting } = context;
  if (waiting.count >= waiting.countMax) {
    return problem('overloaded', `${waiting.countMax} requests are already waiting for runs: try again`);
  }
  const count = found.executions.filter((view) => matchesNode(view, query)).length;
  if (count > EXECUTIONS_MAX) {
    const detail = `the run has ${count} attempts, but at most ${EXECUTIONS_MAX} can be shown together: specify a node`;
    throw new CodedError('too-large', detail);
  }
  const events = counted(context, followRun(context, found, query));
  return { status: 200, headers: {}, body: null, events, hasText: true };
}

async function* nothing(): AsyncGenerator<never> {}

async function* counted<Value>({ waiting }: ApiContext, events: AsyncGenerator<Value>): AsyncGenerator<Value> {
  waiting.count += 1;
  try {
    yield* events;
  } finally {
    waiting.count -= 1;
  }
}

interface Step {
  readonly view: AttemptView;
  readonly source: AsyncGenerator<AttemptEvent>;
  readonly result: IteratorResult<AttemptEvent, void>;
}

async function* followRun(context: ApiContext, first: FinishedRun, query: LogsQuery): AsyncGenerator<StreamEvent> {
  const { backend, clock } = context;
  const { isFollowing } = query;
  const offsets = new Map(query.from);
  const sources = new Map<string, AsyncGenerator<AttemptEvent>>();
  const completions = new CompletionQueue<Step | null>();
  /** Active attempts. Each has one outstanding read. */
  let runningCount = 0;
  const withCursor = ({ event, next }: AttemptEvent, view: AttemptView): StreamEvent => {
    offsets.set(offsetKey(view), next ?? 'end');
    return { id: [...offsets].map(([key, offset]) => `${key}:${offset}`).join(','), event };
  };
  const step = (view: AttemptView, source: AsyncGenerator<AttemptEvent>): void =>
    completions.wait(source.next().then((result) => ({ view, source, result })));
  const schedulePoll = (): Timer =>
    clock.after(runningCount === 0 ? POLL_MS : SLOW_POLL_MS, () => completions.put(null));

  let { run, executions: attempts } = first;
  const { keepOutputBytes, streams } = first.job?.job ?? JOB_DEFAULTS;
  const isOnNode = keepOutputBytes > JOB_DEFAULTS.keepOutputBytes || streams === 'split';
  let lastEventMs = clock.monotonic();
  let pollTimer: Timer | undefined;
  try {
    yield { id: '', event: { type: 'run', run: writeRun(run) } };
    for (;;) {
      for (const view of attempts) {
        const from = offsets.get(offsetKey(view)) ?? 0;
        if (sources.has(view.id) || from === 'end' || !matchesNode(view, query)) continue;
        const source = followAttempt(context, view, { from, isFollowing, isOnNode });
        sources.set(view.id, source);
        // Finished attempts are streamed one after another; active ones are interleaved.
        if (isOpen(view.state)) {
          runningCount += 1;
          step(view, source);
        } else for await (const event of source) yield withCursor(event, view);
      }
      if (runningCount === 0 && (!isFollowing || isFinished(run.state))) break;
      pollTimer?.cancel();
      pollTimer = schedulePoll();
      let next = await completions.next();
      for (; next !== null && next.result.done !== true; next = await completions.next()) {
        step(next.view, next.source);
        lastEventMs = clock.monotonic();
        yield withCursor(next.result.value, next.view);
      }
      if (next !== null) runningCount -= 1;
      if (clock.monotonic() - lastEventMs >= HEARTBEAT_MS) {
        lastEventMs = clock.monotonic();
        yield null;
      }
      const newest = await backend.runs.get(run.id);
      // The job was deleted, so the run's outcome will never be known.
      if (newest === undefined) break;
      ({ run, executions: attempts } = newest);
    }
    yield { id: isFinished(run.state) ? LOGS_END : '', event: { type: 'end', run: writeRun(run) } };
  } finally {
    pollTimer?.cancel();
    for (const source of sources.values()) void source.return(undefined).catch(() => {});
  }
}

function matchesNode({ node, nodeName }: AttemptView, query: LogsQuery): boolean {
  return query.node === null || query.node === nodeName || query.node === node;
}

/** `target-attempt`, kept short because it appears in every event ID. */
function offsetKey({ id }: AttemptView): string {
  const { ordinal = 0, attempt = 1 } = parseAttemptId(id) ?? {};
  return `${ordinal}-${attempt}`;
}

/**
 * Yields the results of many promises in completion order. Calling `Promise.race` in a loop would leak a reaction on
 * every pending promise, and some stay pending for hours.
 */
export class CompletionQueue<Value> {
  readonly #settled: (() => Value)[] = [];
  #wake = (): void => {};

  wait(promise: Promise<Value>): void {
    promise.then(
      (value) => this.#add(() => value),
      (error: unknown) =>
        this.#add(() => {
          throw error;
        }),
    );
  }

  put(value: Value): void {
    this.#add(() => value);
  }

  /** Rejects if the next settled promise rejected. */
  async next(): Promise<Value> {
    for (;;) {
      const take = this.#settled.shift();
      if (take !== undefined) return take();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  #add(take: () => Value): void {
    this.#settled.push(take);
    this.#wake();
  }
}
