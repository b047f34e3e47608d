/**
 * JetStream as a source of runs. The leader runs one reader for each enabled job with `nats_stream`, deletes the consumers
 * that no job needs any more, and records each job's problem in its status. The JetStream library is loaded on first use.
 *
 *   stream ──► durable consumer ──► nats-consumer ──► nats-reader ──► stream-feed ──► Raft log ──► acknowledgement
 */

import type { NatsConnection } from 'nats';
import { shorten } from '../api/json.ts';
import type { ApiContext } from '../api/request.ts';
import type { NatsJob } from '../api/state/job-entry.ts';
import { submit } from '../api/submit.ts';
import { Drops } from '../api/transports/nats-buffer.ts';
import type { Timer } from '../base/clock.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { SeriesSets } from '../base/telemetry.ts';
import { dialNats } from '../cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../cluster/nats/nats-endpoint.ts';
import { ConsumerWatch, consumerKey } from './consumer-watch.ts';
import type { NatsStream } from './nats-requests.ts';

export interface StreamsOptions {
  readonly context: ApiContext;
  readonly cluster: string;
  readonly nodeName: string;
  /** The connection of the NATS API. */
  readonly shared: () => NatsConnection | undefined;
  /** The NATS that has the streams, if it is another one. */
  readonly endpoint: NatsEndpoint | undefined;
  /** The JetStream domain, or ''. */
  readonly domain: string;
  readonly series: SeriesSets;
  /** How many jobs export their lag, largest first. */
  readonly seriesMax: number;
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
  /** The jobs whose current stream has answered a pull. */
  readonly #readable = new Set<string>();
  /** Consumers of deleted jobs and of earlier streams. */
  readonly #unused = new Map<string, { readonly job: NatsJob; readonly untilMs: number }>();
  readonly #watch: ConsumerWatch;
  #overlaps: ReadonlyMap<string, string> | undefined;
  #overlapsDueMs = 0;
  #mayListStreams = true;
  #isMaintaining = false;
  #own: Promise<NatsConnection> | undefined;

  constructor(options: StreamsOptions) {
    this.#options = options;
    this.#drops = new Drops(options.context);
    // A reader that waits for its job, or runs a range, would not notice a pause.
    this.#watch = new ConsumerWatch(
      options.context.clock,
      (job) => this.#open(job),
      ({ uid }) => this.#stopReader(uid),
    );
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
    this.#watchConsumers(isLeading && !this.#stopping.signal.aborted);
    // A reader that started during a restore would not know of it, and pass the old cluster's messages without a record.
    const isRestoring = index < 0;
    if (!isLeading || isRestoring || this.#stopping.signal.aborted) return;
    for (const job of this.#jobs.values())
      if (job.stream !== '' && !job.disabled && !this.#readers.has(job.uid)) void this.#read(job);
    if (!this.#isMaintaining) void this.#maintain();
    await this.#noteProblems();
  }

  #watchConsumers(isLeading: boolean): void {
    const { series, seriesMax } = this.#options;
    const kept = [...this.#unused.values()].map(({ job }) => job).filter((job) => this.#isKept(job));
    const jobs = isLeading ? [...this.#jobs.values(), ...kept].filter(({ stream }) => stream !== '') : [];
    this.#watch.poll(jobs);
    const lags = jobs.flatMap((job) => {
      const value = this.#watch.lagOf(job);
      return value === undefined ? [] : { labels: { job_name: job.name, stream: job.stream }, value };
    });
    series.replace(
      'carillon_nats_stream_lag_messages',
      lags.sort((left, right) => right.value - left.value).slice(0, seriesMax),
    );
  }

  /** An earlier stream's consumer stays until the new stream is readable, in case the edit was a mistake. */
  #isKept({ uid }: NatsJob): boolean {
    return Boolean(this.#jobs.get(uid)?.stream) && !this.#readable.has(uid);
  }

  #update(jobs: readonly NatsJob[], keepsReaders: boolean): void {
    const nowMs = this.#options.context.clock.monotonic();
    const before = this.#jobs;
    this.#jobs = new Map(jobs.map((job) => [job.uid, job]));
    for (const [key, { untilMs }] of this.#unused) if (untilMs <= nowMs) this.#unused.delete(key);
    const recorded = jobs.flatMap((job) => (job.stream === '' ? [] : { ...job, stream: job.cursorStream }));
    for (const job of [...before.values(), ...recorded])
      if (job.stream !== '' && job.stream !== this.#jobs.get(job.uid)?.stream)
        this.#unused.set(consumerKey(job), { job, untilMs: nowMs + CLEAN_UP_MS });
    for (const job of jobs) this.#unused.delete(consumerKey(job));
    this.#overlapsDueMs = 0;
    for (const [uid, job] of before) {
      const current = this.#jobs.get(uid);
      if (keepsReaders && job.modifiedIndex === current?.modifiedIndex && job.requests === current.requests) continue;
      this.#readable.delete(uid);
      this.#stopReader(uid);
      this.#failures.delete(uid);
    }
  }

  #stopReader(uid: string): void {
    this.#readers.get(uid)?.abort();
    this.#readers.delete(uid);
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
      const [source, { readStream }] = await Promise.all([this.#open(job), import('./nats-consumer.ts')]);
      const view = (await context.backend.jobs.get(name))?.job;
      if (view?.modifiedIndex !== modifiedIndex) return;
      const onReading = (problem: string | null): void => {
        if (!signal.aborted) this.#readable.add(uid);
        report(problem && shorten(problem, PROBLEM_LENGTH_MAX));
      };
      const history = this.#watch.historyOf(job);
      await readStream(source, { context, view, drops: this.#drops, signal, history, onReading });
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

  async #open({ uid, createdMs, stream }: NatsJob): Promise<NatsStream> {
    const { cluster, domain } = this.#options;
    const [connection, { NatsStream, managerOf }] = await Promise.all([
      this.#connection(),
      import('./nats-requests.ts'),
    ]);
    // The uid alone could be that of another job, in an earlier cluster with the same name.
    const consumer = `carillon-${cluster}-${uid}-${createdMs.toString(36)}`;
    return new NatsStream(connection, await managerOf(connection, domain), stream, consumer);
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
    const unused = [...this.#unused.values()].filter(({ job }) => !this.#isKept(job));
    await Promise.allSettled([
      this.#checkOverlaps(),
      ...unused.slice(0, NOTED_MAX).map(({ job, untilMs }) => this.#cleanUp(job, untilMs)),
    ]);
    this.#isMaintaining = false;
  }

  async #cleanUp(job: NatsJob, untilMs: number): Promise<void> {
    const { backend, clock } = this.#options.context;
    if (clock.monotonic() >= untilMs) this.#unused.delete(consumerKey(job));
    const stream = await this.#open(job);
    await backend.catchUp();
    const view = (await backend.jobs.get(job.name))?.job;
    // The job may have been edited again.
    const wanted = view?.uid === job.uid ? view.job.natsStream : '';
    if (wanted === job.stream || wanted !== (this.#jobs.get(job.uid)?.stream ?? '') || this.#isKept(job)) return;
    await stream.deleteConsumer();
    this.#unused.delete(consumerKey(job));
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
    if (changed.length === 0) return;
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
    return 'this NATS has no JetStream: set jetstream-url on the servers to the NATS that has the stream, and check jetstream-domain';
  return text.includes("'filter_subjects' requires") ? 'several nats_subjects need NATS 2.10 or later' : text;
}
