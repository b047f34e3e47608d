/**
 * One worker process: the production client (`src/client/worker.ts`) on virtual time. Each request and each stream goes
 * to a random server and through the production handler. Only the heartbeat thread and HTTP are simulated; requests are
 * delayed and responses may be lost. Some workers have neither streams nor that thread, as over NATS.
 */
import type {
  WrittenAnswerLine,
  WrittenWorkerAnswer,
  WrittenWorkerCall,
} from '../../../src/api/workers/definitions.ts';
import { handleWorkerHeartbeat, handleWorkerPoll } from '../../../src/api/workers/handlers.ts';
import { saveCheckpoint } from '../../../src/api/workers/save-checkpoint.ts';
import { workerNodeId } from '../../../src/api/workers/worker-registry.ts';
import type { Clock } from '../../../src/base/clock.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { sha256Hex } from '../../../src/base/hash.ts';
import { type Random, randomInteger } from '../../../src/base/random.ts';
import type { HandlerContext } from '../../../src/client/work/handler.ts';
import type { Heartbeat, LineStream, StreamListener, WorkerPort } from '../../../src/client/work/port.ts';
import { Worker } from '../../../src/client/worker.ts';
import type { SavedStep } from '../checks/checkpoint-checks.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick } from '../draw.ts';
import { Thread } from './incarnation.ts';
import type { SimNode } from './sim-node.ts';
import { SimStream } from './sim-stream.ts';
import type { World } from './world.ts';

export interface SimWorkerOptions {
  readonly name: string;
  readonly job: string;
  /** Additional jobs that share its slots. */
  readonly others?: readonly string[];
  readonly slots: number;
  readonly tags?: Readonly<Record<string, string>>;
  /** The run types that it declares for `job`. */
  readonly types?: readonly string[] | undefined;
}

/** The connection of one open request or stream. */
interface Connection {
  readonly server: SimNode;
  readonly close: () => void;
  readonly reset: () => void;
}

/** The time after which the cluster has always deregistered a dead worker. */
const EXPIRY_MS = 90_000;
/** The probability that a response is lost, in seeds that lose frames. */
const LOST_SHARE = 0.05;
const SNOOZED_SHARE = 0.1;
const SAVING_SHARE = 0.4;
const STREAMING_SHARE = 0.75;
/** The fraction of streaming workers that have a heartbeat thread. */
const HEARTBEAT_SHARE = 0.6;
const HEARTBEAT_MS = 1_200;

export class SimWorker {
  readonly options: SimWorkerOptions;
  /** The worker's ID in the cluster. */
  readonly node: string;
  /** The attempts sent to this worker, including those in lost responses. */
  readonly sentAttempts = new Set<string>();
  /** The worker was killed, has shut down, or was rejected. */
  isOver = false;
  isLeaving = false;
  slots: number;
  readonly #world: World;
  readonly #random: Random;
  readonly #thread: Thread;
  readonly #clock: Clock;
  readonly #client: Worker;
  readonly #connections = new Set<Connection>();
  /** Monotonic time from which a response shows that the worker is connected. */
  #trustedFromMs = 0;
  #isConnected = false;
  #exitedMs = Number.POSITIVE_INFINITY;

