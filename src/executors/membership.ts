/**
 * The node's side of its session with the leader. Hellos and heartbeats maintain the session and its lease, and report
 * that the node is draining or low on disk space; `leave` closes the session.
 *
 *  hello ──► welcome ──► heartbeat ──► welcome …      drain: reported in heartbeats; nothing new starts
 *                                                     leave ──► left: the session closes before the process exits
 */
import type { ActorContext, Reply } from '../actors/actor.ts';
import { JumpGuard } from '../base/jump-guard.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import { SuspendDetector } from '../base/suspend-detector.ts';
import type { Log } from '../base/telemetry.ts';
import type { Shortage } from '../store/disk-space.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply } from './executor-message.ts';
import { KEPT_JOBS_PER_HEARTBEAT, type NodeState, type ToNode } from './protocol.ts';
import { SessionLease } from './session-lease.ts';

const LEAVE_RESEND_MS = 200;
/** How long to wait for the leader to confirm `leave`. The process then exits anyway, and the session expires. */
const LEAVE_TIMEOUT_MS = 1_500;
const REFUSALS_PER_MINUTE = 1;

export interface Load {
  readonly held: number;
  readonly outbox: number;
  /** True if a running attempt would be retried elsewhere should this node become unreachable. */
  readonly isTriedAgain: boolean;
}

export class Membership {
  readonly #options: ExecutorActorOptions;
  readonly #context: ActorContext<ExecutorMessage, ExecutorReply>;
  readonly #isIdle: () => boolean;
  readonly #jumpGuard: JumpGuard;
  readonly #lease: SessionLease;
  readonly #sleep = new SuspendDetector();
  readonly #refusalLog: Pick<Log, 'warn'>;
  #isDraining = false;
  #shortage: Shortage | null = null;
  /** The jobs with kept output that the current round of heartbeats has yet to list. */
  #unlistedJobs: string[] = [];
  #hasLeft = false;
  #hasAskedForSession = false;
  /** Monotonic deadline for resending `leave`; null when not leaving. */
  #leavingUntilMs: number | null = null;
  #leaveReplies: Reply<ExecutorReply>[] = [];

  constructor(
    options: ExecutorActorOptions,
    context: ActorContext<ExecutorMessage, ExecutorReply>,
    isIdle: () => boolean,
  ) {
    this.#options = options;
    this.#context = context;
    this.#isIdle = isIdle;
    this.#refusalLog = rateLimited(context.log, context.clock, REFUSALS_PER_MINUTE);
    this.#jumpGuard = new JumpGuard(context.clock);
    this.#lease = new SessionLease({ boot: options.boot, leaseMs: options.leaseMs ?? 5_000 });
    this.pollDiskSpace();
  }

  get leader(): string | null {
    return this.#lease.leader;
  }

  get session(): number | null {
    return this.#lease.session;
  }

  get isDraining(): boolean {
    return this.#isDraining;
  }

  get hasDiskSpace(): boolean {
    return this.#shortage?.isScarce !== true;
  }

  get mayStart(): boolean {
    return !this.#isDraining && this.#lease.mayStart(this.#awakeMs());
  }

  /** Monotonic time before which no leader expires this node's session. */
  get keptUntilMs(): number {
    this.#awakeMs();
    return this.#lease.keptUntilMs;
  }

  get clusterMs(): number {
    const { clock } = this.#context;
    return this.#lease.clusterMs(clock.monotonic()) ?? clock.now();
  }

