/**
 * JetStream as a source of runs. The leader runs one reader for each enabled job with `nats_stream`, deletes the consumers
 * that no job needs any more, and records each job's problem in its status. The JetStream library is loaded on first use.
 *
 *   stream ──► durable consumer ──► nats-consumer ──► stream-feed ──► Raft log: runs and cursor ──► acknowledgement
 */

import type { NatsConnection } from 'nats';
import type { Timer } from '../../base/clock.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import { dialNats } from '../../cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import { shorten } from '../json.ts';
import type { ApiContext } from '../request.ts';
import type { NatsJob } from '../state/job-entry.ts';
import { submit } from '../submit.ts';
import { Drops } from '../transports/nats-buffer.ts';

export interface StreamsOptions {
  readonly context: ApiContext;
  readonly cluster: string;
  readonly nodeName: string;
  /** The connection of the NATS API. */
  readonly shared: () => NatsConnection | undefined;
  /** The NATS that has the streams, if it is another one. */
  readonly endpoint: NatsEndpoint | undefined;
}

const REVIEW_MS = 1_000;
const OVERLAPS_MS = 60_000;
/** How long a server remembers an unused consumer, in case it becomes the leader or NATS returns. */
const CLEAN_UP_MS = 3_600_000;
const NOTED_MAX = 100;
const PROBLEM_LENGTH_MAX = 600;
const LINES_PER_MINUTE = 6;
const DENIED = /permissions violation/i;

export class JobStreams {
  readonly #options: StreamsOptions;
  readonly #drops: Drops;
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;
  /** By uid, as are the readers and their failures. */
  #jobs = new Map<string, NatsJob>();
  readonly #readers = new Map<string, AbortController>();
  /** Null if the reader works; absent until that is known. */
  readonly #failures = new Map<string, string | null>();
  #index = 0;
  #wasLeading = false;
  #unused: { readonly job: NatsJob; readonly untilMs: number }[] = [];
  #overlaps: ReadonlyMap<string, string> | undefined;
  #overlapsDueMs = 0;
  #mayListStreams = true;
  #isMaintaining = false;
  #own: Promise<NatsConnection> | undefined;

