import type { ActorRef } from '../../src/actors/actor.ts';
import { ActorSystem } from '../../src/actors/system.ts';
import { seededRandom } from '../../src/base/random.ts';
import { noMetrics, silentLog } from '../../src/base/telemetry.ts';
import type { AttemptSpec, Ending, Executor } from '../../src/executors/executor.ts';
import { createExecutorActor } from '../../src/executors/executor-actor.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply } from '../../src/executors/executor-message.ts';
import { PayloadUnpacker } from '../../src/executors/payload-unpacker.ts';
import type { AttemptOrder, Finish, FromNode, OutputChunk, PartResponse } from '../../src/executors/protocol.ts';
import { openNodeStore } from '../../src/executors/results/node-store.ts';
import { VirtualTurns } from '../actors/virtual-turns.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { MemoryDatabase } from '../store/memory-storage.ts';
import { virtualGunzip } from './virtual-gunzip.ts';

/** A fake executor whose attempts finish when the test calls `end`. */
export class FakeExecutor implements Executor {
  readonly started: AttemptSpec[] = [];
  readonly cancelled: string[] = [];
  readonly storedIds: string[] = [];
  keptUntilMs = 0;
  readonly #running = new Map<string, (result: Ending) => void>();

  start(task: AttemptSpec, onFinish: (result: Ending) => void): void {
    this.started.push(task);
    this.#running.set(task.execution, onFinish);
  }

  cancel(execution: string, graceMs: number): void {
    this.cancelled.push(`${execution} ${graceMs}`);
  }

  keptUntil(untilMs: number): void {
    this.keptUntilMs = untilMs;
  }

  stored(executions: readonly string[]): void {
    this.storedIds.push(...executions);
  }

  leave(): readonly string[] {
    const detachedIds = [...this.#running.keys()];
    this.#running.clear();
    return detachedIds;
  }

  end(execution: string, overrides: Partial<Ending> = {}): void {
    const onFinish = this.#running.get(execution);
    if (onFinish === undefined) throw new Error(`${execution} is not running`);
    this.#running.delete(execution);
    onFinish(endingOf(overrides));
  }

  async close(): Promise<void> {}
}

export function endingOf(overrides: Partial<Ending> = {}): Ending {
  const output = new Uint8Array(0);
  const base: Ending = {
    outcome: 'succeeded',
    reason: '',
    exitCode: 0,
    signal: null,
    result: null,
    output,
    outputBytes: overrides.output?.length ?? 0,
  };
  return { ...base, ...overrides };
}

/** One node's executor actor in virtual time, over a disk that survives `restart`. */
export class ExecutorWorld {
  readonly clock = new VirtualClock();
  readonly turns = new VirtualTurns();
  readonly executor = new FakeExecutor();
  readonly toLeader: { leader: string; message: FromNode }[] = [];
  readonly chunks: { server: string; chunk: OutputChunk }[] = [];
  /** Parts of live output that were sent to readers. */
  readonly parts: { server: string; part: PartResponse }[] = [];
  readonly stops: unknown[] = [];
  readonly database: MemoryDatabase;
  writeDelayMs = 1;
  servers = ['s1', 's2', 's3'];
  actor!: ActorRef<ExecutorMessage, ExecutorReply>;
  #boot = 0;
  #options: Partial<ExecutorActorOptions>;

  constructor(options: Partial<ExecutorActorOptions> = {}) {
    this.#options = options;
    this.database = new MemoryDatabase({
      label: 'node',
      clock: this.clock,
      writeDelayMs: () => this.writeDelayMs,
    });
  }

  static async start(options: Partial<ExecutorActorOptions> = {}): Promise<ExecutorWorld> {
    const world = new ExecutorWorld(options);
    await world.boot();
    return world;
  }

  /** Starts a node for which leader `n1` has opened session 10. */
  static async welcomed(options: Partial<ExecutorActorOptions> = {}): Promise<ExecutorWorld> {
    const world = await ExecutorWorld.start(options);
    world.beacon();
    world.welcome(10);
    world.toLeader.length = 0;
    return world;
  }

