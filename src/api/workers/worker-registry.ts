/**
 * Finds or creates the lease for a worker's request. Any server forwards a request to the server that hosts the worker,
 * or takes the worker over if that server is gone.
 */

import { pauseOn } from '../../base/clock.ts';
import { definedFields } from '../../base/defined-fields.ts';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { lruSet } from '../../base/lru-map.ts';
import { fragmentsOf } from '../../cluster/transport/fragments.ts';
import { encodeFrame } from '../../cluster/transport/json-frame.ts';
import type { Transport } from '../../cluster/transport/transport.ts';
import type { ToWorkerHost } from '../../executors/protocol.ts';
import { parseLocation, type WorkerLocation } from './place-token.ts';
import type { AttachStream, RelayedStreamMessage } from './stream-messages.ts';
import { StreamRelay } from './stream-relay.ts';
import { type AdmissionOptions, WorkerAdmission } from './worker-admission.ts';
import { type WorkerAnswer, type WorkerCall, type WorkerRelayMessage, withoutOutput } from './worker-call.ts';
import { WorkerHost } from './worker-host.ts';
import type { WorkerHostOptions, WorkerLease } from './worker-lease.ts';
import type { StartedAttempt } from './worker-orders.ts';
import { abandonPoll, heldMs, poll } from './worker-poll.ts';
import { WorkerStream } from './worker-stream.ts';

export interface WorkerRegistryOptions extends WorkerHostOptions, AdmissionOptions {
  readonly transport: Transport | null;
  /** Returns those of the given attempts that are still assigned to `node` or may report a late result, according to the latest state. */
  readonly begun: (node: string, executions: readonly string[]) => Promise<readonly StartedAttempt[]>;
}

interface ForwardedRequest {
  /** Extends the timeout once the hosting server has accepted the request. */
  readonly heard: (heldMs: number) => void;
  readonly end: (answer: WorkerAnswer | null) => void;
}

/** Upper bound for a round trip between servers. */
const ROUND_TRIP_MS = 2_000;
/** Time for a server that has released a worker to report its results and refusals to the leader. */
const RELEASE_MS = 250;
const SILENT_MS = 10_000;
const SILENT_SERVERS_MAX = 16;
const NOT_HOSTED: WorkerAnswer = { place: '', start: [], stop: [], done: [], validMs: 0 };
const NODE_ID_LENGTH = 32;
/** Guards against a program that sends a new worker id with every request. */
const WORKERS_MAX = 20_000;
/** An abandoned request must be remembered only until its handler next wakes. */
const ABANDONED_MAX = WORKERS_MAX;

export class WorkerRegistry {
  readonly #options: WorkerRegistryOptions;
  readonly #host: WorkerHost;
  readonly #admission: WorkerAdmission;
  readonly #relay: StreamRelay;
  readonly #takeovers = new Map<string, Promise<void>>();
  /** The latest `boot` number given to each worker here. Each takeover assigns a higher one. */
  readonly #boots = new Map<string, number>();
  readonly #forwarded = new Map<number, ForwardedRequest>();
  readonly #abandoned = new Map<string, true>();
  /** The servers that have ignored a forwarded request. */
  readonly #silentUntilMs = new Map<string, number>();
  #lastRequestId = 0;
  #isClosed = false;

  constructor(options: WorkerRegistryOptions) {
    this.#options = options;
    this.#host = new WorkerHost(options);
    this.#admission = new WorkerAdmission(options);
    this.#relay = new StreamRelay({ ...options, attachHere: this.attach, send: (...sent) => this.#send(...sent) });
  }

