/**
 * A cluster of complete nodes in one thread: one to seven servers and some agents, each built by `src/node/node.ts`,
 * sharing one virtual clock, network and turn queue. All randomness comes from the seed.
 *
 *   step: earliest timer ─► set the time, run it ─► take turns until every mailbox is empty ─► check invariants
 *
 * The loop is synchronous, except during promise-based operations (node start and stop, snapshot installation). Then a
 * fixed number of microtasks runs after each event, which keeps it deterministic.
 */

import { type Random, randomInteger } from '../../../src/base/random.ts';
import type { LogFields } from '../../../src/base/telemetry.ts';
import { isId } from '../../../src/cluster/transport/envelope.ts';
import type { AttemptSpec } from '../../../src/executors/executor.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import type { Zones } from '../../../src/jobs/schedule/time/zone.ts';
import type { NodeConfig } from '../../../src/node/platform.ts';
import type { EntryId } from '../../../src/raft/model/types.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { type Command, decodeCommand } from '../../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { VirtualTurns } from '../../actors/virtual-turns.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { MemoryNetwork } from '../../cluster/memory-transport.ts';
import { isTimerPoll } from '../checks/entry-commands.ts';
import { payloadIn } from '../checks/event-checks.ts';
import { Levels } from '../checks/feature-levels.ts';
import { Invariants } from '../checks/invariants.ts';
import { checkLeaderCompleteness } from '../checks/leader-completeness.ts';
import { LeaseChecks } from '../checks/lease-checks.ts';
import { NotificationChecks } from '../checks/notification-checks.ts';
import { RaftChecks } from '../checks/raft-checks.ts';
import { check, Violation } from '../checks/violation.ts';
import { between, chance, STREAMS, streamFor } from '../draw.ts';
import { Corruption } from '../faults/corruption.ts';
import { Hints } from '../faults/hints.ts';
import { LinkFaults } from '../faults/link-faults.ts';
import { StaleCopies } from '../faults/stale-copies.ts';
import { type Plan, planText, withoutFaults } from '../plan.ts';
import { Costs } from './costs.ts';
import { CLUSTER_UUID, configOf, membersOf, nameOf } from './members.ts';
import { type AttemptBehaviour, SimExecutor } from './sim-executor.ts';
import { SimHosts } from './sim-hosts.ts';
import { type NodeEnvironment, SimNode } from './sim-node.ts';
import type { DiskWatch } from './sim-platform.ts';
import { Trace } from './trace.ts';

export interface WorldOptions {
  readonly seed: number;
  readonly plan: Plan;
  /** The cluster UUID. Default: `CLUSTER_UUID`. */
  readonly cluster?: string;
  /** The initial time of all wall clocks. Default: `START_MS`. */
  readonly startMs?: number;
  /** Overrides the product's defaults on all nodes. `outlivedMs` enables run hosts. */
  readonly settings?: Pick<NodeConfig, 'timing' | 'outlivedMs'>;
  /** Receives every line of the trace. */
  readonly sink?: (line: string) => void;
}

export class World {
  readonly clock: VirtualClock;
  readonly turns = new VirtualTurns();
  readonly trace: Trace;
  readonly network: MemoryNetwork;
  readonly linkFaults: LinkFaults;
  /** The last entry that did more than poll a timer. */
  lastChangeIndex = 0;
  readonly invariants: Invariants;
  readonly raftChecks: RaftChecks;
  readonly hints: Hints;
  readonly damage: Corruption;
  readonly costs: Costs;
  readonly staleCopies: StaleCopies;
  readonly levels: Levels;
  readonly messages: NotificationChecks;
  readonly #leases = new LeaseChecks();
  readonly hosts: SimHosts;
  readonly nodes: readonly SimNode[];
  readonly servers: readonly SimNode[];
  readonly seed: number;
  plan: Plan;
  /** Called when a server becomes leader of a new term. */
  onElected: (leader: SimNode) => void = () => {};
  /** Called when a leader is partitioned, before it notices. */
  onLeaderIsolated: (leader: SimNode) => void = () => {};
  /** Called when the first server applies an entry. */
  onCommitted: ((state: State, command: Command | undefined, events: readonly StateEvent[]) => void) | undefined;
  /** Lets a scenario decide how an attempt behaves. By default, that is random. */
  behaviourOf: (task: AttemptSpec) => AttemptBehaviour | undefined = () => undefined;
  /** The number of timers that have fired. */
  events = 0;
  #violation: Violation | undefined;
  #microtasksPending = 0;
  readonly #diskRandom: Random;

