/** The conformance driver for the TypeScript library; see `../README.md`. */
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import {
  connect,
  type JobOptions,
  type KeyedSchedule,
  type Middleware,
  type RunSelector,
  type RunTypes,
  type WorkContext,
  type Worker,
} from '../../../src/client/connect.ts';
import { FakeCluster } from '../../../src/client/testing.ts';
import { onLines } from '../lines.ts';

interface Run {
  readonly payload: unknown;
  readonly priority?: number;
  readonly delay_ms?: number;
  readonly key?: string;
  readonly timeout_ms?: number;
  readonly retries?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly concurrency_key?: string;
  readonly request_id?: string;
  readonly type?: string;
  readonly retry?: object;
  readonly start_within_ms?: number;
  readonly expires_in_ms?: number;
}

interface Command {
  readonly id: number;
  readonly op: string;
  readonly queue: string;
  readonly retries?: number;
  readonly lease_ms?: number;
  readonly job: JobOptions;
  readonly run: Run & string;
  readonly runs: readonly Run[];
  readonly slots: number;
  readonly tags?: Readonly<Record<string, string>>;
  readonly timeout_ms?: number;
  readonly deadline_ms?: number;
  readonly pool?: readonly { readonly queue: string; readonly weight?: number }[];
  readonly schedule: KeyedSchedule;
  readonly schedules: readonly KeyedSchedule[];
  readonly key: string;
  readonly prefix: string;
  readonly selector: RunSelector;
  readonly verb:
    | 'find'
    | 'page'
    | 'payloads'
    | 'rows'
    | 'count'
    | 'groups'
    | 'cancel'
    | 'retry'
    | 'now'
    | 'discard'
    | 'delete';
  readonly fields?: object;
  readonly options: {
    readonly batch: string;
    readonly reason: string;
    readonly group: string;
    readonly only: 'delayed';
  };
  readonly follow_up?: { readonly job: string };
  readonly by?: string;
  readonly offset?: number;
  readonly limit?: number;
  readonly order?: 'newest' | 'oldest';
  readonly preview?: boolean;
  readonly as_scheduled?: boolean;
  readonly type?: string;
  readonly defaults?: Omit<Run, 'payload'>;
  readonly types?: readonly string[];
}

interface Task {
  readonly do?: string;
  readonly log?: string;
  readonly percent?: number;
  readonly text?: string;
  readonly wait?: boolean;
  readonly bytes: number;
  readonly ms: number;
  readonly message: string;
  readonly save?: readonly unknown[];
  readonly awaited?: boolean;
}

const middleware = process.env['MIDDLEWARE']?.split(' ').map(observer);
const fake = process.env['FAKE'] ? new FakeCluster() : undefined;
const carillon = fake
  ? fake.connect()
  : await connect(undefined, {
      note: (message) => emit({ event: 'warning', message }),
      ...(middleware && { middleware }),
    });
const workers = new Map<string, Worker>();
let release = (): void => {};
const released = new Promise<void>((resolve) => {
  release = resolve;
});

onLines(process.stdin, (line) => {
  const command = JSON.parse(line) as Command;
  void outcomeOf(execute(command)).then((outcome) => emit({ id: command.id, ...outcome }));
});
await once(process.stdin, 'end');
await carillon.close({ timeout: 0 });

async function select({ selector, verb, by, preview, as_scheduled, offset, limit, order }: Command): Promise<unknown> {
  const selection = carillon.runs(selector);
  if (verb === 'find') {
    const ids = [];
    for await (const { id } of selection.find()) ids.push(id);
    return ids;
  }
  if (verb === 'payloads') {
    const found = [];
    for await (const run of selection.find({ payloads: true })) found.push([run.payload, run.headers?.['tenant']]);
    return found;
  }
  if (verb === 'page') {
    const types = String(selector.type).split(',');
    const { items, total } = await carillon.runs({ ...selector, type: types }).page({ offset: 1, limit: 2 });
    return [total, ...items.map(({ id }) => id)];
  }
  if (verb === 'rows') {
    const { total, items } = await selection.page({ offset, limit, order, payloads: true });
    return [total, ...items.map(({ type = '', state, phase, payload }) => [type, state, phase, payload])];
  }
  if (verb === 'groups')
    return (await selection.count({ by })).groups.map((one) => [one.value ?? '', one.count, one.failed_attempts]);
  if (verb === 'count') {
    const { count, groups } = await selection.count({ by });
    return [count, groups[0]?.value, groups[0]?.count];
  }
  const reports: number[] = [];
  const { matched, changed, sample, open_failures, active_runs } = await selection[verb === 'now' ? 'runNow' : verb]({
    preview,
    asScheduled: as_scheduled,
    onProgress: (total) => reports.push(total.matched),
  });
  if (verb === 'delete') return [matched, changed, sample.length, open_failures, active_runs];
  return { matched, changed, sampled: sample.length, progress: reports.at(-1) };
}

