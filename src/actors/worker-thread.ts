/** Starts, supervises and stops a worker thread that runs its own actor system. */

import { setFlagsFromString } from 'node:v8';
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { CodedError } from '../base/errors.ts';
import { HEAP_GROWTH_PERCENT } from '../base/process/heap-growth.ts';
import { systemHeap } from '../base/process/system-v8.ts';
import { describeError } from './ask.ts';
import { ThreadControl } from './comlink-control.ts';
import type { ActorSystem } from './system.ts';
import type { StopProcessNotice, ThreadData } from './thread-entry.ts';
import { type LinkBatch, ThreadLink } from './thread-link.ts';

const START_DEADLINE_MS = 30_000;
const STOP_DEADLINE_MS = 30_000;
/** A thread that has not exited this long after stopping its actors is terminated. */
const EXIT_GRACE_MS = 5_000;
/** Limits V8's young generation. Node would otherwise let more than 130 MB of short-lived garbage accumulate. */
const YOUNG_GENERATION_MIB = 8;

export interface WorkerThreadOptions<Config> {
  /** The thread's name, which prefixes its actors' addresses. */
  readonly name: string;
  /** A `.worker.js` file that calls `serveThread`. */
  readonly entry: URL;
  /** Must be plain, cloneable data. */
  readonly config: Config;
  readonly system: ActorSystem;
  /** Called when the thread has died or one of its actors has failed, so the process must exit. */
  readonly onStopProcess: (error: unknown, address: string) => void;
  /** Default 30 s. */
  readonly startDeadlineMs?: number;
  /** A worker that is already loading `entry`. By default, a new one is started. */
  readonly worker?: ThreadWorker;
}

export interface ThreadWorker {
  readonly worker: Worker;
  readonly link: MessagePort;
  readonly control: MessagePort;
}

/** Starts loading the thread's code. The thread does not keep the process alive until a `WorkerThread` adopts it. */
export function startThreadWorker({
  name,
  entry,
  peer,
}: Pick<ThreadData, 'peer'> & { name: string; entry: URL }): ThreadWorker {
  const link = new MessageChannel();
  const control = new MessageChannel();
  const data: ThreadData = { thread: name, peer, linkPort: link.port2, controlPort: control.port2 };
  systemHeap.setGrowth(HEAP_GROWTH_PERCENT);
  // A small young generation is collected in 1 or 2 ms, so waking V8's helper threads costs more than it saves.
  setFlagsFromString('--no-parallel-scavenge');
  // Otherwise full collections drop the shapes of short-lived objects, and with them the optimised code that uses them.
  setFlagsFromString('--retain-maps-for-n-gc=1000');
  const worker = new Worker(entry, {
    name,
    workerData: data,
    transferList: [link.port2, control.port2],
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB },
  });
  worker.unref();
  return { worker, link: link.port1, control: control.port1 };
}

/** The parent's handle to a worker thread. If the thread dies, pending calls fail and the process must exit. */
export class WorkerThread<Config> {
  readonly name: string;
  readonly link: ThreadLink;
  readonly #options: WorkerThreadOptions<Config>;
  readonly #worker: Worker;
  readonly #control: ThreadControl<Config>;
  readonly #exited: Promise<void>;
  /** While true, an exit is reported by `start` or `stop` rather than as a crash. */
  #isExpectedToEnd = true;
  #hasEnded = false;
  #error: unknown;

  constructor(options: WorkerThreadOptions<Config>) {
    const { name, entry, system } = options;
    const { worker, link, control } = options.worker ?? startThreadWorker({ name, entry, peer: system.thread });
    worker.ref();
    this.name = name;
    this.#options = options;
    this.link = new ThreadLink({ system, peer: name, port: link });
    this.#control = new ThreadControl<Config>({ thread: name, clock: system.clock, port: control });
    this.#worker = worker;
    /** Delivers the thread's last messages, which its exit event may overtake. */
    const drainPort = (): void => {
      for (let left = receiveMessageOnPort(link); left !== undefined; left = receiveMessageOnPort(link)) {
        this.link.receive(left.message as LinkBatch);
      }
    };
    this.#exited = new Promise((resolve) => {
      this.#worker.once('exit', (exitCode) => {
        drainPort();
        this.#ended(this.#error ?? `exit code ${exitCode}`);
        control.close();
        resolve();
      });
    });
    this.#worker.on('error', (error) => {
      this.#error = error;
    });
    // An actor has failed and the thread is halted, so treat it as ended.
    this.#worker.on('message', (notice: StopProcessNotice) => {
      drainPort();
      this.#ended(new CodedError(notice.code, notice.message), notice.address);
    });
    this.link.listen();
  }

  /** Resolves when the thread's `start` handler has finished. Throws a `CodedError` if it fails. */
  async start(): Promise<void> {
    const { config, startDeadlineMs = START_DEADLINE_MS } = this.#options;
    try {
      await this.#control.start(config, startDeadlineMs);
      this.#isExpectedToEnd = false;
    } catch (error) {
      await this.#worker.terminate();
      throw error;
    }
  }

  async stop(): Promise<void> {
    if (this.#hasEnded) return;
    this.#isExpectedToEnd = true;
    const { log, clock } = this.#options.system;
    try {
      await this.#control.stop(STOP_DEADLINE_MS);
    } catch (error) {
      log.warn('a thread failed to stop; terminating it', { thread: this.name, error: describeError(error) });
      await this.#worker.terminate();
    }
    const grace = clock.after(EXIT_GRACE_MS, () => {
      log.warn('a thread stopped its actors but did not exit; terminating it', { thread: this.name });
      void this.#worker.terminate();
    });
    await this.#exited;
    grace.cancel();
  }

  #ended(cause: unknown, address = this.name): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const reason = `thread ${this.name} ended: ${cause instanceof CodedError ? cause.message : cause}`;
    this.link.end(reason);
    this.#control.fail(reason);
    if (this.#isExpectedToEnd) return;
    this.#options.system.log.error('a thread died', { thread: this.name, error: describeError(cause) });
    this.#options.onStopProcess(cause instanceof Error ? cause : new CodedError('thread-died', reason), address);
  }
}