  constructor(world: World, random: Random, options: SimWorkerOptions) {
    this.options = options;
    this.#world = world;
    this.#random = random;
    const { clock, turns } = world;
    this.#thread = new Thread({ clock, turns, isThreaded: false, skewMs: () => 0, rate: 1 });
    this.#clock = {
      ...this.#thread.clock,
      after: (delayMs, run) =>
        this.#thread.clock.after(delayMs, () => {
          world.requestMicrotasks();
          run();
        }),
    };
    const { name, job, others = [], slots, tags = {}, types } = options;
    this.slots = slots;
    const id = sha256Hex(name).slice(0, 32);
    this.node = workerNodeId(id);
    const hasStreams = chance(random, STREAMING_SHARE);
    const followsLeader = chance(random, 0.5);
    const streams: WorkerPort['streams'] & {} = {
      open: (listener) => this.#openStream(listener, followsLeader),
      soon: (run) => void this.#clock.after(0, run),
      random,
    };
    const port: WorkerPort = {
      ...{ call: this.#call.bind(this), sendCheckpoint: this.#save.bind(this), note: () => {}, clock: this.#clock, id },
      ...(hasStreams ? { streams } : {}),
      ...(hasStreams && chance(random, HEARTBEAT_SHARE) ? { heartbeat: this.#startHeartbeat() } : {}),
    };
    const sharing = others.length > 0 && pick(random, [{}, { ordered: true }, { weights: { [job]: 3 } }]);
    const queues = {
      jobs: [job, ...others],
      ...sharing,
      ...(types && { types: { [job]: types } }),
      kills: chance(random, 0.2),
    };
    const stallTimeout = chance(random, 0.3) ? '5s' : undefined;
    this.#client = new Worker(port, queues, (input, context) => this.#work(input, context), {
      name,
      slots,
      tags,
      stallTimeout,
    });
    this.#client.ended.then(
      () => this.#exit('has left'),
      (error: unknown) => {
        world.guard(() => check(error instanceof CodedError, () => `${name} throws ${(error as Error).stack}`));
        this.#exit('is rejected');
      },
    );
  }

  /** Whether the worker accepts work and has been granted a lease since its last fault. */
  get isAvailable(): boolean {
    return this.#isConnected && !this.isOver && !this.isLeaving;
  }

  get mayBeRegistered(): boolean {
    return this.#world.clock.monotonic() - this.#exitedMs < EXPIRY_MS;
  }

  /** Resets the connections to a crashed server. */
  reconnect(server: SimNode): void {
    for (const connection of this.#connections) if (connection.server === server) connection.reset();
    this.markUnavailable();
  }

  /** Marks the worker as unavailable until a request sent after `forMs` gets a response. */
  markUnavailable(forMs = 0): void {
    this.#isConnected = false;
    this.#trustedFromMs = Math.max(this.#trustedFromMs, this.#world.clock.monotonic() + forMs);
  }

  /** A killed process has its connections closed by the system. If its machine is lost, the servers notice nothing. */
  kill(scope: 'process' | 'machine'): void {
    if (scope === 'machine') this.#connections.clear();
    this.#exit(`is killed with its ${scope}`);
  }

  takes(job: string, type = ''): boolean {
    return job !== this.options.job || (this.options.types?.includes(type) ?? true);
  }

  setSlots(slots: number): void {
    this.slots = slots;
    this.#world.trace.add(this.options.name, `changes its slots to ${slots}`);
    this.#clock.after(0, () => void this.#client.setSlots(slots));
  }

  /** Also checks the tasks in responses that are lost. */
  #noteSent(tasks: WrittenWorkerAnswer['start']): void {
    for (const { execution, job, type } of tasks) {
      this.sentAttempts.add(execution);
      this.#world.guard(() =>
        check(this.takes(job, type), () => `${this.options.name} is sent the undeclared type ${type}`),
      );
    }
  }

  leave(): void {
    this.isLeaving = true;
    const options = chance(this.#random, 0.5) ? { timeout: '500ms' } : {};
    this.#world.trace.add(this.options.name, 'leaves');
    this.#clock.after(0, () => void this.#client.close(options).catch(() => {}));
  }

  /** As if a handler blocked the event loop. */
  block(virtualMs: number): void {
    this.#world.trace.add(this.options.name, `is blocked for ${Math.round(virtualMs)} ms`);
    this.#thread.block();
    this.markUnavailable(virtualMs);
    this.#world.clock.after(virtualMs, () => this.#thread.resume());
  }

  #exit(text: string): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#exitedMs = this.#world.clock.monotonic();
    this.#world.trace.add(this.options.name, text);
    this.#thread.end();
    for (const { close } of this.#connections) close();
  }

  #call(body: WrittenWorkerCall, timeoutMs: number): Promise<WrittenWorkerAnswer> {
    const { clock, plan, servers } = this.#world;
    const server = pick(this.#random, servers);
    const latencyMs = (): number => between(this.#random, 0, plan.delayMsMax);
    const sentMs = clock.monotonic();
    let isClosed = false;
    let onClosed = (): void => {};
    const closed = new Promise<void>((resolve) => {
      onClosed = resolve;
    });
    return new Promise((resolve, reject) => {
      const close = (): void => {
        isClosed = true;
        this.#connections.delete(connection);
        this.#world.requestMicrotasks();
        onClosed();
      };
      const end = (response: WrittenWorkerAnswer | CodedError): void => {
        timer.cancel();
        close();
        if (response instanceof CodedError) return reject(response);
        this.#isConnected ||= sentMs >= this.#trustedFromMs && response.valid_ms > 0;
        resolve(response);
      };
      const reset = (): void => respond(new CodedError('no-leader', 'connection reset'));
      const connection: Connection = { server, close, reset };
      this.#connections.add(connection);
      const timer = this.#clock.after(timeoutMs, () => end(new CodedError('deadline', 'no response')));
      const respond = (response: WrittenWorkerAnswer | CodedError): void => {
        if (!(response instanceof CodedError)) this.#noteSent(response.start);
        if (isClosed || (plan.lossShare > 0 && chance(this.#random, LOST_SHARE))) return;
        this.#clock.after(latencyMs(), () => end(response));
      };
      clock.after(latencyMs(), () => {
        const endpoint = server.workerEndpoint();
        if (endpoint === undefined) return respond(new CodedError('no-leader', 'connection refused'));
        const request = { body: Buffer.from(JSON.stringify(body)), closed };
        endpoint.clock.after(0, () => endpoint.handle(handleWorkerPoll, request, respond));
      });
    });
  }

  #save(body: string, timeoutMs: number): Promise<void> {
    const world = this.#world;
    const { clock, plan, servers } = world;
    const server = pick(this.#random, servers);
    return new Promise((resolve, reject) => {
      this.#clock.after(timeoutMs, () => reject(new CodedError('deadline', 'no response')));
      const respond = (response: object): void => {
        if (!(response instanceof CodedError))
          world.guard(() => world.invariants.checkpoints.acknowledged(JSON.parse(body).checkpoint));
        if (plan.lossShare > 0 && chance(this.#random, LOST_SHARE)) return;
        const delayMs = between(this.#random, 0, plan.delayMsMax);
        this.#clock.after(delayMs, () => (response instanceof CodedError ? reject(response) : resolve()));
      };
      clock.after(between(this.#random, 0, plan.delayMsMax), () => {
        const endpoint = server.workerEndpoint();
        if (endpoint === undefined) return respond(new CodedError('no-leader', 'connection refused'));
        endpoint.clock.after(0, () => endpoint.handle(saveCheckpoint, { body: Buffer.from(body) }, respond));
      });
    });
  }

  #openStream(listener: StreamListener, followsLeader: boolean): LineStream {
    const world = this.#world;
    const server = (followsLeader ? world.leader : undefined) ?? pick(this.#random, world.servers);
    const sentMs = new Map<number, number>();
    const parse = (line: string) => JSON.parse(line) as Partial<WrittenAnswerLine>;
    world.trace.add(this.options.name, `opens a stream to ${server.name}`);
    const stream: SimStream = new SimStream({
      ...{ world, random: this.#random, server, clock: this.#clock, followsLeader },
      listener: {
        ...listener,
        onLine: (line) => {
          const { seq = 0, valid_ms: validMs = 0 } = parse(line);
          this.#isConnected ||= validMs > 0 && (sentMs.get(seq) ?? -1) >= this.#trustedFromMs;
          listener.onLine(line);
        },
      },
      onWritten: (line) => this.#noteSent(parse(line).start ?? []),
      onOver: () => this.#connections.delete(connection),
      onSent: (line) => sentMs.set(parse(line).seq ?? 0, world.clock.monotonic()),
    });
    const connection: Connection = { server, close: () => stream.destroy(), reset: () => stream.reset() };
    this.#connections.add(connection);
    return stream;
  }

  /** Simulates `heartbeat-thread.ts` on the global clock, which keeps running while the worker is blocked. */
  #startHeartbeat(): Heartbeat {
    const { clock, plan, servers } = this.#world;
    let body: object | undefined;
    let stall: string | undefined;
    let blockedMs = 0;
    let handBackMs = Number.POSITIVE_INFINITY;
    let renewal: { readonly sentMs: number; readonly validMs: number } | undefined;
    const renew = (request: Uint8Array): void => {
      const sentMs = clock.monotonic();
      const endpoint = pick(this.#random, servers).workerEndpoint();
      endpoint?.clock.after(between(this.#random, 0, plan.delayMsMax), () =>
        endpoint.handle<{ readonly valid_ms: number; readonly stall?: string }>(
          handleWorkerHeartbeat,
          { body: request },
          (response) => {
            if (response instanceof CodedError || response.valid_ms === 0 || sentMs < (renewal?.sentMs ?? 0)) return;
            stall = response.stall;
            renewal = { sentMs, validMs: response.valid_ms };
          },
        ),
      );
    };
    const watch = (): void => {
      if (this.isOver) return;
      blockedMs = this.#thread.isBlocked ? blockedMs + HEARTBEAT_MS : 0;
      if (body !== undefined && blockedMs > 0)
        renew(Buffer.from(JSON.stringify({ ...body, stall, hand_back: blockedMs >= handBackMs })));
      clock.after(HEARTBEAT_MS, watch);
    };
    clock.after(HEARTBEAT_MS, watch);
    return {
      handBackAfter: (delayMs) => {
        handBackMs = delayMs;
      },
      update: ({ worker, jobs }, place, _hasAttempts, fence) => {
        body = { worker, jobs, place, fence };
      },
      lastRenewal: () =>
        renewal === undefined ? null : { ageMs: clock.monotonic() - renewal.sentMs, validMs: renewal.validMs },
      stop: () => {},
    };
  }

  async #work(input: unknown, context: HandlerContext<SavedStep>): Promise<void> {
    const { clock, invariants, plan, trace } = this.#world;
    const { execution, run, fence, signal, checkpoint } = context;
    const own = { execution, fence, input: JSON.stringify(input ?? null).slice(0, 100) };
    trace.add(this.options.name, `starts ${execution}`);
    this.#world.guard(() => {
      invariants.started({ name: this.node, incarnations: 1 }, context, clock.monotonic());
      invariants.payloads.received(run, typeof input === 'string' ? input : '');
      invariants.checkpoints.started({ ...own, checkpoint });
    });
    const isFailing = chance(this.#random, plan.failedShare);
    const runMs = between(this.#random, 0, randomInteger(this.#random, 1, Math.ceil(plan.runMsMax) + 1));
    const isSnoozing = chance(this.#random, SNOOZED_SHARE);
    const steps = context.enqueuedAt && chance(this.#random, SAVING_SHARE) ? randomInteger(this.#random, 1, 3) : 0;
    for (let step = 1; step <= steps; step += 1) {
      const isAwaited = chance(this.#random, 0.5);
      // The handler does not wait, so that its duration stays within the plan.
      this.#clock.after((runMs * (step - 1)) / steps, () => {
        const saving = context.save({ ...own, step });
        if (isAwaited) void saving.catch(() => {});
      });
    }
    await new Promise<void>((resolve, reject) => {
      // Not an `Error`, whose stack would put the paths of this checkout into the trace's sizes.
      signal.addEventListener('abort', () => reject('aborted'));
      this.#clock.after(runMs, () => (isFailing ? reject('failed') : resolve()));
    });
    if (isSnoozing) context.snooze('2s');
  }
}
