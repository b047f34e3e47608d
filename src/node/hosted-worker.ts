/**
 * Represents one worker (an external program that polls for work) in the cluster. The leader sees the worker as an
 * agent node. This server hosts it: it runs that agent's executor actor, and relays attempts through the worker's
 * long-polling requests.
 *
 *   leader ──► executor actor ──► remote runs ──► responses to the worker
 *          ◄── outbox ◄────────── results ◄────── requests from the worker
 *
 * Each response carries a `place` token that identifies the hosting server, and the worker sends it back. After a
 * takeover, the previous server may have handed out attempts that the worker has not reported yet. Once all of that
 * server's responses have expired, this server marks its token as settled. A request with a settled token lists every
 * attempt that the worker has started, so the remaining attempts can be reassigned.
 *
 * A worker that closes its connection or falls silent is *away*: it gets no new work, and its undelivered attempts are
 * refused. So is one that only sends heartbeats. It is gone once its delivered attempts are lost too. If it returns
 * after that, it is taken over again.
 */
import { type ActorRef, LARGE_MAILBOX } from '../actors/actor.ts';
import { ActorSystem, type Turns } from '../actors/system.ts';
import type { Clock, Timer } from '../base/clock.ts';
import { lruSet } from '../base/lru-map.ts';
import type { Random } from '../base/random.ts';
import { type Log, noMetrics } from '../base/telemetry.ts';
import { createExecutorActor } from '../executors/executor-actor.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply, Resumed } from '../executors/executor-message.ts';
import type { ForWorker } from '../executors/protocol.ts';
import { RemoteRuns, type Resuming } from '../executors/workers/remote-runs.ts';
import { firstTasks, type WorkerAnswer, type WorkerCall } from '../executors/workers/worker-call.ts';
import { WORKER_TIMEOUT_MS } from '../jobs/execution.ts';
import { workerExecutorName } from '../jobs/placement/node-executors.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import { VolatileStorage } from '../store/sorted-rows.ts';
import { drain } from './drain.ts';

export interface WorkerServices
  extends Pick<ExecutorActorOptions, 'version' | 'knownLevel' | 'toLeader' | 'toServer' | 'servers' | 'leaseMs'>,
    Pick<ExecutorActorOptions, 'secretBox' | 'isTraced'> {
  readonly clock: Clock;
  readonly random: Random;
  readonly turns: Turns;
  readonly log: Log;
  readonly onStopProcess: (error: unknown, actor: string) => void;
  /** No response from a server stays valid for longer than this after its last contact with the leader. */
  readonly downMs: number;
  /** This server's node id. */
  readonly server: string;
  /** Returns a worker's hosting server (`via`) and incarnation number (`boot`) from the replicated state. */
  readonly rowOf: (node: string) => Pick<NodeRow, 'via' | 'boot'> | undefined;
}

/** An attempt that the worker started while another server hosted it. */
export interface StartedAttempt extends Resuming {
  readonly job: string;
  readonly run: string;
}

export interface HostedWorkerOptions extends WorkerServices {
  readonly node: string;
  readonly boot: number;
  readonly call: WorkerCall;
  readonly begun: readonly StartedAttempt[];
  /** Whether the response to a request can no longer be sent. */
  readonly isAbandoned: (call: WorkerCall) => boolean;
  /** Called once this server has dropped the worker. */
  readonly onGone: () => void;
}

const CHECK_MS = 1_000;
const POLL_MS_MAX = 10_000;
/** Shorter long poll while an attempt is running that the worker must abort if its lease expires. */
const LEASED_POLL_MS_MAX = 1_500;
const CLOCK_DRIFT_FACTOR = 1.25;
const SETTLED = '.settled';
const CALLS_MAX = 20;
/** Finished attempts to remember per slot, because a request in flight may still list them. */
const REMEMBERED_PER_SLOT = 4;
const DRAIN_MS_MAX = 30 * 86_400_000;

