/**
 * Buffers the NATS messages that trigger jobs until the cluster accepts them. Each job has a FIFO queue with one batch
 * in flight, so batches form only under load. Every message either starts a run or is counted as dropped.
 * When the buffer is full, the job that uses most of it gives way, so that one blocked job cannot lock out the others.
 *
 *   NATS ──► job's queue ──► batch ──► Raft log ──► response
 *                 ▲─── backpressure, no leader ──┘
 */

import { pauseOn, type Timer, withinTime } from '../../base/clock.ts';
import { CodedError, type ErrorCode, messageOf, noSuch } from '../../base/errors.ts';
import type { Job } from '../../jobs/job.ts';
import { PAYLOAD_BYTES_MAX } from '../../jobs/run.ts';
import { COMMAND_ITEMS_MAX } from '../../scheduler/state/model/command.ts';
import { overlapMessage } from '../../scheduler/state/runs/admission.ts';
import { problem, problemOf } from '../problem.ts';
import type { ApiContext, ApiResponse } from '../request.ts';
import {
  acceptedEvent,
  type EventOutcome,
  forgetUpload,
  type JobEvent,
  startByEvents,
} from '../runs/start-by-event.ts';

export interface JobMessage extends JobEvent {
  readonly subject: string;
  /** Empty if the publisher wants no response. */
  readonly reply: string;
  /** Checks the publisher's token again at submission: it may have been revoked, or the job may have changed. */
  readonly mayRun?: (job: Job) => boolean;
  /** Sends the response, for a message that arrived on another connection. */
  readonly respond?: (answer: ApiResponse) => void;
  /** For a message of a push consumer. Called once, when it leaves the buffer. */
  readonly onSettled?: (fate: MessageFate) => void;
}

/** `postponed`: another delivery of the message may succeed. */
export type MessageFate = 'accepted' | 'rejected' | 'postponed';

export interface BufferLimits {
  readonly messages: number;
  readonly bytes: number;
}

/** The buffer's capacity, shared by all jobs on this server. */
const LIMITS: BufferLimits = { messages: 200_000, bytes: 128 * 1024 * 1024 };
/** How long to retry during an outage. It must stay well below the ten minutes for which request IDs deduplicate. */
export const UNAVAILABLE_MS = 60_000;
export const RETRY_MS = 500;
export const SHUTDOWN_MS = 10_000;

/** The cluster is at capacity. Messages wait without a time limit. */
const BACKPRESSURE: ReadonlySet<ErrorCode> = new Set(['overloaded', 'mailbox-full', 'storage-low']);
/** The cluster does not respond. Messages wait for up to `UNAVAILABLE_MS`. */
const UNAVAILABLE: ReadonlySet<ErrorCode> = new Set([
  'no-leader',
  'not-leader',
  'outcome-unknown',
  'deadline',
  'thread-died',
  'stopped',
]);

const TEMPORARY: ReadonlySet<DropReason> = new Set(['buffer-full', 'unavailable', 'shutdown', 'disabled']);

/** One job's part of the buffer. */
interface Usage {
  bytes: number;
  /** The size of the batch that is being submitted. */
  inFlight: number;
}

interface Buffered {
  readonly message: JobMessage;
  readonly usage: Usage;
  readonly arrivedMs: number;
}

export class MessageBuffer {
  readonly #context: ApiContext;
  readonly #respond: (reply: string, answer: ApiResponse) => void;
  readonly #limits: BufferLimits;
  readonly #drops: Drops;
  /** By job name. A batch stays at the front of its queue while it is in flight. */
  readonly #queues = new Map<string, Buffered[]>();
  /** By job name, for the jobs that have a queue. */
  readonly #usage = new Map<string, Usage>();
  #messages = 0;
  #bytes = 0;
  #isClosed = false;
  #onEmpty: (() => void) | undefined;

  constructor(context: ApiContext, respond: (reply: string, answer: ApiResponse) => void, limits = LIMITS) {
    this.#context = context;
    this.#respond = respond;
    this.#limits = limits;
    this.#drops = new Drops(context);
    this.#showSize();
  }

