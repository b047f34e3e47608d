/**
 * Subscribes to the jobs' `nats_subjects` and starts a run for each message. All servers share a queue group, so each
 * message reaches one of them. Subscriptions are updated whenever a job with subjects changes.
 */
import type { Msg, NatsConnection, Subscription } from 'nats';
import { withinTime } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import { subjectsOverlap } from '../../jobs/subjects.ts';
import { shorten, writeJson } from '../json.ts';
import type { ApiContext, ApiResponse } from '../request.ts';
import { type JobMessage, MessageBuffer, type MessageFate } from './nats-buffer.ts';
import { jobMessageOf, pushedMessageOf } from './nats-message.ts';
import { responseHeaders } from './nats-requests.ts';

const RETRY_MS = 500;
const LINES_PER_MINUTE = 6;
const DRAIN_MS = 500;
const DISCONNECTS = 'carillon_nats_subject_disconnects_total';

export class JobSubjects {
  readonly #context: ApiContext;
  readonly #queue: string;
  readonly #log: Log;
  #jobs: ReadonlyMap<string, readonly string[]> = new Map();
  /** Sorted, so that all servers agree on the order. */
  readonly #subjectsOfJob = new Map<string, readonly string[]>();
  /** The buffered messages of push consumers. */
  readonly #pushed = new Set<string>();
  readonly #subscriptions = new Map<string, Subscription>();
  #connection: NatsConnection | null = null;
  #stopListening: (() => void) | null = null;
  #index = 0;
  #reading: Promise<void> = Promise.resolve();
  readonly #buffer: MessageBuffer;
  /** The connection for responses. It is kept after `use(null)`, so that buffered messages are still answered. */
  #responding: NatsConnection | null = null;
  #drained: Promise<unknown> = Promise.resolve();

  constructor(context: ApiContext, queue: string) {
    this.#context = context;
    this.#queue = queue;
    this.#log = rateLimited(context.log, context.clock, LINES_PER_MINUTE);
    this.#buffer = new MessageBuffer(context, (reply, answer) => this.#respond(reply, answer));
    context.metrics.count(DISCONNECTS, {}, 0);
  }

  /** Null stops consuming messages. */
  use(connection: NatsConnection | null): void {
    if (this.#connection !== connection) {
      // Unlike `unsubscribe`, this still delivers the messages that NATS has already sent.
      const draining = [...this.#subscriptions.values()].map((subscription) => subscription.drain());
      this.#drained = Promise.allSettled(draining);
      this.#subscriptions.clear();
    }
    this.#connection = connection;
    if (connection === null) {
      this.#stopListening?.();
      this.#stopListening = null;
      return;
    }
    this.#responding = connection;
    // Check on every change: after a snapshot, the new state is readable only a moment after its notification.
    this.#stopListening ??= this.#context.backend.listen(() => {
      if (this.#context.backend.jobs.subjectsIndex() !== this.#index) this.#read();
    });
    this.#subscribe();
  }

  /** Reports possible message loss: NATS discards what it had queued for a lost connection, without saying how much. */
  noteDisconnect(): void {
    if (this.#subscriptions.size === 0) return;
    this.#context.metrics.count(DISCONNECTS);
    this.#log.warn('disconnected from NATS: messages on job subjects may have been lost');
  }

  /** Unsubscribes, and settles all buffered messages. */
  async close(): Promise<void> {
    this.use(null);
    await withinTime(this.#context.clock, DRAIN_MS, this.#drained);
    await this.#buffer.close();
  }

  /** Takes a message that another subscriber has received. */
  add(job: string, message: JobMessage): void {
    // Each job needs its own object, by which `startByEvents` finds its upload.
    this.#buffer.add(job, { ...message });
  }

  /** Updates the subscriptions without waiting for a change notification. */
  refresh(): Promise<void> {
    this.#read();
    return this.#reading;
  }

  /** Reads are serialised; the next one picks up whatever this one missed. */
  #read(): void {
    this.#reading = this.#reading.then(async () => {
      const { backend, clock } = this.#context;
      try {
        const index = backend.jobs.subjectsIndex();
        if (index === this.#index) return;
        this.#jobs = index === 0 ? new Map() : await backend.jobs.subjects();
        this.#index = index;
        this.#subjectsOfJob.clear();
        for (const subject of [...this.#jobs.keys()].sort())
          for (const name of this.#jobs.get(subject) ?? [])
            this.#subjectsOfJob.set(name, [...(this.#subjectsOfJob.get(name) ?? []), subject]);
        this.#subscribe();
      } catch (error) {
        this.#log.warn('job subjects cannot be read yet', { error: messageOf(error) });
        clock.after(RETRY_MS, () => {
          if (this.#connection !== null) this.#read();
        });
      }
    });
  }

  #subscribe(): void {
    const connection = this.#connection;
    if (connection === null || connection.isClosed()) return;
    for (const [subject, subscription] of this.#subscriptions) {
      if (this.#jobs.has(subject) && !subscription.isClosed()) continue;
      subscription.unsubscribe();
      this.#subscriptions.delete(subject);
    }
    for (const subject of this.#jobs.keys()) {
      if (this.#subscriptions.has(subject)) continue;
      const callback = (error: Error | null, message: Msg): void => {
        if (error !== null) this.#log.warn(`NATS denied the subscription to ${subject}`, { error: error.message });
        else this.#receive(subject, message);
      };
      this.#subscriptions.set(subject, connection.subscribe(subject, { queue: this.#queueOf(subject), callback }));
    }
  }

  /** NATS delivers a message once per queue group, so wildcard subjects, which can overlap others, get their own. */
  #queueOf(subject: string): string {
    return /[*>]/.test(subject) ? `${this.#queue}-${sha256Hex(subject).slice(0, 16)}` : this.#queue;
  }

  #receive(subscribed: string, received: Msg): void {
    const names = this.#jobs.get(subscribed) ?? [];
    const pushed = pushedMessageOf(received.reply);
    const message = jobMessageOf(this.#context, received, pushed);
    if (pushed !== undefined)
      return this.#addPushed(names, message, `${subscribed} ${pushed.id}`, received.reply ?? '');
    for (const name of names) {
      // Each matching subscription gets a copy, perhaps on another server. Only the job's first one starts a run.
      const first = this.#subjectsOfJob.get(name)?.find((subject) => subjectsOverlap(subject, message.subject));
      if (first === undefined || first === subscribed || !subjectsOverlap(subscribed, message.subject))
        this.add(name, message);
    }
  }

  /** Acknowledges a push consumer's message once every job has settled it. NATS redelivers it until then. */
  #addPushed(names: readonly string[], message: JobMessage, key: string, ackSubject: string): void {
    if (names.length === 0 || this.#pushed.has(key)) return;
    this.#pushed.add(key);
    const fates: MessageFate[] = [];
    const onSettled = (fate: MessageFate): void => {
      if (fates.push(fate) < names.length) return;
      this.#pushed.delete(key);
      if (fates.includes('postponed') || this.#responding?.isClosed() !== false) return;
      this.#responding.publish(ackSubject, fates.includes('accepted') ? '+ACK' : '+TERM');
    };
    for (const name of names) this.#buffer.add(name, { ...message, onSettled });
  }

  /** Errors have the same headers as those of the API. */
  #respond(reply: string, answer: ApiResponse): void {
    try {
      this.#responding?.publish(reply, writeJson(answer.body), { headers: responseHeaders(answer) });
    } catch (error) {
      this.#log.warn('a response could not be sent', { reply: shorten(reply, 100), error: messageOf(error) });
    }
  }
}
