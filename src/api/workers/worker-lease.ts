/**
 * One worker on the server that hosts it. The lease has two halves: the worker renews one by each line or poll, and
 * the leader renews the other for all of a server's workers together. An attempt is handed out only while both hold.
 *
 * A worker that closes its connection or falls silent is *away*: it gets no new work, and its undelivered attempts are
 * refused. So is one that only sends heartbeats, which is soon reported as *stalled*. A worker is gone once its
 * delivered attempts are lost too. If it returns after that, it gets a new lease.
 */

import type { Turns } from '../../actors/system.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import type { ExecutorActorOptions } from '../../executors/executor-message.ts';
import { type ForWorker, type FromNode, type LeaseStatus, partResponse } from '../../executors/protocol.ts';
import { SessionLease } from '../../executors/session-lease.ts';
import type { SpecOptions } from '../../executors/spec-of-order.ts';
import { type RefusalReason, WORKER_TIMEOUT_MS } from '../../jobs/execution.ts';
import { workerExecutorName } from '../../jobs/placement/node-executors.ts';
import { takesType } from '../../jobs/placement/worker-types.ts';
import type { NodeRow } from '../../scheduler/state/model/rows.ts';
import { encodeLocation, SETTLED } from './place-token.ts';
import { type KnownAttempts, RemoteAttempts } from './remote-attempts.ts';
import {
  firstSpecs,
  type StallReport,
  type WorkerAnswer,
  type WorkerAttemptSpec,
  type WorkerCall,
} from './worker-call.ts';
import { type OrderHolder, type OrderServices, type StartedAttempt, WorkerOrders } from './worker-orders.ts';

export interface WorkerHostOptions
  extends Pick<ExecutorActorOptions, 'version' | 'knownLevel' | 'toLeader' | 'toServer' | 'servers'>,
    SpecOptions {
  readonly clock: Clock;
  readonly turns: Turns;
  readonly log: Log;
  readonly onStopProcess: (error: unknown, actor: string) => void;
  /** This server's node id and incarnation. */
  readonly server: string;
  readonly boot: number;
  readonly leaseMs: number;
  /** No response from a server stays valid for longer than this after its last contact with the leader. */
  readonly downMs: number;
  /** Reads the replicated state. A worker's `via` is its hosting server, and `boot` its incarnation number. */
  readonly rowOf: (node: string) => WorkerRow | undefined;
}

export type WorkerRow = Pick<NodeRow, 'via' | 'boot' | 'executors' | 'types'> & {
  readonly slots?: number;
};

export interface LeaseHost extends OrderServices {
  readonly options: WorkerHostOptions;
  readonly log: Log;
  readonly awakeSinceMs: number;
  /** Sends a message to the leader, or returns false if too many were sent this second. */
  request(message: FromNode): boolean;
  /** Calls the lease's `flush` and sends its results, once the current messages are handled. */
  flushSoon(lease: WorkerLease, hasNewStatus?: boolean): void;
  drop(lease: WorkerLease): void;
}

export interface LeaseSettings
  extends Pick<WorkerCall, 'name' | 'jobs' | 'slots' | 'types' | 'tags' | 'sharing' | 'kills' | 'isLeaving'> {
  readonly node: string;
  readonly boot: number;
  readonly started: readonly StartedAttempt[];
}

/** An open stream or poll. */
export interface WorkerConnection {
  readonly id: string | undefined;
  /** Answers if there is news. Called after each change, and with `isTick` every second. */
  flush(nowMs: number, isTick: boolean): void;
  /** Answers for the last time, without attempts. */
  end(): void;
}

const CLOCK_DRIFT_FACTOR = 1.25;
/** A shorter block is not worth two log entries. */
const STALLED_MS = 5_000;
/** If the leader confirms none of them, the lease is dropped and the session expires. */
const LEAVE_TRIES_MAX = 3;

