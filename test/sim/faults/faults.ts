/** Injects the plan's faults at seeded random times. */
import { CodedError } from '../../../src/base/errors.ts';
import { SAMPLE_TTL_MS } from '../../../src/scheduler/leader/cluster-time.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick, STREAMS } from '../draw.ts';
import { MIN_FREE_BYTES } from '../runtime/members.ts';
import { Participant } from '../runtime/participant.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { clog, partition } from './network-faults.ts';

/** Exceeds the tolerated clock skew, so such a jump must not move logged time. */
const JUMP_MS_MIN = 30_000;
const JUMP_MS_MAX = 3 * 86_400_000;
const JUMP_PAUSE_MS = SAMPLE_TTL_MS + 1_000;
/** A few election timeouts, so that the partitioned server may lead again before its log is repaired. */
const ISOLATION_MS_MAX = 4_000;
/** Long enough for a server to exit because of its hanging disk. */
const LONG_STALL_MS_MAX = 120_000;
const SLOW_CONSUMER_MS = 1_000;
const RECONNECT_MS = 250;

export class Faults extends Participant {
  #jumpFromMs = 0;

  constructor(world: World) {
    super(world, STREAMS.faults);
    world.onElected = (leader) => {
      const { shortTermShare } = world.plan;
      if (!this.isStopped && shortTermShare > 0 && chance(this.random, shortTermShare)) this.#isolateLeader(leader);
    };
  }

