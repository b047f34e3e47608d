/**
 * A server's one link to the leader for all the workers that it hosts. A worker is an application that processes runs;
 * the cluster knows it as a node whose session this server keeps open.
 *
 *   streams, polls ◄──► leases ──► host ──► leader     `leases`: all workers every second, and changed ones at once
 *                          ▲         └────► results ──► `finish`
 *                          └──────── `execute`, `cancel`, `leases-renewed`
 *
 * An idle worker has no timer and causes no message of its own.
 */

import type { Timer } from '../../base/clock.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import { SuspendDetector } from '../../base/suspend-detector.ts';
import type { Log } from '../../base/telemetry.ts';
import { chunks } from '../../dispatcher/batches.ts';
import type { FromNode, LeaseStatus, LeasesRenewed, ToWorkerHost } from '../../executors/protocol.ts';
import { packFinish } from '../../jobs/packed-finish.ts';
import { type LeaseHost, type LeaseSettings, type WorkerHostOptions, WorkerLease } from './worker-lease.ts';
import { WorkerResults } from './worker-results.ts';

interface SentReport {
  readonly sentMs: number;
  readonly leases: readonly WorkerLease[];
  readonly workers: readonly LeaseStatus[];
}

const TICK_MS = 1_000;
const WORKERS_PER_REPORT = 2_000;
/** Repeated hellos and leaves per tick. Each may become a log entry; the others follow in later ticks. */
const REQUESTS_PER_TICK = 500;
/** Leases that are looked up in the state per tick, to see whether another server has taken them over. */
const READS_PER_TICK = 500;
const WARNINGS_PER_MINUTE = 20;

export class WorkerHost implements LeaseHost {
  readonly options: WorkerHostOptions;
  /** By node id. */
  readonly leases = new Map<string, WorkerLease>();
  readonly results: WorkerResults;
  readonly log: Log;
  leader: string | null = null;
  #term = -1;
  readonly #reports = new Map<number, SentReport>();
  #lastReport = 0;
  #requestsLeft = REQUESTS_PER_TICK;
  readonly #changed = new Set<WorkerLease>();
  #unanswered = new Set<WorkerLease>();
  #isFlushDue = false;
  readonly #suspend = new SuspendDetector();
  #timer: Timer | null = null;

  constructor(options: WorkerHostOptions) {
    this.options = options;
    this.log = rateLimited(options.log, options.clock, WARNINGS_PER_MINUTE);
    this.results = new WorkerResults({
      ...options,
      node: options.server,
      leader: () => this.leader,
      toLeader: (leader, message) => options.toLeader(leader, packed(message)),
    });
  }

  get awakeSinceMs(): number {
    return this.#suspend.awakeSinceMs(this.options.clock);
  }