  add(name: string, message: JobMessage): void {
    const bytes = bytesOf(message);
    if (this.#isClosed) return this.#drop(name, message, 'shutdown', STOPPED);
    while (this.#messages >= this.#limits.messages || this.#bytes + bytes > this.#limits.bytes)
      if (!this.#evictFor(name, bytes)) return this.#drop(name, message, 'buffer-full', FULL);
    const usage = this.#usage.get(name) ?? { bytes: 0, inFlight: 0 };
    this.#usage.set(name, usage);
    usage.bytes += bytes;
    this.#messages += 1;
    this.#bytes += bytes;
    const buffered = { message, usage, arrivedMs: this.#context.clock.monotonic() };
    const queue = this.#queues.get(name);
    if (queue === undefined) void this.#work(name, [buffered]);
    else queue.push(buffered);
  }

  /** Drops the newest message of the largest queue, if that is larger than this job's would be. */
  #evictFor(name: string, bytes: number): boolean {
    const isCountFull = this.#messages >= this.#limits.messages;
    const sizeOf = (job: string): number =>
      (isCountFull ? this.#queues.get(job)?.length : this.#usage.get(job)?.bytes) ?? 0;
    let largest = { job: name, size: sizeOf(name) + (isCountFull ? 1 : bytes) };
    for (const [job, queue] of this.#queues) {
      const size = sizeOf(job);
      if (size > largest.size && queue.length > (this.#usage.get(job)?.inFlight ?? 0)) largest = { job, size };
    }
    const evicted = largest.job === name ? undefined : this.#queues.get(largest.job)?.pop();
    if (evicted === undefined) return false;
    this.#release(evicted);
    this.#drop(largest.job, evicted.message, 'buffer-full', FULL);
    return true;
  }

  /** Submits what is buffered for up to `SHUTDOWN_MS`, and drops the rest. */
  async close(): Promise<void> {
    if (this.#queues.size > 0) {
      const empty = Promise.withResolvers<void>();
      this.#onEmpty = empty.resolve;
      await withinTime(this.#context.clock, SHUTDOWN_MS, empty.promise);
    }
    this.#isClosed = true;
    for (const [name, queue] of this.#queues)
      for (const { message } of this.#take(queue, queue.length)) this.#drop(name, message, 'shutdown', STOPPED);
    this.#drops.report();
  }

  async #work(name: string, queue: Buffered[]): Promise<void> {
    const { clock } = this.#context;
    this.#queues.set(name, queue);
    const usage = this.#usage.get(name) as Usage;
    let respondedMs = clock.monotonic();
    let isBlocked = false;
    while (queue.length > 0) {
      this.#showSize();
      // One message is enough to find out whether the cluster accepts runs again.
      const batch = queue.slice(0, isBlocked ? 1 : COMMAND_ITEMS_MAX).map(({ message }) => message);
      usage.inFlight = batch.length;
      const { job, outcomes } = await this.#submit(name, batch);
      usage.inFlight = 0;
      if (this.#isClosed) return;
      const errors = this.#settle(name, job, queue, outcomes);
      const outage = errors.find(({ code }) => UNAVAILABLE.has(code));
      if (outage === undefined) respondedMs = clock.monotonic();
      else if (clock.monotonic() - respondedMs >= UNAVAILABLE_MS) this.#expire(name, queue, outage);
      isBlocked = errors.length > 0;
      if (isBlocked && queue.length > 0) await pauseOn(clock, RETRY_MS);
    }
    this.#queues.delete(name);
    this.#usage.delete(name);
    this.#showSize();
    if (this.#queues.size === 0) this.#onEmpty?.();
  }

  /** Never rejects. Returns the outcomes of the first messages, at least one. */
  async #submit(name: string, batch: readonly JobMessage[]): Promise<{ job?: Job; outcomes: readonly EventOutcome[] }> {
    try {
      const job = (await this.#context.backend.jobs.toRun(name, false))?.job;
      if (job === undefined) throw new CodedError('not-found', noSuch('job', name));
      const allowed = batch.map(({ mayRun }) => mayRun?.(job) ?? true);
      const end = allowed.indexOf(!allowed[0]);
      const alike = end === -1 ? batch : batch.slice(0, end);
      if (allowed[0]) return { job, outcomes: await startByEvents(this.#context, job, alike) };
      const error = new CodedError('forbidden', `the publisher's token may no longer run job ${name}`);
      return { job, outcomes: alike.map(() => ({ type: 'failed', error })) };
    } catch (error) {
      return { outcomes: batch.map(() => ({ type: 'failed', error })) };
    }
  }

  /** Responds to messages with a final outcome. The others stay at the front of the queue; returns their errors. */
  #settle(name: string, job: Job | undefined, queue: Buffered[], outcomes: readonly EventOutcome[]): CodedError[] {
    const errors: CodedError[] = [];
    const kept: Buffered[] = [];
    for (const [place, buffered] of queue.splice(0, outcomes.length).entries()) {
      const outcome = outcomes[place] as EventOutcome;
      if (outcome.type === 'failed' && isTransient(outcome.error)) {
        errors.push(outcome.error);
        kept.push(buffered);
      } else {
        this.#release(buffered);
        this.#finish(name, job, buffered.message, outcome);
      }
    }
    if (kept.length > 0) queue.unshift(...kept);
    return errors;
  }

  #finish(name: string, job: Job | undefined, message: JobMessage, outcome: EventOutcome): void {
    if (outcome.type !== 'failed') {
      message.onSettled?.('accepted');
      return this.#reply(message, acceptedEvent(outcome));
    }
    const answer = problemOf(outcome.error, this.#context.log, 'a NATS message failed', { job: name });
    this.#drop(name, message, reasonOf(outcome.error, job, message), answer);
  }

  #expire(name: string, queue: Buffered[], { code, message: detail }: CodedError): void {
    const oldMs = this.#context.clock.monotonic() - UNAVAILABLE_MS;
    const young = queue.findIndex(({ arrivedMs }) => arrivedMs > oldMs);
    const answer = problem(code, detail);
    for (const { message } of this.#take(queue, young === -1 ? queue.length : young))
      this.#drop(name, message, 'unavailable', answer);
  }

  #take(queue: Buffered[], count: number): readonly Buffered[] {
    const taken = queue.splice(0, count);
    for (const buffered of taken) this.#release(buffered);
    return taken;
  }

  #release({ message, usage }: Buffered): void {
    forgetUpload(this.#context, message);
    usage.bytes -= bytesOf(message);
    this.#messages -= 1;
    this.#bytes -= bytesOf(message);
  }

  #drop(job: string, message: JobMessage, reason: DropReason, answer: ApiResponse): void {
    const { code, detail } = answer.body as { readonly code: ErrorCode; readonly detail: string };
    // A conflict is a quarantine or a restore.
    const isTemporary = TEMPORARY.has(reason) || (reason === 'refused' && (code === 'conflict' || code === 'internal'));
    message.onSettled?.(isTemporary ? 'postponed' : 'rejected');
    this.#drops.add({ job, reason, subject: message.subject, error: detail });
    this.#reply(message, answer);
  }

  #reply({ reply, respond }: JobMessage, answer: ApiResponse): void {
    if (reply === '') return;
    if (respond === undefined) this.#respond(reply, answer);
    else respond(answer);
  }

  #showSize(): void {
    this.#context.metrics.gauge('carillon_nats_messages_buffered', this.#messages);
  }
}

const FULL = problem('overloaded', 'the NATS message buffer of this server is full: publish the message again later');
const STOPPED = problem(
  'stopped',
  'the server stopped before the run was confirmed: publish the message again with the same Nats-Msg-Id',
);

function bytesOf({ body, subject, reply, requestId, headers = {} }: JobMessage): number {
  const headerBytes = Object.entries(headers).reduce((sum, [name, value]) => sum + name.length + value.length, 0);
  return headerBytes + body.byteLength + subject.length + reply.length + requestId.length;
}

function isTransient(error: unknown): error is CodedError {
  return error instanceof CodedError && (BACKPRESSURE.has(error.code) || UNAVAILABLE.has(error.code));
}

function reasonOf(error: unknown, job: Job | undefined, { body }: JobMessage): DropReason {
  const code = error instanceof CodedError ? error.code : 'internal';
  if (code === 'too-large' || (code === 'invalid' && body.byteLength > PAYLOAD_BYTES_MAX)) return 'too-large';
  if (code === 'invalid') return 'invalid';
  if (code === 'not-found' && job?.disabled === true) return 'disabled';
  return job !== undefined && messageOf(error) === overlapMessage(job) ? 'overlap' : 'refused';
}

const DROP_REASONS = [
  'buffer-full',
  'too-large',
  'invalid',
  'refused',
  'unavailable',
  'shutdown',
  'overlap',
  'disabled',
] as const;
export type DropReason = (typeof DROP_REASONS)[number];

type DropsContext = Pick<ApiContext, 'clock' | 'log' | 'metrics'>;

const DROPS_METRIC = 'carillon_nats_messages_dropped_total';
/** Drops come in bursts, so the log gets one line per job and reason in this period. */
export const REPORT_MS = 10_000;

interface Tally {
  readonly job: string;
  readonly reason: DropReason;
  /** From the first dropped message, as is `error`. */
  readonly subject: string;
  readonly error: string;
  count: number;
}

/** Counts and logs the messages on job subjects that started no run. */
export class Drops {
  readonly #context: DropsContext;
  readonly #tallies = new Map<string, Tally>();
  #timer: Timer | undefined;

  constructor(context: DropsContext) {
    this.#context = context;
    // Initialise to 0 so that `increase()` sees the first drop.
    for (const reason of DROP_REASONS) context.metrics.count(DROPS_METRIC, { reason }, 0);
  }

  add(drop: Omit<Tally, 'count'>): void {
    const { job, reason } = drop;
    this.#context.metrics.count(DROPS_METRIC, { reason });
    const key = `${reason} ${job}`;
    const tally = this.#tallies.get(key) ?? { ...drop, count: 0 };
    tally.count += 1;
    this.#tallies.set(key, tally);
    this.#timer ??= this.#context.clock.after(REPORT_MS, () => this.report());
  }

  report(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const tally of this.#tallies.values()) this.#context.log.warn('NATS messages were dropped', { ...tally });
    this.#tallies.clear();
  }
}
