/**
 * The NATS transport: a micro service `carillon` on `carillon.<cluster>.api.<noun>.<verb>`, in a queue group across all
 * servers, with the same JSON as HTTP. It reconnects forever, and clients retry lost responses with the same request
 * ID. The NATS library stops the whole service if any subscription is denied. NATS does not announce permission
 * changes, so a stopped service is restarted periodically.
 */

import { type Service, type ServiceMsg, type ServiceStats, Svcm } from '@nats-io/services';
import { type NatsConnection, PermissionViolationError, type Status } from 'nats';
import { type Timer, withinTime } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import { dialNats } from '../../cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import { BusyServers } from '../../cluster/nats/reconnect-backoff.ts';
import { dispatchRequest } from '../dispatch.ts';
import { notReadyYet } from '../problem.ts';
import type { ApiContext, ApiResponse, Operation } from '../request.ts';
import { type LoginServer, TokenGateway } from './nats-gateway.ts';
import { type Dispatch, NatsRequests, type TransportContext } from './nats-requests.ts';
import { JobSubjects } from './nats-subjects.ts';

interface NatsServiceOptions extends TransportOptions {
  readonly context: ApiContext;
  /** Absent with an external NATS. */
  readonly logins?: LoginServer | undefined;
}

interface TransportOptions {
  readonly context: TransportContext;
  readonly cluster: string;
  readonly nodeName: string;
  readonly version: string;
  readonly door: NatsEndpoint;
  /** An external NATS may deny subjects outside the cluster's own, or have another cluster on them. */
  readonly ownsNats?: boolean;
}

export interface NatsService {
  /** Resolves at the first connection; the node does not wait for it. */
  readonly connected: Promise<void>;
  /** Resolves once NATS has first confirmed the subscriptions to the API and to job subjects. */
  readonly subscribed: Promise<unknown>;
  /** Undefined until the first connection. */
  readonly connection: NatsConnection | undefined;
  /** A server that is not ready leaves the queue group; see `nats-queue-group.ts`. Initially true. */
  setReady(isReady: boolean, takesMessages?: boolean): void;
  /** Leaves the group, submits buffered messages, waits up to `graceMs` for in-flight requests, then disconnects. */
  stop(graceMs: number): Promise<void>;
}

export function startNatsService(options: NatsServiceOptions): NatsService {
  const { context, cluster, nodeName, logins } = options;
  const subjects = new JobSubjects(context, queueOf(cluster));
  const log = rateLimited(context.log, context.clock, LINES_PER_MINUTE);
  const gateway = logins && new TokenGateway({ context, cluster, nodeName, server: logins, messages: subjects, log });
  const dispatch: Dispatch = (operation, call) => dispatchRequest(context, 'nats', operation, call);
  return new NatsApiService({ ...options, ownsNats: context.access.ownsNats === true }, dispatch, subjects, gateway);
}

/** For a server that has no cluster yet: answers every request with what the server is waiting for. */
export function startWaitingNatsService(options: TransportOptions & { readonly reason: () => string }): NatsService {
  return new NatsApiService(options, async () => notReadyYet(options.reason()));
}

const RETRY_MS = 1_000;
const RESTART_MS = 5_000;
const LINES_PER_MINUTE = 6;
/** Extra time at shutdown for NATS to confirm that the service has left. */
const LEAVE_MS = 500;

/** The service's own subjects, which no job can subscribe to. */
const SERVICE_SUBJECT = /^(carillon\.|\$)/;

class NatsApiService implements NatsService {
  readonly connected: Promise<void>;
  readonly subscribed: Promise<unknown>;
  readonly #options: TransportOptions;
  readonly #log: Log;
  readonly #requests: NatsRequests;
  readonly #subjects: JobSubjects | null;
  readonly #gateway: TokenGateway | undefined;
  readonly #subscribed = Promise.withResolvers<void>();
  readonly #connected = Promise.withResolvers<void>();
  #connection: NatsConnection | undefined;
  #service: Service | undefined;
  /** The service stopped unexpectedly and has not been restarted successfully. */
  #hasEnded = false;
  #isReady = true;
  #takesMessages = true;
  readonly #stopping = new AbortController();
  readonly #busy = new BusyServers();
  #retry: Timer | undefined;
  #restart: Timer | undefined;
  /** Serialises starting and stopping the service. */
  #changes: Promise<void> = Promise.resolve();

