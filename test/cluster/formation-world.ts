/**
 * Simulates cluster formation in one thread, with one virtual clock and one source of randomness. Discovery messages
 * are lost, duplicated, delayed and reordered, directory writes take time, and nodes crash at any moment.
 */
import assert from 'node:assert/strict';
import { type Random, randomInteger } from '../../src/base/random.ts';
import type { Log } from '../../src/base/telemetry.ts';
import {
  canHear,
  type Discovery,
  type DiscoveryMessage,
  type Participant,
} from '../../src/cluster/discovery/discovery.ts';
import { type Formed, formOrJoin } from '../../src/cluster/formation/formation.ts';
import { type Identity, type IdentityFiles, openIdentity } from '../../src/cluster/identity.ts';
import { VirtualClock, type VirtualClockView } from '../base/virtual-clock.ts';

export class World {
  readonly clock = new VirtualClock();
  readonly random: Random;
  /** Probabilities per message. */
  loss = 0;
  duplicates = 0;
  delayMsMax = 1;
  writeDelayMsMax = 2;
  isDiscoveryUp = true;
  /** One-way link cuts, as `from to` pairs of node names. */
  readonly cuts = new Set<string>();
  /** Called for each discovery message sent. */
  onBroadcast: (message: DiscoveryMessage) => void = () => {};
  readonly #members = new Set<SimulatedDiscovery>();

  constructor(random: Random) {
    this.random = random;
  }

  /** Generates a random ID. */
  mint(): string {
    return Array.from({ length: 32 }, () => randomInteger(this.random, 0, 15).toString(16)).join('');
  }

  join(participant: Participant, boot: number): SimulatedDiscovery {
    const member = new SimulatedDiscovery(participant, boot, this, (message) => this.#deliver(member, message));
    this.#members.add(member);
    return member;
  }

  /** Advances the clock, letting each timer's effects settle before the next one fires. */
  async advance(delayMs: number): Promise<void> {
    const untilMs = this.clock.monotonic() + delayMs;
    for (;;) {
      await new Promise<void>((resolve) => setImmediate(resolve));
      const dueMs = this.clock.nextDueMs;
      if (dueMs === undefined || dueMs > untilMs) break;
      this.clock.runNext();
    }
    this.clock.advance(untilMs - this.clock.monotonic());
  }

  async until(isReached: () => boolean, timeoutMs = 60_000): Promise<void> {
    const untilMs = this.clock.monotonic() + timeoutMs;
    while (!isReached()) {
      assert(this.clock.monotonic() < untilMs, `not reached within ${timeoutMs} ms`);
      await this.advance(10);
    }
  }

  #deliver(sender: SimulatedDiscovery, message: DiscoveryMessage): void {
    if (!this.isDiscoveryUp) return;
    this.onBroadcast(message);
    for (const member of this.#members) {
      const isCut = this.cuts.has(`${sender.participant.name} ${member.participant.name}`);
      if (isCut || !canHear(sender.participant, member.participant)) continue;
      const copies = this.random() < this.loss ? 0 : this.random() < this.duplicates ? 2 : 1;
      for (let copy = 0; copy < copies; copy += 1) {
        const delayMs = member === sender ? 0 : this.random() * this.delayMsMax;
        this.clock.after(delayMs, () => member.receive(message));
      }
    }
  }
}

class SimulatedDiscovery implements Discovery {
  readonly participant: Participant;
  readonly #boot: number;
  readonly #world: World;
  readonly #deliver: (message: DiscoveryMessage) => void;
  #listener: ((message: DiscoveryMessage) => void) | undefined;
  /** A paused process neither sends nor receives. */
  isPaused = false;
  #isJoined = true;

  constructor(participant: Participant, boot: number, world: World, deliver: (message: DiscoveryMessage) => void) {
    this.participant = participant;
    this.#boot = boot;
    this.#world = world;
    this.#deliver = deliver;
  }

  get isOpen(): boolean {
    return this.#world.isDiscoveryUp;
  }