  async boot(): Promise<void> {
    this.#boot += 1;
    const storage = this.database.open();
    const reading = openNodeStore(storage);
    let isRead = false;
    const settle = (): void => {
      isRead = true;
    };
    reading.then(settle, settle);
    while (!isRead) {
      this.advance(0);
      await null;
    }
    const system = new ActorSystem({
      thread: 'main',
      clock: this.clock,
      random: seededRandom(1),
      log: silentLog,
      metrics: noMetrics,
      turns: this.turns,
      onStopProcess: (error) => this.stops.push(error),
    });
    this.actor = system.spawn({
      name: 'executor',
      create: createExecutorActor({
        node: 'a1',
        boot: this.#boot,
        name: 'agent-one',
        isServer: false,
        tags: { role: 'web' },
        slots: 2,
        version: '0.1.0',
        knownLevel: 1,
        address: '',
        executors: new Map([['shell', this.executor]]),
        storage,
        stored: await reading,
        unpacker: new PayloadUnpacker(virtualGunzip(this.clock)),
        toLeader: (leader, message) => this.toLeader.push({ leader, message }),
        toServer: (server, message) => {
          if (message.type === 'output') this.chunks.push({ server, chunk: message });
          else this.parts.push({ server, part: message });
        },
        servers: () => this.servers,
        ...this.#options,
      }),
    });
    this.turns.runAll();
  }

  /** Simulates a kill and restart, which loses unsynced writes. */
  async restart(): Promise<void> {
    this.database.crash(() => 0, 'any-subset');
    this.toLeader.length = 0;
    await this.boot();
  }

  send(message: ExecutorMessage): void {
    this.actor.send(message);
    this.turns.runAll();
  }

  beacon(leader = 'n1', term = 1): void {
    this.send({ type: 'beacon', leader, term });
  }

  /** By default `echoMs` is the current time, as if the reply had no latency. */
  welcome(
    session: number,
    leader = 'n1',
    echoMs = this.clock.monotonic(),
    nowMs = this.clock.now() - (this.clock.monotonic() - echoMs),
  ): void {
    this.send({ type: 'welcome', leader, boot: this.#boot, session, echoMs, nowMs, keptMs: 5_000 });
  }

  execute(...items: readonly AttemptOrder[]): void {
    this.send({ type: 'execute', leader: 'n1', items });
  }

  item(execution: string, overrides: Partial<AttemptOrder> = {}): AttemptOrder {
    return {
      execution,
      run: 'run',
      job: 'job',
      attempt: 1,
      fence: 100,
      scheduledAtMs: null,
      executor: 'shell',
      config: {},
      session: 10,
      graceMs: 10_000,
      startByMs: this.clock.now() + 60_000,
      ...overrides,
    };
  }

  end(execution: string, overrides: Partial<Ending> = {}): void {
    this.executor.end(execution, overrides);
    this.turns.runAll();
  }

  /** Advances time, draining every mailbox after each timer. */
  advance(delayMs: number): void {
    const untilMs = this.clock.monotonic() + delayMs;
    this.turns.runAll();
    for (let dueMs = this.clock.nextDueMs; dueMs !== undefined && dueMs <= untilMs; dueMs = this.clock.nextDueMs) {
      this.clock.runNext();
      this.turns.runAll();
    }
    this.clock.advance(untilMs - this.clock.monotonic());
  }

  /** All attempt results sent so far, including resends. */
  finishes(): Finish[] {
    return this.toLeader.flatMap(({ message }) => (message.type === 'finish' ? message.finishes : []));
  }

  sentTypes(): string[] {
    return this.toLeader.map(({ message }) => message.type);
  }

  startedIds(): string[] {
    return this.executor.started.map((task) => task.execution);
  }

  /** The distinct servers that received chunks since the previous call. */
  takeReceivers(): string[] {
    const servers = new Set(this.chunks.map(({ server }) => server));
    this.chunks.length = 0;
    return [...servers];
  }

  state(): Extract<ExecutorReply, { type: 'state' }> {
    let state: ExecutorReply | undefined;
    this.actor.ask({ type: 'inspect' }, 1_000, (outcome) => {
      if (outcome.type === 'answer') state = outcome.answer;
    });
    this.turns.runAll();
    if (state?.type !== 'state') throw new Error('no reply to the inspect request');
    return state;
  }

  rows(): number {
    return this.database.size;
  }
}