  async call(call: WorkerCall): Promise<WorkerAnswer> {
    const node = workerNodeId(call.worker);
    for (let asked: WorkerLocation | null = null; ;) {
      if (this.#isClosed) throw shuttingDown();
      const own = await this.#localWorker(node, call, parseLocation(call.place)?.boot ?? 0);
      if (own?.isDropped === true) continue;
      if (own !== undefined) return poll(own, withoutMove(call), this.#isAbandoned(call));
      if (this.#isAbandoned(call)) throw new CodedError('no-leader', 'the worker has closed its connection');
      const place = this.#latestLocation(node, call);
      if (place === null || place.server === this.#options.server || place.boot === asked?.boot) {
        // A heartbeat does not list the worker's attempts, so they could not be resumed.
        if (call.isHeartbeat === true) return NOT_HOSTED;
        await this.#takeOverOnce(node, call, place);
        continue;
      }
      const answer = this.#maySkip(place.server, call) ? null : await this.#forward(place, call);
      if (answer?.isReleased === true) return this.#moveHere(node, withoutMove(withoutOutput(call)), place);
      if (answer !== null) return answer;
      // Retry, since another server may have taken the worker over in the meantime.
      asked = place;
    }
  }

  /** A client reconnects few idle workers at a time, so each must not wait for a frozen server. They have no output there. */
  #maySkip(server: string, { opens, runs }: WorkerCall): boolean {
    if (opens !== 'here' || runs.length > 0) return false;
    return this.#options.clock.monotonic() < (this.#silentUntilMs.get(server) ?? Number.NEGATIVE_INFINITY);
  }

  async #moveHere(node: string, call: WorkerCall, from: WorkerLocation): Promise<WorkerAnswer> {
    await pauseOn(this.#options.clock, RELEASE_MS);
    const hasStayed = !this.#host.leases.has(node) && this.#latestLocation(node, call)?.boot === from.boot;
    if (hasStayed && !this.#isAbandoned(call)) await this.#takeOverOnce(node, call, from);
    return this.call(call);
  }

  /** Attaches a stream to the lease that has answered its first line. */
  readonly attach: AttachStream = (opening, reply) => {
    const { server, boot } = parseLocation(opening.lease) as WorkerLocation;
    if (server !== this.#options.server) return this.#relay.attach(server, opening, reply);
    const lease = this.#host.leases.get(workerNodeId(opening.worker));
    const stream = lease?.boot === boot ? new WorkerStream(lease, opening, reply) : undefined;
    if (stream === undefined) reply({ type: 'end', isClean: true });
    return (event) => stream?.receive(event);
  };

  /** Reports that the response to `call` is not sent, whether or not it has been returned yet. */
  abandon(call: WorkerCall): void {
    const { server } = this.#options;
    const node = workerNodeId(call.worker);
    this.#abandonHere(call);
    const place = this.#host.leases.has(node) ? null : this.#latestLocation(node, call);
    if (place === null || place.server === server) return;
    const again = { ...withoutOutput(call), waitMs: 0 };
    this.#send(place.server, {
      type: 'worker-call',
      server,
      question: 0,
      boot: place.boot,
      call: again,
      isAbandoned: true,
    });
  }

  #abandonHere(call: WorkerCall): void {
    if (call.id !== undefined) lruSet(this.#abandoned, call.id, true, ABANDONED_MAX);
    const lease = this.#host.leases.get(workerNodeId(call.worker));
    if (lease !== undefined) abandonPoll(lease, call);
  }

  #isAbandoned({ id }: WorkerCall): boolean {
    return id !== undefined && this.#abandoned.has(id);
  }

  /** Returns the worker if it is still hosted here. `boot` is the latest incarnation that the caller knows of. */
  async #localWorker(node: string, call: WorkerCall, boot: number): Promise<WorkerLease | undefined> {
    const own = this.#host.leases.get(node);
    if (own === undefined) return undefined;
    const unknown = call.runs.map(({ execution }) => execution).filter((execution) => own.isUnknown(execution));
    // If the worker has an active attempt that is unknown here, take it over again so that the attempt is resumed.
    const knowsAllAttempts = unknown.length === 0 || (await this.#options.begun(node, unknown)).length === 0;
    if (this.#host.leases.get(node) !== own) return this.#localWorker(node, call, boot);
    if (knowsAllAttempts && !own.isReplaced && !own.hasExpired && own.boot >= boot && !own.hasOtherTypes(call))
      return own;
    this.#host.drop(own);
    return undefined;
  }

  /** Returns the newer of the stored and the reported location, since concurrent requests may disagree. */
  #latestLocation(node: string, call: WorkerCall): WorkerLocation | null {
    const place = parseLocation(call.place);
    const { via: server, boot } = this.#options.rowOf(node) ?? {};
    return server !== undefined && boot !== undefined && boot >= (place?.boot ?? 0) ? { server, boot } : place;
  }

  async #takeOverOnce(node: string, call: WorkerCall, last: WorkerLocation | null): Promise<void> {
    if (this.#host.leases.size + this.#takeovers.size >= WORKERS_MAX && !this.#takeovers.has(node))
      throw new CodedError('overloaded', `this server has reached its limit of ${WORKERS_MAX} workers`);
    const takeover =
      this.#takeovers.get(node) ??
      this.#admission.admit(node, call.runs.length > 0, () => this.#takeOver(node, call, last));
    this.#takeovers.set(node, takeover);
    try {
      await takeover;
    } finally {
      this.#takeovers.delete(node);
    }
  }

  receive(message: ToWorkerHost): void {
    this.#host.receive(message);
  }

  onRelay(message: WorkerRelayMessage | RelayedStreamMessage): void {
    if (message.type === 'worker-stream') return this.#isClosed ? undefined : this.#relay.receive(message);
    const { question } = message;
    if (message.type === 'worker-heard') return this.#forwarded.get(question)?.heard(message.heldMs);
    if (message.type === 'worker-answer') return this.#forwarded.get(question)?.end(message.answer);
    if (message.isAbandoned === true) return this.#abandonHere(message.call);
    void this.#handleForwarded(message);
  }

  /** Handles a forwarded request. Answers null if the worker is not hosted here, and the sender then takes over. */
  async #handleForwarded({
    server,
    question,
    boot,
    call,
  }: Extract<WorkerRelayMessage, { readonly type: 'worker-call' }>): Promise<void> {
    const worker = await this.#localWorker(workerNodeId(call.worker), call, boot).catch(() => undefined);
    if (worker?.isDropped !== false) return this.#send(server, { type: 'worker-answer', question, answer: null });
    this.#send(server, { type: 'worker-heard', question, heldMs: heldMs(worker, call) });
    this.#send(server, { type: 'worker-answer', question, answer: await poll(worker, call, this.#isAbandoned(call)) });
  }

  /** Drops all workers on shutdown; other servers take them over. */
  close(): void {
    this.#isClosed = true;
    this.#host.close();
    this.#relay.close();
    this.#admission.close();
    for (const request of [...this.#forwarded.values()]) request.end(null);
  }

  /** Forwards a request. Returns null if that server is unreachable or does not host the worker. */
  #forward({ server, boot }: WorkerLocation, call: WorkerCall): Promise<WorkerAnswer | null> {
    const { clock, server: self } = this.#options;
    this.#lastRequestId += 1;
    const question = this.#lastRequestId;
    return new Promise((resolve) => {
      const end = (answer: WorkerAnswer | null): void => {
        timer.cancel();
        this.#forwarded.delete(question);
        resolve(answer);
      };
      const heard = (heldMs: number): void => {
        this.#silentUntilMs.delete(server);
        timer.cancel();
        timer = clock.after(heldMs + ROUND_TRIP_MS, () => end(null));
      };
      let timer = clock.after(ROUND_TRIP_MS, () => {
        lruSet(this.#silentUntilMs, server, clock.monotonic() + SILENT_MS, SILENT_SERVERS_MAX);
        end(null);
      });
      this.#forwarded.set(question, { heard, end });
      this.#send(server, { type: 'worker-call', server: self, question, boot, call }, () => end(null));
    });
  }

  #send(server: string, message: WorkerRelayMessage | RelayedStreamMessage, onUnheard?: () => void): void {
    for (const [index, frame] of fragmentsOf(encodeFrame(message)).entries())
      this.#options.transport?.send(server, 'exec', frame, index === 0 ? onUnheard : undefined);
  }

  async #takeOver(node: string, call: WorkerCall, last: WorkerLocation | null): Promise<void> {
    const executions = call.runs.map(({ execution }) => execution);
    if (this.#isClosed || this.#isAbandoned(call)) return;
    // This fails without a leader, which prevents takeovers while the latest assignments are unknown.
    const begun = await this.#options.begun(node, executions);
    if (this.#isClosed) throw shuttingDown();
    if (call.jobs.length === 0 && begun.length === 0)
      throw new CodedError('not-found', 'the worker has no active attempts, and none of its jobs is available to it');
    const boot = this.#uniqueBoot(
      Math.max((last?.boot ?? 0) + 1, (this.#boots.get(node) ?? 0) + 1, this.#options.clock.now()),
    );
    const known = this.#options.rowOf(node);
    const { name, jobs, tags, sharing, kills, isLeaving, types = known?.types } = call;
    const slots = (call.keepsSlots && known?.slots) ?? call.slots;
    this.#host.open({
      node,
      boot,
      name,
      jobs,
      slots,
      tags,
      isLeaving,
      started: begun,
      ...definedFields({ sharing, kills, types }),
    });
    lruSet(this.#boots, node, boot, WORKERS_MAX);
  }

  /**
   * Returns the first boot number from `least` on that no other server would choose. A worker has two requests in
   * flight, so two servers may take it over in the same millisecond, and the leader distinguishes incarnations only by
   * boot number.
   */
  #uniqueBoot(least: number): number {
    const servers = this.#options.servers().toSorted();
    const count = servers.length + 1;
    // Each server uses its own remainder; 0 is for a server that does not know yet that it is a member.
    const remainder = servers.indexOf(this.#options.server) + 1;
    return least + ((remainder - (least % count) + count) % count);
  }
}

function shuttingDown(): CodedError {
  return new CodedError('no-leader', 'this server is shutting down; retry the request');
}

function withoutMove(call: WorkerCall): WorkerCall {
  return call.opens === 'here' ? { ...call, opens: 'anywhere' } : call;
}

/** Derives a worker's node id by hashing, so that a worker cannot impersonate an existing node. */
export function workerNodeId(worker: string): string {
  return sha256Hex(`worker ${worker}`).slice(0, NODE_ID_LENGTH);
}