  broadcast(body: Uint8Array): void {
    if (this.#isJoined && !this.isPaused) this.#deliver({ from: this.participant.nodeId, fromBoot: this.#boot, body });
  }

  onMessage(listener: (message: DiscoveryMessage) => void): void {
    this.#listener = listener;
  }

  receive(message: DiscoveryMessage): void {
    if (this.#isJoined && !this.isPaused && this.#world.isDiscoveryUp) this.#listener?.(message);
  }

  close(): Promise<void> {
    this.#isJoined = false;
    return Promise.resolve();
  }
}

/** A data directory. A write in progress during a crash is kept or lost at random. */
export class Directory implements IdentityFiles {
  readonly label: string;
  readonly #files: Map<string, Uint8Array>;
  readonly #world: World;
  #writing: (() => void) | undefined;

  constructor(label: string, world: World, files: ReadonlyMap<string, Uint8Array> = new Map()) {
    this.label = label;
    this.#world = world;
    this.#files = new Map(files);
  }

  /** The currently stored identity. */
  get identity(): Identity | undefined {
    const content = this.#files.get('node.json');
    return content === undefined ? undefined : JSON.parse(new TextDecoder().decode(content));
  }

  copy(label: string): Directory {
    return new Directory(label, this.#world, this.#files);
  }

  storageNames(): Promise<readonly string[]> {
    return Promise.resolve([]);
  }

  readFile(name: string): Promise<Uint8Array | undefined> {
    return Promise.resolve(this.#files.get(name));
  }

  replaceFile(name: string, content: Uint8Array): Promise<void> {
    // Only identity writes are delayed or lost, so that existing seeds keep their scenarios.
    if (name !== 'node.json') {
      this.#files.set(name, content);
      return Promise.resolve();
    }
    assert(this.#writing === undefined, 'two writes at once');
    return new Promise((resolve) => {
      const write = () => void this.#files.set(name, content);
      this.#writing = write;
      this.#world.clock.after(this.#world.random() * this.#world.writeDelayMsMax, () => {
        if (this.#writing !== write) return;
        this.#writing = undefined;
        write();
        resolve();
      });
    });
  }

  crash(): void {
    const writing = this.#writing;
    this.#writing = undefined;
    if (this.#world.random() < 0.5) writing?.();
  }
}

export interface TestNodeOptions {
  readonly knownLevel?: number;
  readonly heldLevel?: number | undefined;
  readonly name: string;
  readonly isServer?: boolean;
  readonly expect?: number | null;
  readonly clusterName?: string;
  readonly directory?: Directory;
  /** The server that it is configured to join. */
  readonly joins?: string;
  /** Called when an agent switches to a restored cluster. Set only for an agent with an identity. */
  readonly discardWork?: () => Promise<void>;
}

/** A node, across restarts. */
export class TestNode {
  readonly name: string;
  directory: Directory;
  /** State of the current incarnation. */
  formed: Formed | undefined;
  error: unknown;
  /** The conflict that told the running node to stop, if any. */
  mustStop: unknown;
  isUp = false;
  readonly lines: string[] = [];
  readonly #world: World;
  readonly #options: TestNodeOptions;
  readonly #clock: VirtualClockView;
  #discovery: SimulatedDiscovery | undefined;
  #incarnation: Incarnation = { isOver: false, abort: new AbortController() };

  constructor(world: World, options: TestNodeOptions) {
    this.name = options.name;
    this.directory = options.directory ?? new Directory(`the directory of ${options.name}`, world);
    this.#world = world;
    this.#options = options;
    this.#clock = world.clock.view();
  }

  /** The identity stored in its directory. */
  get identity(): Identity | undefined {
    return this.directory.identity;
  }

  /** The error message of a failed start. */
  get refusal(): string {
    return this.error instanceof Error ? this.error.message : '';
  }

  start(): void {
    assert(!this.isUp, `${this.name} is already running`);
    this.isUp = true;
    this.formed = undefined;
    this.error = undefined;
    this.mustStop = undefined;
    const incarnation: Incarnation = { isOver: false, abort: new AbortController() };
    this.#incarnation = incarnation;
    this.#run(incarnation).then(
      (formed) => {
        if (!incarnation.isOver) this.formed = formed;
      },
      (error) => {
        if (incarnation.isOver) return;
        this.error = error;
        this.crash();
      },
    );
  }

  /** Kills the process abruptly. */
  crash(): void {
    this.isUp = false;
    this.formed = undefined;
    this.#incarnation.isOver = true;
    this.#clock.dropTimers();
    this.directory.crash();
    this.#discovery?.close().catch(() => {});
    this.#discovery = undefined;
  }

  /** Aborts the start-up. */
  abort(reason: unknown): void {
    this.#incarnation.abort.abort(reason);
  }

  /** Replaces the data directory with an empty one. */
  wipe(): void {
    assert(!this.isUp, `${this.name} is up`);
    this.directory = new Directory(this.directory.label, this.#world);
  }

  /** Simulates SIGSTOP and SIGCONT, as peers see them. */
  setPaused(isPaused: boolean): void {
    if (this.#discovery !== undefined) this.#discovery.isPaused = isPaused;
  }

  async #run(incarnation: Incarnation): Promise<Formed> {
    const { clusterName = 'demo', isServer = true, expect = isServer ? 3 : null, joins } = this.#options;
    const world = this.#world;
    const mint = () => world.mint();
    const identity = await openIdentity(this.directory, { clusterName, nodeName: this.name, mint });
    assert(!incarnation.isOver, 'a crashed incarnation is still running');
    const discovery = world.join({ nodeId: identity.nodeId, name: this.name, isServer }, identity.boot);
    this.#discovery = discovery;
    return formOrJoin({
      ...(this.#options.discardWork && { discardWork: this.#options.discardWork }),
      discovery,
      identity,
      files: this.directory,
      isServer,
      knownLevel: this.#options.knownLevel ?? 1,
      heldLevel: this.#options.heldLevel,
      natsAddress: 'nats:4222',
      expect,
      ...(joins === undefined ? {} : { meeting: () => ({ addresses: [joins], names: new Set([joins]), trouble: '' }) }),
      clock: this.#clock,
      log: this.log,
      mint,
      signal: incarnation.abort.signal,
      onMustStop: (error) => {
        this.mustStop = error;
      },
    });
  }

  /** Writes to `lines`. */
  get log(): Log {
    const recordLine = (message: string) => {
      this.lines.push(message);
    };
    const log: Log = { debug: recordLine, info: recordLine, warn: recordLine, error: recordLine, with: () => log };
    return log;
  }
}

interface Incarnation {
  isOver: boolean;
  readonly abort: AbortController;
}