  start(): void {
    const { plan, hints } = this.world;
    this.repeat(plan.partitionEveryMs, () => this.#partition());
    this.repeat(plan.clogEveryMs, () => clog(this.world, this.random));
    this.repeat(plan.downEveryMs, () => this.#takeNetworkDown());
    this.repeat(plan.wrongHintEveryMs, () => hints.sendFalseHints());
    this.repeat(plan.crashEveryMs, () => this.#crash());
    this.repeat(plan.isolateLeaderEveryMs, () => {
      const { leader } = this.world;
      if (leader !== undefined) this.#isolateLeader(leader);
    });
    this.repeat(plan.stallEveryMs, () => this.#hangDisk(pick(this.random, this.world.nodes)));
    this.repeat(plan.diskFailEveryMs, () => this.#failDisk());
    this.repeat(plan.copyEveryMs, () => this.world.staleCopies.make());
    this.repeat(plan.diskFlakeEveryMs, () => this.#failOneWrite());
    this.repeat(plan.lowDiskEveryMs, () => this.#lowerDiskSpace());
    this.repeat(plan.loopStallEveryMs, () => this.#stallLoop());
    this.repeat(plan.pauseEveryMs, () => this.#pause());
    this.repeat(plan.threadDeathEveryMs, () => this.#killThread());
    this.repeat(plan.secondProcessEveryMs, () => this.#openSecondProcess());
    this.repeat(plan.skewEveryMs, () => this.#skewClock());
    this.repeat(plan.jumpEveryMs, () => this.#jumpClock());
  }

  /** Crashes or partitions the leader now. */
  failLeader(): void {
    const { leader } = this.world;
    if (this.isStopped || leader === undefined) return;
    if (chance(this.random, 0.5)) this.#crashNode(leader);
    else this.#isolateLeader(leader);
  }

  #later(delayMsMax: number, run: () => void): void {
    this.world.clock.after(this.random() * delayMsMax, () => {
      if (!this.isStopped) run();
    });
  }

  #partition(): void {
    const { network, plan, trace } = this.world;
    partition(this.world, this.random);
    this.#later(plan.partitionMsMax, () => {
      trace.add('world', 'heals the network');
      network.heal();
    });
  }

  #takeNetworkDown(): void {
    const { network, plan, trace } = this.world;
    trace.add('world', 'network goes down');
    network.goDown();
    this.#later(plan.downMsMax, () => {
      trace.add('world', 'network is back up');
      network.comeUp();
    });
  }

  #crash(): void {
    this.#crashNode(pick(this.random, this.world.nodes));
  }

  #crashNode(node: SimNode): void {
    const { trace } = this.world;
    const random = this.random;
    if (!node.isUp) return;
    const mode = chance(random, 0.5) ? 'prefix' : 'any-subset';
    trace.add(node.name, `crashes, ${mode}`);
    node.crash(random, mode);
    this.world.startLater(node, random);
  }

  /**
   * Partitions a leader so that its last entries reach few followers or none. Repeating this for its successors makes
   * all logs diverge (figure 8 of the Raft paper).
   */
  #isolateLeader(leader: SimNode): void {
    const { plan, servers, trace } = this.world;
    const isFullyIsolated = chance(this.random, 0.6);
    const others = servers.filter((server) => server !== leader && (isFullyIsolated || chance(this.random, 0.6)));
    if (others.length === 0) return;
    const isInboundCut = chance(this.random, 0.6);
    const links = others.flatMap(({ id }) => [
      [leader.id, id] as const,
      ...(isInboundCut ? [[id, leader.id] as const] : []),
    ]);
    const names = others.map(({ name }) => name).join();
    trace.add(
      leader.name,
      `is leader and can no longer send to ${names}${isInboundCut ? ' or receive from them' : ''}`,
    );
    this.world.onLeaderIsolated(leader);
    const forMs = between(this.random, 0, ISOLATION_MS_MAX);
    this.#cutFor(forMs, links);
    const nextFault = pick(this.random, ['crashes', 'writes slowly', 'sleeps', 'keeps running'] as const);
    if (nextFault === 'crashes') this.#later(plan.shortTermMsMax, () => this.#crashNode(leader));
    // Its writes are still in flight when a new leader overwrites those entries.
    else if (nextFault === 'writes slowly') this.#hangDisk(leader);
    // It resumes before it can learn that it was deposed.
    else if (nextFault === 'sleeps') this.#block(leader, 'process', between(this.random, 0.7, 1) * forMs);
  }

  #cutFor(forMs: number, links: readonly (readonly [from: string, to: string])[]): void {
    const { clock, network } = this.world;
    for (const [from, to] of links) network.cut(from, to);
    clock.after(forMs, () => {
      for (const [from, to] of links) network.mend(from, to);
    });
  }

  /** Blocks the event loop of one thread. */
  #stallLoop(): void {
    const { nodes, plan } = this.world;
    this.#block(
      pick(this.random, nodes),
      chance(this.random, 0.5) ? 'main' : 'consensus',
      this.random() * plan.loopStallMsMax,
    );
  }

  /** Pauses a process, often the leader, which then resumes unaware that it was deposed. */
  #pause(): void {
    const { leader, nodes, plan } = this.world;
    const node = leader !== undefined && chance(this.random, 0.4) ? leader : pick(this.random, nodes);
    const forMs = this.random() * plan.pauseMsMax;
    this.#block(node, 'process', forMs);
    // Kill it just before it resumes, so that runs which finished meanwhile are never reported.
    if (chance(this.random, 0.2)) this.world.clock.after(0.99 * forMs, () => !this.isStopped && this.#crashNode(node));
    // NATS disconnects a slow consumer, and drops its messages until it reconnects.
    const isDisconnected = forMs > SLOW_CONSUMER_MS && chance(this.random, 0.5);
    const others = nodes.filter((other) => other !== node);
    const links = others.map(({ id }) => [id, node.id] as const);
    if (isDisconnected) this.#cutFor(forMs + RECONNECT_MS, links);
  }