export class WorkerLease implements OrderHolder {
  readonly node: string;
  readonly boot: number;
  slots: number;
  readonly session: SessionLease;
  readonly runs: RemoteAttempts;
  readonly connections = new Set<WorkerConnection>();
  /** Monotonic time by which all responses from earlier leases have expired. */
  settledMs = Number.POSITIVE_INFINITY;
  /** When the leader's last grant ends. Unlike the session's lease, this survives a jump of the clock. */
  inContactUntilMs = Number.NEGATIVE_INFINITY;
  uncommitted = 0;
  /** The leader has not renewed the session, because it is closed or replaced. */
  isDeclined = false;
  /** The worker was silent for so long that attempts were lost, or that it was made to leave. */
  hasExpired = false;
  isLeaving: boolean;
  isDropped = false;
  readonly #host: LeaseHost;
  readonly #settings: LeaseSettings;
  readonly #orders: WorkerOrders;
  readonly #place: string;
  #jobs: readonly string[];
  #haveJobsChanged = false;
  #haveSlotsChanged = false;
  /** Attempts that are recorded as lost, but can still succeed. */
  #late: readonly string[];
  #lastSeenMs: number;
  /** The connection of the worker's last open request has closed. */
  #hasDisconnected = false;
  /** Monotonic time from which the worker takes no new work, until a report that it sent later; otherwise null. */
  #pausedMs: number | null = null;
  #isAway: boolean;
  /** The first heartbeat since the worker's last report, or null. */
  #blockedMs: number | null = null;
  /** After this time, the worker starts none of the attempts that it has been sent. */
  #attemptsExpireMs = 0;
  #leaveTries = 0;

  constructor(host: LeaseHost, settings: LeaseSettings) {
    const { node, boot, slots, jobs, started } = settings;
    const { clock, server, leaseMs } = host.options;
    this.node = node;
    this.boot = boot;
    this.slots = slots;
    this.isLeaving = settings.isLeaving;
    this.session = new SessionLease({ boot, leaseMs });
    this.runs = new RemoteAttempts(clock, () => this.onChange(), settings.kills);
    this.#host = host;
    this.#settings = settings;
    this.#orders = new WorkerOrders(host, this);
    this.#place = encodeLocation({ server, boot });
    this.#jobs = jobs;
    this.#late = started.flatMap(({ execution, isLate }) => (isLate === true ? [execution] : []));
    this.#isAway = this.#late.length > 0;
    this.#lastSeenMs = clock.monotonic();
    for (const attempt of started) this.#orders.resume(attempt);
  }

  get clock(): Clock {
    return this.#host.options.clock;
  }

  /** Whether this server's copy of the state shows that another server has taken the worker over. */
  get isReplaced(): boolean {
    const { server, rowOf } = this.#host.options;
    const row = rowOf(this.node);
    return row !== undefined && (row.boot > this.boot || (row.boot === this.boot && row.via !== server));
  }

  get isFullyResumed(): boolean {
    return this.#orders.isFullyResumed;
  }