  /** Opens a lease, and asks the leader for its session without waiting for the next beacon. */
  open(settings: LeaseSettings): void {
    const lease = new WorkerLease(this, settings);
    this.leases.set(lease.node, lease);
    this.#timer ??= this.#scheduleTick();
    if (this.leader === null) return;
    lease.session.onBeacon(this.leader, this.#term);
    this.options.toLeader(this.leader, lease.hello());
  }

  /** Forgets a lease without notifying the leader. */
  drop(lease: WorkerLease): void {
    if (this.leases.get(lease.node) !== lease) return;
    this.leases.delete(lease.node);
    this.#changed.delete(lease);
    // The last answer goes first, or it would call the withdrawn results done.
    lease.end();
    this.results.withdrawLosses(lease);
  }

  close(): void {
    this.#timer?.cancel();
    for (const lease of this.leases.values()) this.drop(lease);
  }

  receive(message: ToWorkerHost): void {
    switch (message.type) {
      case 'beacon':
        return this.#onBeacon(message.leader, message.term);
      case 'leases-renewed':
        return this.#onRenewed(message);
      case 'for-worker':
        return this.leases.get(message.worker)?.receive(message.message);
      case 'acknowledge':
        return this.results.acknowledge(message.executions);
      case 'output-stored':
        return this.results.stored(message.execution, message.server);
    }
  }

  request(message: FromNode): boolean {
    if (this.#requestsLeft === 0) return false;
    this.#requestsLeft -= 1;
    if (this.leader !== null) this.options.toLeader(this.leader, message);
    return true;
  }

  flushSoon(lease: WorkerLease, hasNewStatus = false): void {
    this.#unanswered.add(lease);
    if (hasNewStatus) this.#changed.add(lease);
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.options.turns.schedule(() => this.#guard(() => this.#flush()));
  }

  #flush(): void {
    const leases = this.#unanswered;
    const nowMs = this.options.clock.monotonic();
    this.#isFlushDue = false;
    this.#unanswered = new Set();
    // The status goes first, or the leader would refill the slots that a departing worker frees.
    if (this.#changed.size > 0) this.#report(this.#changed);
    this.results.send(nowMs);
    for (const lease of leases) lease.flush(nowMs);
  }

  #onBeacon(leader: string, term: number): void {
    if (term < this.#term) return;
    const isNew = leader !== this.leader || term !== this.#term;
    const nowMs = this.options.clock.monotonic();
    this.leader = leader;
    this.#term = term;
    for (const lease of this.leases.values()) {
      if (isNew) lease.session.onBeacon(leader, term);
      if (lease.needsHello && this.#requestsLeft > 0) this.request(lease.hello());
    }
    if (!isNew) return;
    this.#report(this.leases.values());
    this.results.onNewLeader();
    this.results.send(nowMs);
  }

  #report(all: Iterable<WorkerLease>): void {
    const { server: node, boot, clock, toLeader } = this.options;
    const registered = [...all].filter(({ session, isDropped }) => session.session !== null && !isDropped);
    this.#changed.clear();
    if (this.leader === null) return;
    for (const leases of chunks(registered, WORKERS_PER_REPORT)) {
      const workers = leases.map((lease) => lease.status);
      this.#lastReport += 1;
      this.#reports.set(this.#lastReport, { sentMs: clock.monotonic(), leases, workers });
      toLeader(this.leader, { type: 'leases', node, boot, report: this.#lastReport, workers });
    }
  }

  #onRenewed({ leader, boot, report, nowMs, keptMs, declined }: LeasesRenewed): void {
    const sent = this.#reports.get(report);
    if (sent === undefined || boot !== this.options.boot || leader !== this.leader) return;
    this.#reports.delete(report);
    const refused = new Set(declined);
    const { awakeSinceMs } = this;
    const monotonicMs = this.options.clock.monotonic();
    sent.leases.forEach((lease, position) => {
      const [, session] = sent.workers[position] as LeaseStatus;
      if (refused.has(position)) lease.isDeclined ||= session === lease.session.session;
      else
        lease.renew(
          { leader, boot: lease.boot, session, echoMs: sent.sentMs, nowMs, keptMs },
          awakeSinceMs,
          monotonicMs,
        );
    });
  }

  #scheduleTick(): Timer {
    return this.options.clock.after(TICK_MS, () => this.#guard(() => this.#tick()));
  }

  #tick(): void {
    const { clock, downMs } = this.options;
    const nowMs = clock.monotonic();
    const { awakeSinceMs } = this;
    this.#timer = this.#scheduleTick();
    this.#requestsLeft = REQUESTS_PER_TICK;
    for (const [report, { sentMs }] of this.#reports) if (nowMs - sentMs > downMs) this.#reports.delete(report);
    let readsLeft = READS_PER_TICK;
    for (const lease of this.leases.values()) {
      lease.session.noteWakeUp(awakeSinceMs);
      if (lease.needsHello && readsLeft-- > 0 && lease.isReplaced) this.drop(lease);
      else lease.tick(nowMs);
    }
    this.#report(this.leases.values());
    this.results.tick(nowMs);
    this.results.send(nowMs);
  }

  /** An exception, such as a disk failure, stops the process, as in an actor. */
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.options.onStopProcess(error, 'worker');
    }
  }
}

function packed(message: FromNode): FromNode {
  if (message.type !== 'finish') return message;
  return { ...message, type: 'packed-finish', finishes: message.finishes.map(packFinish) };
}