  constructor({ seed, plan, cluster = CLUSTER_UUID, startMs = START_MS, settings, sink }: WorldOptions) {
    this.clock = new VirtualClock(startMs);
    this.seed = seed;
    this.plan = plan;
    this.trace = new Trace(() => this.clock.monotonic(), sink);
    this.invariants = new Invariants({ zones: ZONES, nameOf });
    this.raftChecks = new RaftChecks(this.invariants.voters, cluster);
    this.hints = new Hints(this);
    this.damage = new Corruption(this);
    this.costs = new Costs(this);
    this.staleCopies = new StaleCopies(this);
    this.levels = new Levels(this);
    this.messages = new NotificationChecks(this);
    this.hosts = new SimHosts(this);
    this.#diskRandom = streamFor(seed, STREAMS.disk);
    this.linkFaults = new LinkFaults(this);
    this.network = new MemoryNetwork({
      clock: this.clock,
      cluster,
      judge: (frame) => {
        const delaysMs = this.linkFaults.delaysFor(frame);
        const { from, to, channel, sizeBytes } = frame;
        this.trace.add(nameOf(from), `${channel} to ${nameOf(to)}, ${sizeBytes} bytes, ${delaysMs.length} copies`);
        return delaysMs;
      },
    });
    this.trace.add('world', `seed ${seed}, plan: ${planText(plan)}`);
    const environment = this.#environment();
    const rates = streamFor(seed, STREAMS.clockRates);
    this.nodes = membersOf(plan).map(
      (member) =>
        new SimNode({
          id: member.id,
          config: { ...configOf(member, plan, cluster), ...settings },
          random: streamFor(seed, STREAMS.firstNode + member.position),
          rate: 1 + between(rates, -plan.driftMax, plan.driftMax),
          knownLevel: member.isServer ? plan.firstLevel : plan.agentLevel,
          world: environment,
        }),
    );
    this.servers = this.nodes.filter((node) => node.config.isServer);
    this.#exchangeBootNumbers();
  }

  /** The server with the highest term that considers itself a ready leader. */
  get leader(): SimNode | undefined {
    let found: SimNode | undefined;
    let term = 0;
    for (const node of this.servers) {
      const progress = node.running?.progress();
      if (progress?.role !== 'leader' || !progress.isReady || progress.term < term) continue;
      found = node;
      term = progress.term;
    }
    return found;
  }

  /** The leader, in a fault-free phase where one must exist. */
  get steadyLeader(): SimNode {
    const { leader } = this;
    check(leader !== undefined, () => 'the leader is gone without a fault');
    return leader;
  }