  /** `subjects` is null if this server cannot start jobs. */
  constructor(
    options: TransportOptions,
    answer: Dispatch,
    subjects: JobSubjects | null = null,
    gateway?: TokenGateway,
  ) {
    this.#options = options;
    this.#subjects = subjects;
    this.#gateway = gateway;
    this.#log = rateLimited(options.context.log, options.context.clock, LINES_PER_MINUTE);
    this.#requests = new NatsRequests(options.context, answer, this.#log, () => this.#connection);
    this.connected = this.#connected.promise;
    this.subscribed = Promise.all([this.#subscribed.promise, gateway?.started]);
    this.#gauge(0);
    void this.#connect();
  }

  get connection(): NatsConnection | undefined {
    return this.#connection;
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  setReady(isReady: boolean, takesMessages = isReady): void {
    if (this.#isReady === isReady && this.#takesMessages === takesMessages) return;
    this.#takesMessages = takesMessages;
    this.#isReady = isReady;
    this.#change();
  }

  async stop(graceMs: number): Promise<void> {
    this.#stopping.abort();
    this.#retry?.cancel();
    this.#restart?.cancel();
    this.#change();
    const { clock } = this.#options.context;
    // A hung NATS server never confirms.
    if (this.#gateway !== undefined) await withinTime(clock, LEAVE_MS, this.#gateway.leave());
    await this.#subjects?.close();
    await withinTime(clock, graceMs + LEAVE_MS, Promise.all([this.#leave(graceMs), this.#gateway?.finish(graceMs)]));
    await Promise.all([this.#connection?.close(), this.#gateway?.close()]);
    this.#gauge(0);
  }

  async #leave(graceMs: number): Promise<void> {
    await this.#changes;
    await this.#requests.untilIdle(graceMs);
    this.#requests.endWorkerPolls();
    // Flush responses before closing. If the connection is already gone, they cannot be delivered anyway.
    await this.#connection?.flush().catch(() => {});
  }

  async #connect(): Promise<void> {
    const { door, nodeName, context, cluster, ownsNats } = this.#options;
    try {
      const connection = await dialNats(door, `${nodeName}/api`, this.#stopping.signal, this.#busy);
      if (this.#isStopped) return void (await connection.close());
      this.#connection = connection;
      this.#gauge(1);
      this.#gateway?.forwardEvents(connection);
      if (ownsNats) this.#requests.adviseOnGuesses(connection, cluster, queueOf(cluster));
      // Watch immediately: the connection may drop before the service has started.
      const ended = this.#watch(connection);
      this.#change();
      await this.#changes;
      this.#connected.resolve();
      await ended;
    } catch (error) {
      this.#log.warn('NATS cannot be reached', { servers: door.servers.join(','), error: messageOf(error) });
    }
    if (this.#isStopped) return;
    this.#gauge(0);
    this.#retry = context.clock.after(RETRY_MS, () => void this.#connect());
  }

  /** Returns when the connection closes; the client library reconnects forever. */
  async #watch(connection: NatsConnection): Promise<void> {
    for await (const status of connection.status()) this.#onStatus(status);
  }

  #onStatus(status: Status): void {
    switch (status.type) {
      case 'disconnect':
        this.#gauge(0);
        this.#subjects?.noteDisconnect();
        if (!this.#isStopped) this.#log.warn('NATS is unreachable', { server: status.server });
        return;
      case 'reconnect':
        this.#gauge(1);
        this.#log.info('NATS is back', { server: status.server });
        // Permissions may have changed.
        return this.#change();
      case 'error': {
        const { error } = status;
        // Stop the service if one of its subscriptions is denied, so that the denial is logged only once. The library
        // does not do so itself if the error omits the queue name, as in NATS 2.9 after a reload.
        if (error instanceof PermissionViolationError && error.operation === 'subscription') {
          // Subscriptions to job subjects report their own errors.
          if (SERVICE_SUBJECT.test(error.subject)) void this.#service?.stop(error);
          return;
        }
        return this.#log.warn('NATS reports an error', { error: error.message });
      }
      default:
      // The client library handles the rest.
    }
  }

  #change(): void {
    this.#changes = this.#changes
      .then(() => this.#applyChange())
      .catch((error: unknown) => {
        this.#options.context.log.error('the NATS service could not be changed', { error: messageOf(error) });
      });
  }

  async #applyChange(): Promise<void> {
    const connection = this.#connection;
    const isWanted = this.#isReady && !this.#isStopped;
    this.#subjects?.use(
      this.#takesMessages && !this.#isStopped && connection?.isClosed() === false ? connection : null,
    );
    if (!isWanted && this.#service !== undefined) {
      const service = this.#service;
      this.#service = undefined;
      if (connection?.isClosed() === false) await service.stop();
    }
    if (!isWanted || connection === undefined || connection.isClosed()) return;
    if (this.#service !== undefined && !this.#service.isStopped) return;
    const { cluster, version } = this.#options;
    const queue = queueOf(cluster);
    const description = `Carillon's API, cluster ${cluster}`;
    const service = await new Svcm(withoutClosedPromise(connection)).add({
      name: 'carillon',
      version,
      description,
      queue,
    });
    const stats = new EndpointStats();
    stats.serve(service);
    for (const operation of this.#options.context.operations) {
      const { nats: subject } = operation;
      if (subject === null) continue;
      service.addEndpoint(endpointOf(subject), {
        subject: `carillon.${cluster}.api.${subject}`,
        queue,
        handler: (error, message) => {
          if (error === null) void this.#answer(operation, message, stats);
        },
      });
    }
    this.#service = service;
    this.#gateway?.advertise(service);
    void service.stopped.then((error) => this.#onServiceEnd(service, connection, error));
    await this.#subjects?.refresh();
    // If the connection drops here, the library subscribes again when it reconnects.
    await connection.flush().finally(this.#subscribed.resolve);
    if (this.#hasEnded && !service.isStopped) {
      this.#hasEnded = false;
      this.#log.info('the NATS service is responding again');
    }
  }

  async #answer(operation: Operation, message: ServiceMsg, stats: EndpointStats): Promise<void> {
    const { clock } = this.#options.context;
    const startedMs = clock.monotonic();
    const answer = await this.#requests.answer(operation, message);
    stats.add(endpointOf(operation.nats ?? ''), answer, clock.monotonic() - startedMs);
  }

  /** Restarts a service that stopped unexpectedly. If its connection closed, the next connection restarts it. */
  #onServiceEnd(service: Service, connection: NatsConnection, error: Error | null): void {
    if (this.#service !== service) return;
    this.#service = undefined;
    if (this.#isStopped || connection.isClosed()) return;
    this.#hasEnded = true;
    this.#log.warn(`the NATS service has stopped: restarting it in ${RESTART_MS / 1_000} s`, {
      error: error?.message ?? 'no reason was given',
    });
    this.#restart?.cancel();
    this.#restart = this.#options.context.clock.after(RESTART_MS, () => this.#change());
  }

  #gauge(value: number): void {
    this.#options.context.metrics.gauge('carillon_nats_connected', value, { connection: 'api' });
  }
}

function queueOf(cluster: string): string {
  return `carillon-${cluster}`;
}

function endpointOf(subject: string): string {
  return subject.replace('.', '-');
}

/**
 * Hides `closed()` from the library, whose wait on it would keep every stopped service in memory until the connection
 * closes. The service still notices a close through its subscriptions.
 */
function withoutClosedPromise(connection: NatsConnection): NatsConnection {
  return Object.create(connection, { closed: { value: () => new Promise(() => {}) } });
}

interface Sum {
  errors: number;
  lastError: string | undefined;
  answers: number;
  tookMs: number;
}

/**
 * Statistics for `nats micro stats`. The library counts a request as successful as soon as its handler returns, but
 * ours respond later, so errors and durations are tracked here.
 */
class EndpointStats {
  readonly #sums = new Map<string, Sum>();

  /** A problem response counts as an error. */
  add(endpoint: string, { isProblem = false, status, body }: ApiResponse, tookMs: number): void {
    const sum = this.#sums.get(endpoint) ?? { errors: 0, lastError: undefined, answers: 0, tookMs: 0 };
    this.#sums.set(endpoint, sum);
    sum.answers += 1;
    sum.tookMs += tookMs;
    if (!isProblem) return;
    sum.errors += 1;
    sum.lastError = `${status}:${(body as { readonly detail?: string }).detail ?? ''}`;
  }

  /** Makes the service report these statistics. */
  serve(service: Service): void {
    const own = service.stats.bind(service);
    service.stats = async () => this.#complete(await own());
  }

  #complete(stats: ServiceStats): ServiceStats {
    const endpoints = stats.endpoints?.map((endpoint) => {
      const sum = this.#sums.get(endpoint.name);
      if (sum === undefined) return endpoint;
      const nanoseconds = Math.round(sum.tookMs * 1e6);
      return {
        ...endpoint,
        num_errors: sum.errors,
        ...(sum.lastError === undefined ? {} : { last_error: sum.lastError }),
        processing_time: nanoseconds,
        average_processing_time: Math.round(nanoseconds / sum.answers),
      };
    });
    return { ...stats, ...(endpoints === undefined ? {} : { endpoints }) };
  }
}