  /** Whether the leader needs more than `status`. */
  get needsHello(): boolean {
    if (this.session.session === null || this.isDeclined) return true;
    if (!this.#haveJobsChanged && !this.#haveSlotsChanged) return false;
    const row = this.#host.options.rowOf(this.node);
    if (this.#haveSlotsChanged && row?.slots !== this.slots) return true;
    return row?.executors?.join() !== this.#jobs.map(workerExecutorName).join();
  }

  get status(): LeaseStatus {
    const presence = this.isLeaving ? 'leaving' : this.#isStalled ? 'stalled' : this.#isAway ? 'away' : 'ready';
    return [this.node, this.session.session as number, this.runs.size + this.#orders.waiting, presence];
  }

  get #isStalled(): boolean {
    return this.#blockedMs !== null && this.#pausedMs !== null && this.#pausedMs - this.#blockedMs >= STALLED_MS;
  }

  hello(): FromNode {
    const { version, knownLevel, server, clock } = this.#host.options;
    const { node, boot, name, tags, sharing, types } = this.#settings;
    return {
      ...{ type: 'hello', node, boot, name: `${name}-${node.slice(0, 6)}`, tags, slots: this.slots },
      ...{ isServer: false, version, knownLevel, address: '', via: server },
      ...{ executors: this.#jobs.map(workerExecutorName), isDraining: this.isLeaving },
      ...(sharing && { sharing }),
      ...(types && { types }),
      ...(this.#isAway && { isAway: true }),
      ...{ sentAtMs: clock.monotonic(), wallMs: clock.now() },
    };
  }

  /** Handles a message from the leader or another server. */
  receive(message: ForWorker['message']): void {
    const nowMs = this.clock.monotonic();
    switch (message.type) {
      case 'welcome':
        return this.renew(message, this.#host.awakeSinceMs, nowMs);
      case 'execute':
        for (const order of message.items) this.#orders.execute(order, nowMs);
        return this.onChange();
      case 'reconcile':
        for (const order of message.executions) this.#orders.reconcile(order);
        return;
      case 'cancel':
        for (const one of message.executions) this.#orders.cancel(one, message.graceMs, message.isBlackout === true);
        return;
      case 'part-wanted':
        return this.runs.read(message, (part) =>
          this.#host.options.toServer(message.server, partResponse(message, part)),
        );
      case 'left':
        if (this.isLeaving && message.boot === this.boot && message.session === this.session.session)
          this.#host.drop(this);
        return;
      default:
        return;
    }
  }

  renew(welcome: Parameters<SessionLease['welcome']>[0], awakeSinceMs: number, nowMs: number): void {
    if (this.isDropped) return;
    this.session.noteWakeUp(awakeSinceMs);
    const hadLease = this.session.mayStart(nowMs);
    const status = this.session.welcome(welcome);
    if (status === 'old') return;
    this.isDeclined = false;
    this.inContactUntilMs = Math.max(this.inContactUntilMs, this.session.keptUntilMs);
    this.settledMs = Math.min(this.settledMs, nowMs + CLOCK_DRIFT_FACTOR * this.#host.options.downMs);
    if (status === 'new-session') this.#orders.onNewSession(welcome.session);
    // The worker's status may have changed since its hello.
    if (status === 'new-session' || !hadLease) this.#host.flushSoon(this, status === 'new-session');
  }

  /** Whether the attempt is unknown here, and so may have come from another lease. */
  isUnknown(execution: string): boolean {
    return !this.runs.has(execution) && this.#host.results.ownerOf(execution) !== this;
  }

  /** Whether the worker may forget an attempt whose end it has reported. */
  isDone(execution: string): boolean {
    return !this.#host.results.isPending(execution);
  }

  /** Applies a line or a poll that reached a server at `receivedMs`. */
  report({ runs, isLeaving }: Pick<WorkerCall, 'runs' | 'isLeaving'>, receivedMs: number): void {
    this.#lastSeenMs = Math.max(this.#lastSeenMs, receivedMs);
    if (this.#pausedMs !== null && receivedMs > this.#pausedMs) {
      this.#pausedMs = null;
      this.#blockedMs = null;
    }
    this.#hasDisconnected = false;
    for (const run of runs) this.runs.applyReport(run);
    // A worker that returned attempts unstarted and stayed would get them again, without end.
    if (isLeaving || runs.some(({ end }) => end?.isUnstarted === true)) this.#leave();
    this.#updatePresence(receivedMs);
  }

  /**
   * Takes note that the worker had exactly these attempts when it knew `place`. `isExclusive`: it no longer acts on any
   * earlier response, so the token need not be settled.
   */
  confirmAttempts(place: string | null, known: KnownAttempts, isExclusive: boolean): void {
    // A request with a different token may have been sent before the resumed attempts started.
    if (place !== this.#place && place !== this.#place + SETTLED) return;
    this.runs.loseForgotten(known);
    if (isExclusive || place !== this.#place) this.#orders.onFullyResumed();
  }

  setJobs(jobs: readonly string[]): void {
    if (jobs === this.#jobs || jobs.join() === this.#jobs.join()) return;
    this.#jobs = jobs;
    this.#haveJobsChanged = true;
    this.#host.request(this.hello());
    this.runs.refuseUndelivered(jobs);
  }

  setSlots(slots: number): void {
    if (slots === this.slots) return;
    this.slots = slots;
    this.#haveSlotsChanged = true;
    this.#host.request(this.hello());
    if (this.runs.size > slots) this.runs.refuseUndelivered();
    this.onChange();
  }

  /** Whether the request declares other types than the lease has. One that declares none keeps them. */
  hasOtherTypes({ types }: WorkerCall): boolean {
    return types !== undefined && JSON.stringify(types) !== JSON.stringify(this.#settings.types);
  }

  /** Renews the worker's half of the lease, but gives it no work until its next report. */
  pause(): void {
    this.#lastSeenMs = this.clock.monotonic();
    this.#pausedMs = this.#lastSeenMs;
    this.#updatePresence(this.#lastSeenMs);
  }

  /** Any new attempt changes the stall token, so a delayed heartbeat cannot reclaim one that has started since. */
  heartbeat(report: StallReport | undefined, nowMs: number): WorkerAnswer {
    this.#blockedMs ??= nowMs;
    this.pause();
    const answer = this.answer(nowMs, nowMs);
    if (!this.#isStalled || nowMs <= this.#attemptsExpireMs) return answer;
    const stall = `${this.boot}-${this.#attemptsExpireMs}`;
    if (report?.token === stall) this.runs.reclaim(report);
    return { ...answer, stall };
  }

  /** Takes back attempts that a connection has not passed on: all of them by default. */
  takeBack(connection: string, executions?: readonly string[]): void {
    this.runs.notDelivered(connection, executions);
    this.runs.refuseUndelivered(this.#isAway || this.isLeaving ? [] : this.#jobs);
    this.onChange();
  }

  /** Call when a connection has broken. The worker is away unless it has another. */
  onDisconnected(): void {
    this.#hasDisconnected = this.connections.size === 0;
    this.#updatePresence(this.clock.monotonic());
  }

  /** The lease that answers a report from `receivedMs`, without attempts, stops or acknowledgements. */
  answer(receivedMs: number, nowMs: number): WorkerAnswer {
    const validMs = Math.max(0, Math.round(this.validUntilMs(receivedMs) - receivedMs));
    return {
      place: nowMs < this.settledMs ? this.#place : this.#place + SETTLED,
      start: [],
      stop: [],
      done: [],
      validMs,
    };
  }

  validUntilMs(receivedMs: number): number {
    return Math.min(this.session.keptUntilMs, receivedMs + WORKER_TIMEOUT_MS);
  }

  /** Returns the next attempts for a connection, and records that it carries them. */
  takeAttempts(
    connection: string | undefined,
    known: KnownAttempts,
    receivedMs: number,
    nowMs: number,
  ): readonly WorkerAttemptSpec[] {
    if (this.runs.size === 0 || this.validUntilMs(receivedMs) <= nowMs) return [];
    const specs = firstSpecs(this.runs.specsExcept(known));
    this.runs.delivered(specs, connection);
    const expireMs = receivedMs + CLOCK_DRIFT_FACTOR * (this.validUntilMs(receivedMs) - receivedMs);
    if (specs.length > 0) this.#attemptsExpireMs = Math.max(this.#attemptsExpireMs, expireMs);
    return specs;
  }

  refusalOf(job: string, type: string | undefined): RefusalReason | null {
    if (this.isLeaving) return 'draining';
    if (!takesType(this.#settings, job, type)) return 'undelivered';
    return this.#isAway || (this.#haveJobsChanged && !this.#jobs.includes(job)) ? 'undelivered' : null;
  }

  onCommitted(execution: string): void {
    this.onChange();
    if (this.#late.length === 0) return;
    this.#late = this.#late.filter((late) => late !== execution);
    this.#updatePresence(this.clock.monotonic());
  }

  onChange(): void {
    this.#host.flushSoon(this);
  }

  flush(nowMs: number, isTick = false): void {
    if (this.isDropped) return;
    if (this.#orders.waiting > 0) this.session.noteWakeUp(this.#host.awakeSinceMs);
    this.#orders.startDue(nowMs);
    for (const connection of this.connections) connection.flush(nowMs, isTick);
    if (this.isLeaving && this.runs.size + this.uncommitted === 0) this.#closeSession(isTick);
  }

  tick(nowMs: number): void {
    // A server cut off from the leader may be cut off from the worker too, so it must not time the worker out.
    if (this.inContactUntilMs <= nowMs) this.#lastSeenMs = nowMs;
    this.#updatePresence(nowMs);
    const silentMs = nowMs - this.#lastSeenMs;
    if (silentMs > WORKER_TIMEOUT_MS && (this.runs.loseExpired(silentMs) || this.runs.size === 0)) {
      if (!this.isLeaving)
        this.#host.log.warn('worker timed out', { worker: this.#settings.name, jobs: this.#jobs.join() });
      this.hasExpired = true;
      this.#leave();
    }
    this.flush(nowMs, true);
  }

  /** For the host, which has dropped the lease. */
  end(): void {
    this.isDropped = true;
    for (const connection of this.connections) connection.end();
    this.runs.discard();
  }

  /** A worker that is finishing late attempts is away too: their retries would make their results worthless. */
  #updatePresence(nowMs: number): void {
    const isSilent = nowMs - this.#lastSeenMs > WORKER_TIMEOUT_MS;
    const isAway = this.#hasDisconnected || this.#pausedMs !== null || isSilent || this.#late.length > 0;
    if (isAway === this.#isAway) return;
    this.#isAway = isAway;
    this.#host.flushSoon(this, true);
    if (isAway) this.runs.refuseUndelivered();
  }

  #leave(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;
    this.#host.flushSoon(this, true);
    this.runs.refuseUndelivered();
  }

  /** Only once all results are committed, since the leader takes the session's other attempts for unstarted. */
  #closeSession(isTick: boolean): void {
    const { node, boot } = this;
    const { session } = this.session;
    if (!isTick && (session === null || this.#leaveTries > 0)) return;
    if (this.#leaveTries === LEAVE_TRIES_MAX) this.#host.drop(this);
    else if (session === null || this.#host.request({ type: 'leave', node, boot, session })) this.#leaveTries += 1;
  }
}