export class HostedWorker {
  readonly #options: HostedWorkerOptions;
  readonly #system: ActorSystem;
  readonly #runs: RemoteRuns;
  readonly #executor: ActorRef<ExecutorMessage, ExecutorReply>;
  #jobs: readonly string[];
  /** If so, the leader may still send runs of a job that the worker no longer serves. */
  #haveJobsChanged = false;
  #lastSeenMs: number;
  /** Attempts that the worker has reported and whose results are not committed yet. */
  readonly #uncommitted = new Set<string>();
  /** Those of them that are recorded as lost, but can still succeed. */
  readonly #late: Set<string>;
  readonly #acknowledged = new Map<string, true>();
  readonly #sentStops = new Map<string, true>();
  #waiters = new Set<() => void>();
  /** Monotonic time by which all responses from earlier servers have expired. */
  #settledMs = Number.POSITIVE_INFINITY;
  #isFullyResumed = false;
  readonly #openCalls = new Set<WorkerCall>();
  /** The connection of the worker's last open request has closed. */
  #hasDisconnected = false;
  /** Monotonic time from which the worker takes no new work, until a call that it sent later; otherwise null. */
  #pausedMs: number | null = null;
  #isAway: boolean;
  #hasExpired = false;
  #isLeaving = false;
  #isDropped = false;
  #checkTimer: Timer;