  onBeacon(leader: string, term: number): 'old' | 'same-leader' | 'new-leader' {
    const status = this.#lease.onBeacon(leader, term);
    if (status === 'old') return status;
    if (this.#lease.isHelloDue(this.#awakeMs())) this.#sendHello(leader);
    if (status === 'new-leader') this.#sendLeave();
    return status;
  }

  welcome(message: Extract<ToNode, { type: 'welcome' }>): ReturnType<SessionLease['welcome']> {
    this.#awakeMs();
    const status = this.#lease.welcome(message);
    if (status === 'new-session') this.#sendLeave();
    return status;
  }

  pollDiskSpace(): void {
    this.#shortage = this.#options.pollDiskSpace?.() ?? null;
  }

  beat({ held, outbox, isTriedAgain }: Load): void {
    const { leader, session } = this.#lease;
    if (this.#hasLeft || leader === null || session === null) return;
    const { node, boot } = this.#options;
    // `isContent` tells the leader that it need not answer. It is never set while an attempt could be retried
    // elsewhere, because each answer extends the time for which that attempt may outlive the node.
    const isContent = this.#lease.isFresh(this.#awakeMs()) && !isTriedAgain;
    const load = { session, held, outbox, ...(isContent ? { isContent } : this.#availableExecutors()) };
    this.#options.toLeader(leader, {
      type: 'heartbeat',
      node,
      boot,
      ...load,
      ...this.#state(),
      ...this.#nextKeptJobs(),
    });
  }

  /** Irreversible. Notifies the leader immediately so that it stops assigning work here. */
  drain(load: Load): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    this.beat(load);
  }

  leave(reply: Reply<ExecutorReply>): void {
    this.#leaveReplies.push(reply);
    // If no session was requested, there is none to close.
    if (this.#hasLeft || !this.#hasAskedForSession) return this.#endLeaving(this.#hasLeft);
    this.#leavingUntilMs ??= this.#context.clock.monotonic() + LEAVE_TIMEOUT_MS;
    this.leaveAgain();
  }

  leaveAgain(): void {
    if (this.#leavingUntilMs === null) return;
    if (this.#context.clock.monotonic() >= this.#leavingUntilMs) {
      this.#context.log.warn('no leader confirmed that this node is leaving: it will be marked as failed');
      return this.#endLeaving(false);
    }
    this.#sendLeave();
    this.#context.after(LEAVE_RESEND_MS, { type: 'leave-again' });
  }

  refused(): void {
    this.#refusalLog.warn(
      'the leader refuses this node, because it is too old: install the version that the servers run',
    );
  }

  left({ boot, session }: Extract<ToNode, { type: 'left' }>): void {
    if (this.#leavingUntilMs === null || boot !== this.#options.boot || session !== this.#lease.session) return;
    this.#hasLeft = true;
    this.#endLeaving(true);
  }

  /** Returns the monotonic time, after invalidating the lease if the machine has been suspended. */
  #awakeMs(): number {
    const { clock } = this.#context;
    this.#lease.noteWakeUp(this.#sleep.awakeSinceMs(clock));
    return clock.monotonic();
  }

  #sendHello(leader: string): void {
    if (this.#hasLeft) return;
    const { node, boot, name, isServer, tags, slots, version, address } = this.#options;
    const knownLevel = this.#options.offeredLevel?.() ?? this.#options.knownLevel;
    const { machine, outlivedMs } = this.#options;
    if (!this.#isDraining) this.#hasAskedForSession = true;
    const known = {
      ...(machine === undefined ? {} : { machine }),
      ...(outlivedMs === undefined ? {} : { outlivedMs }),
    };
    const self = { node, boot, name, isServer, tags, slots, version, knownLevel, address, ...known };
    this.#options.toLeader(leader, { type: 'hello', ...self, ...this.#state(), ...this.#availableExecutors() });
  }

  #availableExecutors(): Pick<NodeState, 'executors'> {
    return { executors: this.#options.executorsHere?.() ?? [...this.#options.executors.keys()] };
  }

  /** The node asks, because it may have been down when a job was deleted. */
  #nextKeptJobs(): { readonly keptJobs?: readonly string[] } {
    if (this.#unlistedJobs.length === 0)
      this.#unlistedJobs = [...new Set(this.#options.executors.values())].flatMap((one) => one.keptJobs?.() ?? []);
    return this.#unlistedJobs.length === 0 ? {} : { keptJobs: this.#unlistedJobs.splice(-KEPT_JOBS_PER_HEARTBEAT) };
  }

  #state(): NodeState {
    const { clock } = this.#context;
    const shortage = this.#shortage === null ? {} : { shortage: this.#shortage };
    const { spareBytes = Number.POSITIVE_INFINITY, headroomBytes = Number.POSITIVE_INFINITY } =
      this.#options.diskBudget ?? {};
    const spare = this.#options.isServer && Number.isFinite(spareBytes) ? { spareBytes } : {};
    const headroom = this.#options.isServer && Number.isFinite(headroomBytes) ? { headroomBytes } : {};
    const wallMs = clock.now();
    const pendingJumpMs = this.#jumpGuard.pendingMs(wallMs);
    const clocks = { sentAtMs: clock.monotonic(), wallMs, ...(pendingJumpMs > 0 && { pendingJumpMs }) };
    return { isDraining: this.#isDraining, ...shortage, ...spare, ...headroom, ...clocks };
  }

  /** Sends `leave` only while idle: attempts that arrived after the drain must first be refused and acknowledged. */
  #sendLeave(): void {
    const { leader, session } = this.#lease;
    if (this.#leavingUntilMs === null || leader === null || session === null) return;
    if (!this.#isDraining || !this.#isIdle()) return;
    const { node, boot } = this.#options;
    this.#options.toLeader(leader, { type: 'leave', node, boot, session });
  }

  #endLeaving(isConfirmed: boolean): void {
    this.#leavingUntilMs = null;
    for (const reply of this.#leaveReplies) reply({ type: 'left', isConfirmed });
    this.#leaveReplies = [];
  }
}
