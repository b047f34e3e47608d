/** A child of the worker command: loads the application, and runs the attempts that the supervisor sends. */
import { pathToFileURL } from 'node:url';
import { Worker as Thread } from 'node:worker_threads';
import { messageOf } from '../../base/errors.ts';
import { oncePerKind } from '../warnings.ts';
import { Attempt } from '../work/attempt.ts';
import { describeError } from '../work/describe-error.ts';
import { type LoadedWorker, readDefinition } from './definition.ts';
import { killDescendants, MARKER_VARIABLE } from './descendants.ts';
import { findLoader, LOADER_ADVICE, mayNeedLoader } from './development.ts';
import { type FromChild, PULSE_MS, type ToChild } from './messages.ts';
import { RelayedCheckpoints } from './relayed-checkpoints.ts';

/** A full standard error must not keep an orphan alive. */
const LAST_LINE_MS = 250;
/** Kills the process tree once the supervisor is gone. It needs its own thread, because a handler may never yield. */
const ORPHAN_CHECK = `
const { workerData: { supervisor, marker } } = require('node:worker_threads');
setInterval(() => {
  if (process.ppid === supervisor) return;
  const die = () => process.kill(-process.pid, 'SIGKILL');
  let report;
  try {
    report = (${killDescendants})(marker, process.pid, false);
  } finally {
    if (report === undefined) die();
  }
  setTimeout(die, ${LAST_LINE_MS});
  require('node:fs').write(2, 'carillon-worker: ' + report + '\\n', die);
}, ${PULSE_MS});`;
/** A write's callback needs the event loop, so a handler that logs without yielding accumulates them. */
const UNWRITTEN_MAX = 10_000;

export async function serveSupervisor(supervisor: number, path: string): Promise<void> {
  // Service managers signal all processes, but it is for the supervisor to decide when handlers stop.
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => {});
  const marker = `${MARKER_VARIABLE}=${process.env[MARKER_VARIABLE]}`;
  new Thread(ORPHAN_CHECK, { eval: true, execArgv: [], env: {}, workerData: { supervisor, marker } });
  const module = await import(pathToFileURL(path).href).catch((error: unknown) => onImportFailure(path, error));
  try {
    new Child(readDefinition(module)).listen();
  } catch (error) {
    exitWith(`${path}: ${messageOf(error)}`);
  }
}

/** Node gets the first try, because a loader rejects some modules that Node runs, such as with a top-level `await`. */
async function onImportFailure(path: string, error: unknown): Promise<never> {
  if (!mayNeedLoader(path, error)) exitWith(error);
  const loader = findLoader(path);
  if (loader === undefined) exitWith(`${describeError(error)}\ncarillon-worker: ${LOADER_ADVICE}`);
  if (process.execArgv.includes(loader)) exitWith(error);
  await new Promise((resolve) => process.send?.({ carillon: 'needs-loader', loader } satisfies FromChild, resolve));
  process.exit(1);
}

class Child {
  readonly #worker: LoadedWorker;
  readonly #running = new Map<string, Attempt>();
  /** While the channel is congested, updates wait in their attempts, whose buffers are bounded. */
  readonly #changed = new Set<Attempt>();
  readonly #checkpoints = new RelayedCheckpoints((message) => this.#send(message));
  #isCongested = false;
  #unwritten = 0;

  constructor(worker: LoadedWorker) {
    this.#worker = worker;
  }

  listen(): void {
    process.on('message', (message) => this.#receive(message as ToChild));
    process.on('uncaughtExceptionMonitor', (error) => {
      if (process.listenerCount('uncaughtException') > 0) return;
      for (const attempt of this.#running.values()) attempt.update({ output: `${describeError(error)}\n` });
    });
    this.#send({ carillon: 'ready', settings: this.#worker.settings });
    setInterval(() => this.#isCongested || this.#send({ carillon: 'pulse' }), PULSE_MS);
  }

  #receive(message: ToChild): void {
    switch (message.carillon) {
      case 'start': {
        const attempt: Attempt = new Attempt(message.spec, this.#onChange, this.#onWarning, ({ execution }) =>
          this.#checkpoints.open(execution, () => this.#onStaged(attempt)),
        );
        this.#running.set(attempt.execution, attempt);
        return void attempt.run(this.#worker.work, message.spec, this.#onException);
      }
      case 'abort':
        return this.#running.get(message.execution)?.abort(message.reason, message.isHandedBack);
      case 'flushed':
        return this.#checkpoints.onFlushed(message);
      case 'exit':
        return void this.#exit().catch(exitWith);
    }
  }

  readonly #onWarning = oncePerKind((text) => console.error(`carillon-worker: ${text}`));

  readonly #onException = (text: string): void => {
    if (this.#worker.logErrors) console.error(`carillon-worker: ${text}`);
  };

  /** Sends at once, so that the last lines before a crash or an endless loop arrive. */
  readonly #onChange = (attempt: Attempt): void => {
    if (this.#running.has(attempt.execution)) this.#changed.add(attempt);
    this.#flush();
  };

  #onStaged(attempt: Attempt): void {
    if (attempt.end === null) this.#onChange(attempt);
    else this.#checkpoints.takeUnsent(attempt.execution);
  }

  #flush(): void {
    for (const attempt of this.#changed) {
      if (this.#isCongested) return;
      const { execution, output, progress, end } = attempt;
      this.#changed.delete(attempt);
      attempt.output = '';
      attempt.progress = null;
      if (end !== null) this.#running.delete(execution);
      const memoryBytes = end === null ? 0 : process.memoryUsage.rss();
      const checkpoint = this.#checkpoints.takeUnsent(execution);
      this.#send({ carillon: 'update', execution, output, progress, checkpoint, end, memoryBytes });
    }
  }

  #send(message: FromChild): void {
    this.#unwritten += 1;
    this.#isCongested = process.send?.(message, this.#onWritten) === false || this.#unwritten >= UNWRITTEN_MAX;
  }

  readonly #onWritten = (): void => {
    this.#unwritten -= 1;
    if (this.#unwritten > 0) return;
    this.#isCongested = false;
    this.#flush();
  };

  async #exit(): Promise<void> {
    await this.#worker.onExit?.();
    for (const stream of [process.stdout, process.stderr]) await new Promise((resolve) => stream.write('', resolve));
    process.exit(0);
  }
}

function exitWith(error: unknown): never {
  console.error(error);
  process.exit(1);
}