async function manage(verb: string, { queue: name, options }: Command): Promise<unknown> {
  const queue = carillon.getQueue(name);
  if (verb === 'counts' || verb === 'failures' || verb === 'resume') return queue[verb]();
  if (verb === 'pause') return queue.pause(options);
  if (verb === 'purge') return (await queue.purge(options)).runs;
  if (verb === 'retry') return (await queue.retryFailures(options)).retried;
  const results = [];
  for await (const { result } of carillon.batchResults(options.batch)) results.push(result);
  return results;
}

async function execute(command: Command): Promise<unknown> {
  const queue = carillon.getQueue(command.queue);
  const deadline = command.deadline_ms === undefined ? {} : { signal: AbortSignal.timeout(command.deadline_ms) };
  const { type, defaults = {} } = command;
  const target = type === undefined ? queue : queue.types<RunTypes>({ [type]: optionsOf(defaults) }).type(type);
  const enqueue = (run: Run) =>
    target.enqueue(run.payload, { ...optionsOf(run), ...deadline, requestId: run.request_id });
  switch (command.op) {
    case 'queue':
      return void (await carillon.queue(queue.name, {
        retries: command.retries,
        lease: command.lease_ms,
        ...command.fields,
      }));
    case 'put_job':
      return void (await carillon.put(command.job));
    case 'enqueue':
      return enqueue(command.run);
    case 'enqueue_each':
      return Promise.all(command.runs.map((run) => outcomeOf(enqueue(run))));
    case 'enqueue_many':
      return queue.enqueueMany(
        command.runs.map((run) => ({ payload: run.payload, ...optionsOf(run) })),
        {
          // biome-ignore lint/suspicious/noThenProperty: its value is not a function
          ...(command.follow_up && { then: command.follow_up }),
        },
      );
    case 'result':
      return queue.result(command.run);
    case 'cancel':
      return queue.cancel(command.run);
    case 'schedule': {
      const { key, ...options } = command.schedule;
      return queue.schedule(key, options);
    }
    case 'schedule_many':
      return queue.scheduleMany(command.schedules);
    case 'schedules': {
      const listed = [];
      for await (const { key, schedule, timezone, payload } of queue.schedules({ prefix: command.prefix }))
        listed.push({ key, schedule, timezone, payload });
      return listed;
    }
    case 'unschedule':
      return queue.unschedule(command.key);
    case 'manage':
      return manage(command.verb, command);
    case 'runs':
      return select(command);
    case 'work': {
      const worker = startWorker(command);
      workers.set(queue.name, worker);
      void outcomeOf(worker.ended).then(({ error = null }) => emit({ event: 'ended', queue: queue.name, error }));
      return;
    }
    case 'set_slots':
      return workers.get(queue.name)?.setSlots(command.slots);
    case 'close':
      return workers.get(queue.name)?.close(command.timeout_ms === undefined ? {} : { timeout: command.timeout_ms });
    case 'drain':
      return void (await fake?.drain());
    case 'release':
      return release();
    default:
      throw new Error(`unknown command ${command.op}`);
  }
}