  /** Runs a check from inside a node, and records a violation instead of throwing it into the node's code. */
  guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#violation ??= error instanceof Violation ? error : new Violation(`a check failed: ${String(error)}`);
    }
  }

  /** Promises were settled in this event, and their reactions must run before the next. */
  requestMicrotasks(): void {
    this.#microtasksPending += 1;
  }

  /** Runs events until `isOver` returns true. Throws the first violation. */
  async run(isOver: () => boolean): Promise<void> {
    let nowMs = this.clock.monotonic();
    let eventsNow = 0;
    while (!isOver()) {
      if (this.clock.monotonic() !== nowMs) eventsNow = 0;
      nowMs = this.clock.monotonic();
      eventsNow += 1;
      // Detect busy loops, which would waste CPU in production and never end in virtual time.
      check(eventsNow < EVENTS_AT_ONCE_MAX, () => `busy loop: virtual time is stuck at ${nowMs} ms`);
      const hasPendingPromises = this.nodes.some((node) => node.hasPendingPromises || node.hasPendingCalls);
      if (!this.clock.runNext() && !hasPendingPromises) throw new Violation('deadlock: no timers are pending');
      this.events += 1;
      this.#takeTurns();
      if (hasPendingPromises || this.#microtasksPending > 0) {
        await this.#letMicrotasksRun();
        // Run the turns that were scheduled during the await.
        this.#takeTurns();
      }
      this.guard(() => this.invariants.afterEvent(this));
      if (this.#violation !== undefined) throw this.#violation;
    }
  }

  async runFor(virtualMs: number): Promise<void> {
    const untilMs = this.clock.monotonic() + virtualMs;
    let isOver = false;
    this.clock.after(virtualMs, () => {
      isOver = true;
    });
    await this.run(() => isOver || this.clock.monotonic() > untilMs);
  }

  /** Skips idle time by moving all wall clocks forward, without firing any timer. Servers follow a `jump` after a minute. */
  skipTime(virtualMs: number, as: 'idle' | 'jump' = 'idle'): void {
    this.trace.add('world', `skips ${Math.round(virtualMs)} ms`);
    this.clock.skewMs += Math.round(virtualMs);
    for (const node of this.nodes) {
      node.skewMs += Math.round(virtualMs);
      if (as === 'idle') node.skippedMs += Math.round(virtualMs);
    }
  }

  /** Runs until `isTrue` holds, and fails after `withinMs` of virtual time. */
  async runUntil(isTrue: () => boolean, withinMs: number, what: () => string): Promise<void> {
    const untilMs = this.clock.monotonic() + withinMs;
    await this.run(() => isTrue() || this.clock.monotonic() > untilMs);
    if (!isTrue()) throw new Violation(`timed out after ${withinMs / 1000} s waiting for ${what()}`);
  }

  /** Ends all faults: heals the network, and resumes disks and threads. Stopped nodes stay down. */
  endFaults(): void {
    this.plan = withoutFaults(this.plan);
    this.network.heal();
    this.network.comeUp();
    this.linkFaults.clear();
    for (const node of this.nodes) {
      node.resumeWrites();
      node.drive.setFreeBytes(Number.POSITIVE_INFINITY);
      node.resume();
      node.skewMs = 0;
      node.isDiskFlaky = false;
      // A disk failure that no write has hit yet would stop the node later, when nothing restarts it.
      if (node.isExitExpected && node.isUp) node.crash(() => 0.5, 'prefix');
    }
  }

  /** Stands in for discovery: nodes learn the boot numbers of servers that send them no frames. */
  #exchangeBootNumbers(): void {
    this.clock.after(DISCOVERY_MS, () => {
      for (const server of this.servers)
        for (const node of this.nodes)
          if (node !== server && this.network.isReached(server.id, node.id)) node.recordBoot(server);
      this.#exchangeBootNumbers();
    });
  }

  #takeTurns(): void {
    try {
      this.turns.runAll();
    } catch (error) {
      throw new Violation(error instanceof Error ? (error.stack ?? error.message) : String(error));
    }
  }

  async #letMicrotasksRun(): Promise<void> {
    this.#microtasksPending = 0;
    for (let round = 0; round < MICROTASK_ROUNDS; round += 1) {
      for (let tick = 0; tick < MICROTASKS_PER_ROUND; tick += 1) await null;
      this.#takeTurns();
      if (this.#microtasksPending === 0) return;
      this.#microtasksPending = 0;
    }
  }

  /** Committed means durable on a majority, servers that are down included (I5). */
  #checkDurable(entry: EntryId): void {
    const holders = this.servers.filter((node) => this.raftChecks.hasHeld(node, entry));
    check(
      this.invariants.voters.isQuorum(
        entry.index,
        holders.map(({ id }) => id),
      ),
      () =>
        `entry ${entry.index} was applied without a quorum: durable on ${holders.map(({ name }) => name).join() || 'no server'}`,
    );
    checkLeaderCompleteness(this, entry, holders);
  }

  /** Checks that a new leader has every committed entry (I6). */
  #elected(node: SimNode, term: number): void {
    this.invariants.elected(node, term);
    const last = this.invariants.lastCommitted;
    // A slow disk can make a candidate win an old term late; it need not have the commits of later terms.
    const isLateWin = last !== null && last.term > term;
    check(
      last === null || last.index <= 1 || isLateWin || this.raftChecks.holds(node, last),
      () => `${node.name} leads term ${term} without entry ${last?.index} of term ${last?.term}`,
    );
    this.onElected(node);
  }

  #environment(): NodeEnvironment {
    const executorRandom = streamFor(this.seed, STREAMS.executor);
    return {
      clock: this.clock,
      turns: this.turns,
      network: this.network,
      serverIds: () => this.servers.map(({ id }) => id),
      zonesOf: (node) => (this.plan.hasOldZones && node === this.servers[0] ? OLD_ZONES : ZONES),
      writeDelayMs: () => between(this.#diskRandom, 0, this.plan.writeDelayMsMax),
      hopMs: () => between(this.#diskRandom, 0, this.plan.hopMsMax),
      isThreaded: this.plan.isThreaded,
      holdOf: (node) => this.levels.drawHold(node),
      isNewer: (node) => this.levels.isNewer(node),
      executor: (node, incarnation) => {
        const onStart = (task: AttemptSpec): AttemptBehaviour => {
          this.trace.add(node.name, `starts ${task.execution}`);
          this.guard(() => this.invariants.started(node, task, this.clock.monotonic()));
          this.guard(() => this.#leases.started(node.name, task.execution));
          this.guard(() => this.invariants.payloads.received(task.run, payloadIn(task.config)));
          const behaviour = this.behaviourOf(task);
          if (behaviour !== undefined) return behaviour;
          const runMs = randomInteger(executorRandom, 0, Math.ceil(this.plan.runMsMax));
          const outcome = chance(executorRandom, this.plan.failedShare) ? 'failed' : 'succeeded';
          // Two error groups, each with more messages than it counts.
          const error = `Error: order ${task.fence % 25}: status ${task.fence % 2 === 0 ? 429 : 403}\n`;
          const output = outcome === 'failed' ? error : 'done\n';
          const outputBytes = task.fence % LARGE_OUTPUT_EVERY === 0 ? LARGE_OUTPUT_BYTES : output.length;
          return { runMs, outcome, output, outputBytes };
        };
        if (node.config.outlivedMs === undefined) return new SimExecutor({ clock: incarnation.main.clock, onStart });
        return this.hosts.executor({ node, incarnation, onStart, onPromise: this.#watchDisk(node).onPromise });
      },
      messenger: (node, clock) => this.messages.messenger(clock, this.#watchDisk(node).onPromise),
      probes: (node) => ({
        raft: {
          // A server with a replaced disk counts as a different node.
          nameOf: (node) => node,
          keepEntries: this.plan.keepEntries,
          logBytesMax: this.plan.logBytesMax,
          limits: {
            electionTicks: this.plan.electionTicks,
            appendBytesMax: this.plan.appendBytesMax,
            appendEntriesMax: this.plan.appendEntriesMax,
            inflightMessagesMax: this.plan.inflightMessagesMax,
            inflightBytesMax: this.plan.inflightBytesMax,
          },
        },
        onApplied: (state, entry, events) => {
          this.damage.applied(node, entry.index);
          this.guard(() => {
            for (const event of events)
              if (event.type === 'apply-failed') throw new Error(`apply failed: ${event.stack}`);
          });
          this.guard(() => this.costs.applied(node, state, entry, events));
          this.costs.free(() =>
            this.guard(() => {
              const isFirst = entry.index > this.invariants.lastIndex;
              const hash = this.invariants.applied(node, state, entry, events, this.clock.now());
              // Entry 1 is written by each server on its own, at its first start.
              if (isFirst && entry.index > 1) this.#checkDurable(entry);
              if (isFirst && !isTimerPoll(events)) this.lastChangeIndex = entry.index;
              if (isFirst) this.levels.applied(state.meta.featureLevel);
              if (isFirst) for (const event of events) this.messages.record(state, event);
              if (isFirst) for (const event of events) this.#leases.record(event);
              if (isFirst)
                this.onCommitted?.(state, entry.kind === 'command' ? decodeCommand(entry.data) : undefined, events);
              this.trace.add(node.name, `applies ${entry.index} of term ${entry.term}, state ${hash}`);
            }),
          );
        },
      }),
      onLine: (node, level, message, fields) => this.#handleLogLine(node, level, message, fields),
      onSend: (node, to, channel, body) => {
        if (channel === 'raft') this.guard(() => this.raftChecks.sent(node, to, body));
      },
      onHint: (node, suspectId, deliver) => {
        const subject = this.nodes.find(({ id }) => id === suspectId);
        if (subject !== undefined) this.hints.arrive(node, subject, deliver);
      },
      onStopped: (node) => {
        this.trace.add(node.name, 'has stopped');
        this.startLater(node, this.#diskRandom);
      },
      onFailed: (node, error, actor) => {
        if (node.isExitExpected || node.mayExitOnHang) return this.#stopFailed(node);
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        this.#violation ??= new Violation(`${node.name}: ${actor} failed: ${text}`);
      },
      diskWatch: (node) => this.#watchDisk(node),
    };
  }

  #watchDisk(node: SimNode): DiskWatch {
    return {
      onPromise: () => this.requestMicrotasks(),
      verdict: () => {
        if (!node.isDiskFlaky) return 'fine';
        node.isDiskFlaky = false;
        node.isExitExpected = true;
        this.trace.add(node.name, 'a write fails');
        const { incarnations } = node;
        this.clock.after(STOP_MS, () => {
          const isLate = node.isUp && node.incarnations === incarnations && !node.isBlocked && !node.isDiskHanging;
          this.guard(() => check(!isLate, () => `${node.name} is still running after a failed write`));
        });
        return chance(this.#diskRandom, 0.5) ? 'failed-kept' : 'failed-lost';
      },
      later: (run) => {
        const { incarnations } = node;
        this.clock.after(between(this.#diskRandom, 0, this.plan.writeDelayMsMax), () => {
          if (node.isUp && node.incarnations === incarnations) run();
        });
      },
    };
  }

  /** Restarts a node after a random outage, possibly with a rollback, corruption or an immediate crash. */
  startLater(node: SimNode, random: Random): void {
    this.clock.after(this.plan.outageMsMax * random(), () => {
      if (node.isUp) return;
      this.staleCopies.restoreCopy(node);
      this.damage.corrupt(node);
      this.trace.add(node.name, 'restarts');
      node.start();
      if (!chance(random, this.plan.crashAtStartShare)) return;
      this.clock.after(between(random, 0, START_CRASH_MS), () => {
        if (!node.isUp) return;
        this.trace.add(node.name, 'crashes during startup');
        node.crash(random, 'any-subset');
        this.startLater(node, random);
      });
    });
  }

  /** The first storage error terminates the process, and a supervisor restarts it. */
  #stopFailed(node: SimNode): void {
    this.trace.add(node.name, 'exits after a fatal error');
    node.crash(this.#diskRandom, 'any-subset');
    this.startLater(node, this.#diskRandom);
  }

  #handleLogLine(node: SimNode, level: string, message: string, fields: LogFields): void {
    this.trace.add(node.name, `${level} ${message} ${textOf(fields)}`);
    this.guard(() => {
      if (message === 'raft: leader') this.#elected(node, Number(fields['term']));
      // Read the head now: log recovery may finish before the next check.
      if (message.startsWith('raft log: ')) this.raftChecks.durableHead(node);
      // I7 would have caught real divergence earlier, so this would be a false alarm.
      check(!/have different states|state of this server/.test(message), () => `${node.name}: ${message}`);
      if (message === 'raft: configuration') {
        this.invariants.voters.inForce(Number(fields['index']), idsIn(fields['voters']), idsIn(fields['outgoing']));
      }
      if (fields['reason'] === 'mailbox-full')
        throw new Violation(`${node.name}: a mailbox is full: ${textOf(fields)}`);
    });
  }
}

/** A Sunday in March, 90 seconds before Berlin's clocks spring forward. */
const START_MS = Date.UTC(2026, 2, 29, 0, 58, 30);
/** A node must exit within this time of a failed write, allowing for hanging disks and threads. */
const STOP_MS = 30_000;
const START_CRASH_MS = 40;
/** As many events as a seed's whole fault phase. */
const EVENTS_AT_ONCE_MAX = 20_000;
/** Enough for any chain of awaits between two disk operations. */
const MICROTASKS_PER_ROUND = 16;
const MICROTASK_ROUNDS = 64;
/** The interval of the servers' discovery announcements. */
const DISCOVERY_MS = 2_000;
/** More output than is sent inline with a result. */
const LARGE_OUTPUT_BYTES = 10_000;
const LARGE_OUTPUT_EVERY = 10;
/** Shared by all worlds: building a table takes 40 ms. */
const ZONES: Zones = createIntlZones();
/** The same rules with an older version, so a leader with newer data replans all jobs without changing them. */
const OLD_ZONES: Zones = { ...ZONES, version: '2020a' };

function idsIn(field: unknown): readonly string[] {
  return String(field).split(' ').filter(isId);
}

function textOf(fields: LogFields): string {
  return Object.entries(fields)
    .filter(([key]) => key !== 'node' && key !== 'actor')
    .map(([key, value]) => `${key}=${String(value).split('\n')[0]}`)
    .join(' ');
}
