/** The `logs` operation: streams a run's output, with `follow` until the run finishes. */
import { CodedError, noSuch } from '../base/errors.ts';
import type { Timer } from '../base/time.ts';
import { parseExecutionId } from '../jobs/ids.ts';
import { JOB_DEFAULTS } from '../jobs/job-fields.ts';
import { isFinished } from '../jobs/run.ts';
import type { FinishedRun } from '../scheduler/state/intent.ts';
import type { ExecutionView } from '../scheduler/state/views.ts';
import type { Answer, AnswerEvent, ApiContext, Call } from './call.ts';
import { followExecution, type PlacedEvent } from './follow-execution.ts';
import { shorten } from './json-text.ts';
import { problem } from './problem.ts';
import { type LogsQuery, readLogsQuery } from './query.ts';
import { LOGS_END } from './query-kinds.ts';
import { isOpen, writeRun } from './views-json.ts';

/** Poll interval for new attempts and for the end of the run. */
const LOOK_MS = 500;
/** Poll interval while an attempt is running; its end triggers an immediate poll. */
const CALM_LOOK_MS = 2_500;
/** Heartbeat interval, which keeps clients and proxies from timing out. */
const BEAT_MS = 5_000;
/** Limit per stream, because each event ID holds an offset for every execution. */
const EXECUTIONS_MAX = 100;

export async function getLogs(context: ApiContext, call: Call): Promise<Answer> {
  const query = readLogsQuery(call.query);
  const found = await context.backend.run(call.id);
  if (found === undefined) throw new CodedError('not-found', noSuch('run', shorten(call.id, 78)));
  if (query.isOver) return { status: 204, headers: {}, body: null, events: nothing() };
  const { waiting } = context;
  if (waiting.count >= waiting.countMax) {
    return problem('overloaded', `${waiting.countMax} requests are already waiting for runs: try again`);
  }
  const count = found.executions.filter((view) => isMeant(view, query)).length;
  if (count > EXECUTIONS_MAX) {
    const detail = `the run has ${count} executions, but at most ${EXECUTIONS_MAX} can be shown together: specify a node`;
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

/** The next event of one execution. */
interface Step {
  readonly view: ExecutionView;
  readonly source: AsyncGenerator<PlacedEvent>;
  readonly result: IteratorResult<PlacedEvent, void>;
}

async function* followRun(context: ApiContext, first: FinishedRun, query: LogsQuery): AsyncGenerator<AnswerEvent> {
  const { backend, clock } = context;
  const { isFollowing } = query;
  const places = new Map(query.from);
  const sources = new Map<string, AsyncGenerator<PlacedEvent>>();
  const coming = new FirstCome<Step | null>();
  /** Active executions. Each has one outstanding read. */
  let runningCount = 0;
  const told = ({ event, next }: PlacedEvent, view: ExecutionView): AnswerEvent => {
    places.set(placeOf(view), next ?? 'end');
    return { id: [...places].map(([place, offset]) => `${place}:${offset}`).join(','), event };
  };
  const step = (view: ExecutionView, source: AsyncGenerator<PlacedEvent>): void =>
    coming.wait(source.next().then((result) => ({ view, source, result })));
  const lookLater = (): Timer => clock.after(runningCount === 0 ? LOOK_MS : CALM_LOOK_MS, () => coming.put(null));

  let { run, executions } = first;
  const { keepOutputBytes, streams } = first.job?.job ?? JOB_DEFAULTS;
  const isOnNode = keepOutputBytes > JOB_DEFAULTS.keepOutputBytes || streams === 'split';
  let heardMs = clock.monotonic();
  let look: Timer | undefined;
  try {
    yield { id: '', event: { type: 'run', run: writeRun(run) } };
    for (;;) {
      for (const view of executions) {
        const from = places.get(placeOf(view)) ?? 0;
        if (sources.has(view.id) || from === 'end' || !isMeant(view, query)) continue;
        const source = followExecution(context, view, { from, isFollowing, isOnNode });
        sources.set(view.id, source);
        // Finished executions are streamed one after another; active ones are interleaved.
        if (isOpen(view.state)) {
          runningCount += 1;
          step(view, source);
        } else for await (const event of source) yield told(event, view);
      }
      if (runningCount === 0 && (!isFollowing || isFinished(run.state))) break;
      look?.cancel();
      look = lookLater();
      let next = await coming.next();
      for (; next !== null && next.result.done !== true; next = await coming.next()) {
        step(next.view, next.source);
        heardMs = clock.monotonic();
        yield told(next.result.value, next.view);
      }
      if (next !== null) runningCount -= 1;
      if (clock.monotonic() - heardMs >= BEAT_MS) {
        heardMs = clock.monotonic();
        yield null;
      }
      const newest = await backend.run(run.id);
      // The job was deleted, so the run's outcome will never be known.
      if (newest === undefined) break;
      ({ run, executions } = newest);
    }
    yield { id: isFinished(run.state) ? LOGS_END : '', event: { type: 'end', run: writeRun(run) } };
  } finally {
    look?.cancel();
    for (const source of sources.values()) void source.return(undefined).catch(() => {});
  }
}

function isMeant({ node, nodeName }: ExecutionView, query: LogsQuery): boolean {
  return query.node === null || query.node === nodeName || query.node === node;
}

/** `target-attempt`, kept short because it appears in every event ID. */
function placeOf({ id }: ExecutionView): string {
  const { ordinal = 0, attempt = 1 } = parseExecutionId(id) ?? {};
  return `${ordinal}-${attempt}`;
}

/**
 * Yields the results of many promises in completion order. Calling `Promise.race` in a loop would leak a reaction on
 * every pending promise, and some stay pending for hours.
 */
export class FirstCome<Value> {
  readonly #come: (() => Value)[] = [];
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
      const take = this.#come.shift();
      if (take !== undefined) return take();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  #add(take: () => Value): void {
    this.#come.push(take);
    this.#wake();
  }
}