  constructor(options: StreamsOptions) {
    this.#options = options;
    this.#drops = new Drops(options.context);
    void this.#tick();
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
    for (const reader of this.#readers.values()) reader.abort();
    this.#drops.report();
    void this.#own?.then((connection) => connection.close()).catch(() => {});
  }

  async #tick(): Promise<void> {
    const { clock, log, metrics } = this.#options.context;
    metrics.gauge('carillon_nats_streams_failing', [...this.#failures.values()].filter(Boolean).length);
    await this.#review().catch((error: unknown) =>
      log.debug('the periodic stream check failed', { error: messageOf(error) }),
    );
    if (!this.#stopping.signal.aborted) this.#timer = clock.after(REVIEW_MS, () => void this.#tick(), REVIEW_MS / 4);
  }

  async #review(): Promise<void> {
    const { backend } = this.#options.context;
    const [index, isLeading] = [backend.jobs.subjectsIndex(), backend.isLeading()];
    if (index !== this.#index || isLeading !== this.#wasLeading) {
      this.#update(index === 0 ? [] : await backend.jobs.natsJobs(), isLeading);
      this.#index = index;
      this.#wasLeading = isLeading;
    }
    if (!isLeading || this.#stopping.signal.aborted) return;
    for (const job of this.#jobs.values())
      if (job.stream !== '' && !job.disabled && !this.#readers.has(job.uid)) void this.#read(job);
    if (!this.#isMaintaining) void this.#maintain();
    await this.#noteProblems();
  }

  #update(jobs: readonly NatsJob[], isLeading: boolean): void {
    const nowMs = this.#options.context.clock.monotonic();
    const before = this.#jobs;
    this.#jobs = new Map(jobs.map((job) => [job.uid, job]));
    this.#unused = this.#unused.filter(({ untilMs }) => untilMs > nowMs);
    this.#overlapsDueMs = 0;
    for (const [uid, job] of before) {
      const current = this.#jobs.get(uid);
      if (job.stream !== '' && job.stream !== current?.stream) this.#unused.push({ job, untilMs: nowMs + CLEAN_UP_MS });
      if (isLeading && job.modifiedIndex === current?.modifiedIndex) continue;
      this.#readers.get(uid)?.abort();
      this.#readers.delete(uid);
      this.#failures.delete(uid);
    }
  }

  /** When a reader ends, the next review starts another. */
  async #read(job: NatsJob): Promise<void> {
    const { uid, name, stream, modifiedIndex } = job;
    const { context } = this.#options;
    const reader = new AbortController();
    const { signal } = reader;
    const report = (failure: string | null): void => {
      if (!signal.aborted) this.#failures.set(uid, failure);
    };
    this.#readers.set(uid, reader);
    try {
      const [connection, { readStream }] = await Promise.all([this.#connection(), import('./nats-consumer.ts')]);
      const view = (await context.backend.jobs.get(name))?.job;
      if (view?.modifiedIndex !== modifiedIndex) return;
      const consumer = this.#consumerOf(job);
      await readStream(connection, {
        context,
        view,
        consumer,
        drops: this.#drops,
        signal,
        onHealthy: () => report(null),
      });
    } catch (error) {
      // An election or an edit of the job interrupts a reader, which is no cause for a report.
      const isRoutine =
        error instanceof CodedError &&
        (!context.backend.isLeading() || context.backend.jobs.subjectsIndex() !== this.#index);
      if (!isRoutine)
        report(shorten(`JetStream stream ${stream} is not being consumed: ${explain(error)}`, PROBLEM_LENGTH_MAX));
    } finally {
      if (!signal.aborted) this.#readers.delete(uid);
    }
  }

  /** The uid alone could be that of another job, in an earlier cluster with the same name. */
  #consumerOf({ uid, createdMs }: NatsJob): string {
    return `carillon-${this.#options.cluster}-${uid}-${createdMs.toString(36)}`;
  }

  async #connection(): Promise<NatsConnection> {
    const { shared, endpoint, nodeName } = this.#options;
    if (endpoint === undefined)
      return (
        shared() ??
        Promise.reject(new Error('this server is not connected to NATS: set jetstream-url or check nats-url'))
      );
    const forget = (): void => {
      this.#own = undefined;
    };
    if (this.#own === undefined) {
      this.#own = dialNats(endpoint, `${nodeName}/streams`, this.#stopping.signal);
      void this.#own.then((connection) => this.#logErrors(connection)).then(forget, forget);
    }
    return this.#own.catch((cause: unknown) => {
      throw new Error(`cannot connect to jetstream-url: ${messageOf(cause)}`, { cause });
    });
  }

  /** Returns when the connection closes. A denied pull or acknowledgement is reported only here. */
  async #logErrors(connection: NatsConnection): Promise<void> {
    const log = rateLimited(this.#options.context.log, this.#options.context.clock, LINES_PER_MINUTE);
    for await (const status of connection.status())
      if (status.type === 'error')
        log.warn('the NATS server at jetstream-url reported an error', { error: explain(status.error) });
  }

  /** Runs apart from the reviews, which must not wait for NATS. Whatever fails is tried again later. */
  async #maintain(): Promise<void> {
    this.#isMaintaining = true;
    await Promise.allSettled([
      this.#checkOverlaps(),
      ...this.#unused.slice(0, NOTED_MAX).map(({ job, untilMs }) => this.#cleanUp(job, untilMs)),
    ]);
    this.#isMaintaining = false;
  }

  async #cleanUp(job: NatsJob, untilMs: number): Promise<void> {
    const { backend, clock } = this.#options.context;
    if (clock.monotonic() < untilMs) {
      const [connection, { deleteConsumer }] = await Promise.all([this.#connection(), import('./nats-consumer.ts')]);
      await backend.catchUp();
      const view = (await backend.jobs.get(job.name))?.job;
      if (view?.uid !== job.uid || view.job.natsStream !== job.stream)
        await deleteConsumer(connection, job.stream, this.#consumerOf(job));
    }
    this.#unused = this.#unused.filter((unused) => unused.job !== job);
  }

  async #checkOverlaps(): Promise<void> {
    const { shared, cluster, context } = this.#options;
    const { backend, clock, log } = context;
    const connection = shared();
    if (connection?.info === undefined || clock.monotonic() < this.#overlapsDueMs) return;
    this.#overlapsDueMs = clock.monotonic() + OVERLAPS_MS;
    let found: ReadonlyMap<string, string> = new Map();
    if (connection.info.jetstream === true && this.#mayListStreams) {
      const { findOverlaps } = await import('./nats-overlaps.ts');
      try {
        found = await findOverlaps(connection, cluster, this.#index === 0 ? new Map() : await backend.jobs.subjects());
      } catch (error) {
        if (!DENIED.test(messageOf(error))) throw error;
        // NATS would log each further attempt.
        this.#mayListStreams = false;
        log.info(`overlapping JetStream streams cannot be detected: ${explain(error)}`);
      }
    }
    const ofApi = found.get('');
    if (ofApi !== undefined && ofApi !== this.#overlaps?.get('')) log.error(ofApi);
    this.#overlaps = found;
  }

  /** Undefined if it is not known yet. */
  #problemOf({ uid, name, stream, disabled }: NatsJob): string | null | undefined {
    if (disabled) return null;
    return stream === '' ? this.#overlaps && (this.#overlaps.get(name) ?? null) : this.#failures.get(uid);
  }

  async #noteProblems(): Promise<void> {
    const { context } = this.#options;
    const changed: NatsJob[] = [];
    for (const job of this.#jobs.values()) {
      const problem = this.#problemOf(job);
      if (problem !== undefined && problem !== job.problem && changed.length < NOTED_MAX)
        changed.push({ ...job, problem });
    }
    if (changed.length === 0 || context.backend.cluster.facts().level < levelOf('nats-streams')) return;
    const jobs = changed.map(({ name, problem }) => ({ name, deliveries: [], natsProblem: problem }));
    if ((await submit(context, {}, { type: 'note-deliveries', jobs })).type === 'refused') return;
    for (const job of changed) {
      this.#jobs.set(job.uid, job);
      if (job.problem === null) context.log.info('the JetStream problem is resolved', { job: job.name });
      else context.log.warn(job.problem, { job: job.name });
    }
  }
}

function explain(error: unknown): string {
  const text = messageOf(error);
  if (DENIED.test(text)) return `${text}: grant the JetStream permissions in deploy/nats.conf`;
  if (error instanceof Error && error.name === 'JetStreamNotEnabled')
    return 'this NATS has no JetStream: set jetstream-url on the servers to the NATS that has the stream';
  return text.includes("'filter_subjects' requires") ? 'several nats_subjects need NATS 2.10 or later' : text;
}