  constructor(options: HostedWorkerOptions) {
    const { node, boot, call, begun, server, clock, log, rowOf: _rowOf, onGone: _onGone, ...surroundings } = options;
    this.#options = options;
    this.#jobs = call.jobs;
    this.#lastSeenMs = clock.monotonic();
    this.#runs = new RemoteRuns(clock, () => this.#onChange());
    this.#late = new Set(begun.flatMap(({ execution, isLate }) => (isLate === true ? [execution] : [])));
    this.#isAway = this.#late.size > 0;
    const executors = new Map([['worker', this.#runs]]);
    const name = `${call.name}-${node.slice(0, 6)}`;
    this.#system = new ActorSystem({
      ...options,
      thread: 'worker',
      log: log.with({ worker: name }),
      metrics: noMetrics,
    });
    this.#executor = this.#system.spawn<ExecutorMessage, ExecutorReply>({
      name: 'executor',
      ...LARGE_MAILBOX,
      create: createExecutorActor({
        ...surroundings,
        // Attribute the output to the worker, so that servers send their acknowledgements to it.
        toServer: (to, message) => options.toServer(to, message.type === 'output' ? { ...message, node } : message),
        ...{
          node,
          boot,
          name,
          executors,
          via: server,
          isServer: false,
          tags: call.tags,
          slots: call.slots,
          address: '',
        },
        executorsHere: () => this.#jobs.map(workerExecutorName),
        // No disk is needed: the worker keeps its results until they are committed.
        storage: new VolatileStorage(),
        isResumedWhole: () => this.#isFullyResumed,
        isAway: () => this.#isAway,
        stored: { marks: [], finishes: [] },
        resumed: begun.map((run): Resumed => ({ ...run, executor: this.#runs, ending: this.#runs.follow(run) })),
      }),
    });
    for (const { execution } of begun) this.#uncommitted.add(execution);
    this.#checkTimer = this.#scheduleCheck();
  }

  get place(): WorkerLocation {
    const { server, boot } = this.#options;
    return { server, boot };
  }

  /** Whether this server's copy of the state shows that another server has taken the worker over. */
  get isReplaced(): boolean {
    const { node, boot, server, rowOf } = this.#options;
    const row = rowOf(node);
    return row !== undefined && (row.boot > boot || (row.boot === boot && row.via !== server));
  }

  /** Whether the worker was silent for so long that attempts were lost, or that it was made to leave. */
  get hasExpired(): boolean {
    return this.#hasExpired;
  }

  /** Returns the attempts in the request that are unknown here, and so may have come from another server. */
  unknownAttempts({ runs }: WorkerCall): readonly string[] {
    const unknown: string[] = [];
    for (const { execution } of runs) {
      if (this.#runs.has(execution) || this.#uncommitted.has(execution) || this.#acknowledged.has(execution)) continue;
      unknown.push(execution);
    }
    return unknown;
  }

  /** Returns how long this server may hold the request open. */
  heldMs({ waitMs }: Pick<WorkerCall, 'waitMs'>): number {
    return Math.min(waitMs, this.#runs.isTriedAgain ? LEASED_POLL_MS_MAX : POLL_MS_MAX);
  }

  /** Handles a message from the leader or another server. */
  receive(message: ForWorker['message']): void {
    this.#executor.send(message);
    const { boot, clock, downMs } = this.#options;
    if (message.type === 'welcome' && message.boot === boot)
      this.#settledMs = Math.min(this.#settledMs, clock.monotonic() + CLOCK_DRIFT_FACTOR * downMs);
    if (message.type !== 'acknowledge') return;
    for (const execution of message.executions) {
      this.#uncommitted.delete(execution);
      this.#late.delete(execution);
      lruSet(this.#acknowledged, execution, true, this.#rememberedMax);
    }
    this.#onChange();
  }

  /** Handles a long poll, responding as soon as there is something to report. */
  async call(call: WorkerCall): Promise<WorkerAnswer> {
    if (call.isHeartbeat === true) return this.#heartbeat();
    if (call.stream !== undefined) this.#replaceCallsOf(call.stream.id);
    this.#openCalls.add(call);
    try {
      return await this.#respond(call);
    } finally {
      this.#openCalls.delete(call);
    }
  }

  /** Takes back the tasks in the response to a request, because that response is not sent. */
  abandon({ id }: WorkerCall): void {
    if (id !== undefined) this.#runs.notDelivered(id);
    this.#hasDisconnected = [...this.#openCalls].every(this.#options.isAbandoned);
    this.#onChange();
  }

  #replaceCallsOf(stream: string): void {
    for (const open of this.#openCalls) if (open.stream?.id === stream) this.#openCalls.delete(open);
    this.#wake();
  }

  #setJobs(jobs: readonly string[]): void {
    if (jobs.join() === this.#jobs.join()) return;
    this.#jobs = jobs;
    this.#haveJobsChanged = true;
    this.#executor.send({ type: 'beat' });
  }

  #heartbeat(): WorkerAnswer {
    this.#lastSeenMs = this.#options.clock.monotonic();
    this.#pausedMs = this.#lastSeenMs;
    this.#updatePresence();
    return { ...this.#buildResponse([], new Set(), this.#lastSeenMs), start: [] };
  }

  async #respond(call: WorkerCall): Promise<WorkerAnswer> {
    const { clock, isAbandoned } = this.#options;
    const calledMs = clock.monotonic();
    const sentMs = calledMs - (call.stream?.ageMs ?? 0);
    this.#lastSeenMs = Math.max(this.#lastSeenMs, sentMs);
    if (this.#pausedMs !== null && sentMs > this.#pausedMs) this.#pausedMs = null;
    this.#hasDisconnected = [...this.#openCalls].every(isAbandoned);
    this.#setJobs(call.jobs);
    const known = new Set<string>();
    for (const run of call.runs) {
      known.add(run.execution);
      if (this.#runs.has(run.execution)) this.#uncommitted.add(run.execution);
      this.#runs.applyReport(run);
    }
    const place = encodeLocation(this.place);
    // A request with a different `place` token may have been sent before the resumed attempts started.
    if (call.place === place || call.place === place + SETTLED) this.#runs.loseForgotten(known);
    this.#isFullyResumed ||= call.place === place + SETTLED;
    // A worker that returned attempts unstarted and stayed would get them again, without end.
    if (call.isLeaving || call.runs.some(({ end }) => end?.isUnstarted === true)) this.#leave();
    const isReleased = call.stream?.wantsMove === true && this.#runs.canMove(known);
    if (isReleased) this.#pausedMs = calledMs;
    this.#updatePresence();
    if (isReleased) return { ...this.#buildResponse(call.runs, known, sentMs), start: [], isReleased };
    const untilMs = Math.min(calledMs + this.heldMs(call), calledMs < this.#settledMs ? this.#settledMs : Infinity);
    // The worker aborts its leased attempts unless it learns soon that the lease was renewed.
    const isLeaseExpired = call.runs.length > 0 && this.#runs.keptUntilMs <= calledMs;
    for (;;) {
      const answer = this.#buildResponse(call.runs, known, sentMs);
      if (isAbandoned(call) || !this.#openCalls.has(call)) return { ...answer, start: [] };
      const leftMs = untilMs - clock.monotonic();
      const hasUpdate =
        answer.start.length > 0 ||
        (answer.done.length > 0 && call.stream?.awaitsDone !== false) ||
        answer.stop.some((one) => !this.#sentStops.has(one)) ||
        (isLeaseExpired && answer.validMs > 0);
      const isOver = this.#isDropped || (this.#isLeaving && call.runs.length === 0);
      if (hasUpdate || isOver || leftMs <= 0 || this.#waiters.size >= CALLS_MAX) {
        for (const execution of answer.stop)
          lruSet(this.#sentStops, execution, true, this.#rememberedMax + call.runs.length);
        this.#runs.delivered(answer.start, call.id);
        return answer;
      }
      await this.#waitForChange(leftMs);
    }
  }

  /** Drops the worker without notifying anyone, because another server has taken over or this one is stopping. */
  drop(): void {
    this.#isDropped = true;
    this.#checkTimer.cancel();
    this.#system.stopAll();
    this.#wake();
    this.#options.onGone();
  }

  get #rememberedMax(): number {
    return REMEMBERED_PER_SLOT * this.#options.call.slots;
  }

  #buildResponse(runs: WorkerCall['runs'], known: ReadonlySet<string>, sentMs: number): WorkerAnswer {
    const untilMs = Math.min(this.#runs.keptUntilMs, sentMs + WORKER_TIMEOUT_MS);
    const nowMs = this.#options.clock.monotonic();
    const hasLease = untilMs > nowMs;
    const stop: string[] = [];
    const done: string[] = [];
    for (const run of runs) {
      if (this.#runs.mustStop(run)) stop.push(run.execution);
      if (run.end !== null && !this.#uncommitted.has(run.execution)) done.push(run.execution);
    }
    return {
      place: encodeLocation(this.place) + (nowMs < this.#settledMs ? '' : SETTLED),
      start: hasLease ? firstTasks(this.#runs.tasksExcept(known)) : [],
      stop,
      done,
      validMs: Math.max(0, Math.round(untilMs - sentMs)),
    };
  }

  #waitForChange(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = this.#options.clock.after(waitMs, wake);
      this.#waiters.add(wake);
    });
  }

  #onChange(): void {
    this.#updatePresence();
    this.#wake();
  }

  /**
   * Tells the leader whether the worker takes new work, and refuses what it will not take. A worker that is finishing
   * late attempts is away too: they occupy its slots, and their retries would make their results worthless.
   */
  #updatePresence(): void {
    const isAway =
      this.#hasDisconnected || this.#pausedMs !== null || this.#silentMs > WORKER_TIMEOUT_MS || this.#late.size > 0;
    if (isAway !== this.#isAway) {
      this.#isAway = isAway;
      this.#executor.send({ type: 'beat' });
    }
    if (isAway || this.#isLeaving) this.#runs.refuseUndelivered();
    else if (this.#haveJobsChanged) this.#runs.refuseUndelivered(this.#jobs);
  }

  get #silentMs(): number {
    return this.#options.clock.monotonic() - this.#lastSeenMs;
  }

  #wake(): void {
    for (const wake of this.#waiters) wake();
  }

  /** Schedules the next liveness check. A disk failure during the check stops the process, as in an actor. */
  #scheduleCheck(): Timer {
    const { clock, onStopProcess } = this.#options;
    return clock.after(CHECK_MS, () => {
      try {
        this.#checkLiveness();
      } catch (error) {
        onStopProcess(error, 'worker');
      }
    });
  }

  #checkLiveness(): void {
    const { clock, log, call } = this.#options;
    if (this.isReplaced) return this.drop();
    this.#checkTimer = this.#scheduleCheck();
    // A server cut off from the leader may be cut off from the worker too, so it must not time the worker out.
    if (this.#runs.keptUntilMs <= clock.monotonic()) this.#lastSeenMs = clock.monotonic();
    this.#updatePresence();
    if (this.#silentMs <= WORKER_TIMEOUT_MS) return;
    const hasLost = this.#runs.loseExpired(this.#silentMs);
    if (!hasLost && this.#runs.size > 0) return;
    if (!this.#isLeaving) log.warn('worker timed out', { worker: call.name, jobs: this.#jobs.join() });
    this.#hasExpired = true;
    this.#leave();
  }

  /** Stops accepting attempts, and closes the session once all results are delivered. */
  #leave(): void {
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    this.#wake();
    const options = { executor: this.#executor, stateActor: null, onEnding() {} };
    void drain({ ...options, clock: this.#options.clock, timeoutMs: DRAIN_MS_MAX }).then(() => this.drop());
  }
}

/** The server that hosts a worker, and the incarnation of the worker's agent there. */
export interface WorkerLocation {
  readonly server: string;
  readonly boot: number;
}

/** Encodes the `place` token, which the worker sends back with each request. */
function encodeLocation({ server, boot }: WorkerLocation): string {
  return `${server}.${boot}`;
}

export function parseLocation(text: string | null): WorkerLocation | null {
  const [, server, boot] = /^([0-9a-z]{1,64})\.([0-9]{1,15})(?:\.|$)/.exec(text ?? '') ?? [];
  return server === undefined ? null : { server, boot: Number(boot) };
}