function startWorker({ queue: name, slots, tags = {}, pool, types }: Command): Worker {
  const [queue, options] = [carillon.getQueue(name), { slots, tags }];
  if (pool !== undefined)
    return carillon.workMany(
      pool.map((member) => ({ ...member, handler: handle })),
      options,
    );
  if (types === undefined) return queue.work(handle, options);
  const declared = Object.fromEntries(types.filter((type) => type !== '').map((type) => [type, { handler: handle }]));
  return queue.types(declared).work({ ...options, untyped: types.includes('') ? handle : undefined });
}

function optionsOf(run: Omit<Run, 'payload'>) {
  const { delay_ms: delay, key, concurrency_key, timeout_ms: timeout, priority, retries, headers } = run;
  const { type, retry, start_within_ms: start_within, expires_in_ms: expires_in } = run;
  return {
    delay,
    key,
    priority,
    concurrency_key,
    attempt_timeout: timeout,
    retries,
    ...(headers && { headers }),
    type,
    retry,
    start_within,
    expires_in,
  };
}

function observer(name: string): Middleware {
  return {
    enqueue({ options }, next) {
      options.headers['path'] += ` ${name}`;
      options.attempt_timeout = '45s';
      options.retries = 1;
      return next();
    },
    handle: ({ run, headers, timeout, retries, isLastAttempt: last }, next) =>
      next().catch((error: Error) => {
        const cause = (error.cause as Error | undefined)?.message;
        emit({ event: 'caught', name, run, path: headers?.['path'], timeout_ms: timeout, retries, last, cause });
        throw error;
      }),
  };
}

async function handle(payload: unknown, context: WorkContext): Promise<unknown> {
  const { job: queue, run, attempt } = context;
  emit({
    event: 'started',
    queue,
    run,
    attempt,
    omitted: context.parents?.some((parent) => parent.result_omitted) ?? false,
    type: context.type ?? '',
    checkpoint: context.checkpoint ?? null,
    retries_used: context.retriesUsed,
    enqueued_ms: context.enqueuedAt?.getTime(),
  });
  const task = Object(payload) as Task;
  if (task.save !== undefined && attempt === 1) {
    for (const value of task.save) {
      const saved = context.save?.(value);
      if (task.awaited) await saved;
    }
    emit({ event: 'saved', run });
  }
  switch (task.do) {
    case 'wait':
      if (task.log !== undefined) context.log(task.log);
      if (task.percent !== undefined) context.progress(task.percent, task.text);
      await waitForRelease(context);
      return 'released';
    case 'batch':
      return context.batch?.id;
    case 'headers':
      return context.headers;
    case 'big':
      if (task.wait) await waitForRelease(context);
      return 'x'.repeat(task.bytes);
    case 'unserializable': {
      const cycle: unknown[] = [];
      cycle.push(cycle);
      return cycle;
    }
    case 'snooze':
      return attempt === 1 ? context.snooze(task.ms) : attempt;
    case 'exact':
      return attempt === 1 ? context.fail(task.message, { retry: task.ms, exact: true }) : attempt;
    case 'throw':
      if (attempt === 1) throw new Error(task.message);
      return attempt;
    case 'wrap':
      throw new Error('wrapped', { cause: new Error(task.message) });
    case 'fail':
      return context.fail(task.message, { retry: false });
    case 'panic':
      throw task.message;
    case 'block':
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, task.ms);
      return 'unblocked';
    default:
      return payload;
  }
}

async function waitForRelease({ job: queue, run, signal }: WorkContext): Promise<void> {
  if (!signal.aborted) await Promise.race([released, once(signal, 'abort')]);
  if (signal.aborted) emit({ event: 'aborted', queue, run, reason: signal.reason.reason });
  signal.throwIfAborted();
}

async function outcomeOf(promise: Promise<unknown>): Promise<{ value?: unknown; error?: object }> {
  try {
    return { value: (await promise) ?? null };
  } catch (error) {
    const { code, name, message, state } = error as Error & { readonly code?: string; readonly state?: string };
    return { error: { code: code ?? name, message, state } };
  }
}

/** Synchronous, because a handler may block the thread next. */
function emit(line: object): void {
  const bytes = Buffer.from(`${JSON.stringify(line)}\n`);
  for (let written = 0; written < bytes.length;) {
    try {
      written += writeSync(1, bytes, written);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
    }
  }
}