  #block(node: SimNode, target: 'process' | 'main' | 'consensus', forMs: number): void {
    const { clock, trace } = this.world;
    const resume = node.block(target);
    if (resume === undefined) return;
    trace.add(node.name, `is paused for ${Math.round(forMs)} ms (${target})`);
    clock.after(forMs, resume);
  }

  #killThread(): void {
    const { servers, trace } = this.world;
    const node = pick(this.random, servers);
    if (node.killThread()) trace.add(node.name, 'loses its consensus thread');
  }

  /** Checks that the directory lock rejects a second process, which could otherwise vote twice. */
  #openSecondProcess(): void {
    const { nodes, trace } = this.world;
    const node = pick(this.random, nodes);
    if (node.running === undefined) return;
    let refusal = '';
    try {
      node.drive.open();
    } catch (error) {
      refusal = error instanceof CodedError ? error.code : String(error);
    }
    trace.add(node.name, 'a second process opens its directory');
    this.world.guard(() =>
      check(refusal === 'directory-unusable', () => `${node.name}: a second process acquired the directory lock`),
    );
  }

  /** Fails a single write. The node must not ignore the error. */
  #failOneWrite(): void {
    const { nodes } = this.world;
    const node = pick(this.random, nodes);
    if (node.running !== undefined) node.isDiskFlaky = true;
  }

  #skewClock(): void {
    const { nodes, plan, trace } = this.world;
    const node = pick(this.random, nodes);
    if (Math.abs(node.skewMs) >= JUMP_MS_MIN) return;
    node.skewMs = Math.round(between(this.random, -plan.skewMsMax, plan.skewMsMax));
    trace.add(node.name, `clock is skewed by ${node.skewMs} ms`);
  }

  /** Jumps one clock at a time, and waits for the leader's old samples to expire, so that most clocks are right. */
  #jumpClock(): void {
    const { clock, plan, servers, trace } = this.world;
    // A single server has no other clock to compare with.
    if (plan.voters === 1) return;
    const skewedServer = servers.find((server) => Math.abs(server.skewMs) >= JUMP_MS_MIN);
    if (skewedServer !== undefined) {
      skewedServer.skewMs = 0;
      this.#jumpFromMs = clock.monotonic() + JUMP_PAUSE_MS;
      trace.add(skewedServer.name, 'clock is corrected');
    }
    if (clock.monotonic() < this.#jumpFromMs) return;
    const server = pick(this.random, servers);
    const size = between(this.random, JUMP_MS_MIN, chance(this.random, 0.5) ? JUMP_MS_MAX : 10 * JUMP_MS_MIN);
    server.skewMs = Math.round(chance(this.random, 0.7) ? size : -size);
    trace.add(server.name, `clock jumps by ${server.skewMs} ms`);
  }

  #failDisk(): void {
    const { nodes, trace } = this.world;
    const node = pick(this.random, nodes);
    if (!node.isUp) return;
    trace.add(node.name, 'disk fails');
    if (node.config.isServer) this.world.raftChecks.durableHead(node);
    node.isExitExpected = true;
    node.isDiskDead = true;
    node.drive.fail('no space left on device');
  }

  /** Lowers free disk space temporarily, possibly too briefly to be noticed. */
  #lowerDiskSpace(): void {
    const { nodes, servers, plan, trace } = this.world;
    const affectsManyServers = chance(this.random, 0.6);
    const affected = affectsManyServers ? servers.filter(() => chance(this.random, 0.8)) : [pick(this.random, nodes)];
    for (const { name, drive } of affected) {
      const freeBytes = Math.floor(between(this.random, 0, MIN_FREE_BYTES));
      trace.add(name, `has ${freeBytes} bytes free`);
      drive.setFreeBytes(freeBytes);
      this.#later(plan.lowDiskMsMax, () => {
        trace.add(name, 'has free disk space again');
        drive.setFreeBytes(Number.POSITIVE_INFINITY);
      });
    }
  }

  #hangDisk(node: SimNode): void {
    const { plan, trace } = this.world;
    trace.add(node.name, 'disk hangs');
    node.hang();
    this.#later(chance(this.random, 0.1) ? LONG_STALL_MS_MAX : plan.stallMsMax, () => {
      trace.add(node.name, 'disk resumes');
      node.resumeWrites();
    });
  }
}
