/**
 * The production code that turns webhook calls and NATS messages into runs, on the backend of a simulated server. HTTP and the NATS
 * connection are not simulated: calls and messages are handed over directly.
 */

import { type Msg, type NatsConnection, headers as natsHeaders, type SubscriptionOptions } from 'nats';
import type { Backend } from '../../../src/api/backend.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../../../src/api/request.ts';
import { JobSubjects } from '../../../src/api/transports/nats-subjects.ts';
import { DeliveryRecorder } from '../../../src/api/webhooks/delivery-recorder.ts';
import { WEBHOOK_HANDLERS } from '../../../src/api/webhooks/handlers.ts';
import { pauseOn } from '../../../src/base/clock.ts';
import { runningRanges } from '../../../src/jobs/runs/stream-ledger.ts';
import { type FedJob, StreamFeed, type StreamMessage } from '../../../src/streams/stream-feed.ts';

export type EventSourceOptions = Pick<ApiContext, 'backend' | 'clock' | 'log' | 'metrics' | 'makeRequestId'>;

export interface SimSubscription {
  readonly subject: string;
  readonly queue: string;
  /** `id`: the header `Nats-Msg-Id`. */
  readonly deliver: (subject: string, payload: string, id: string | undefined) => void;
}

export class SimEventSources {
  readonly subscriptions = new Set<SimSubscription>();
  readonly #context: ApiContext;
  readonly #subjects: JobSubjects;

  /** `subjects` replaces the backend's method, which reads the job index: that polls on the real clock. */
  constructor(parts: EventSourceOptions, subjects: Backend['jobs']['subjects']) {
    const backend = { ...parts.backend, jobs: { ...parts.backend.jobs, subjects } };
    this.#context = { ...parts, backend, deliveries: new DeliveryRecorder(parts) } as Partial<ApiContext> as ApiContext;
    this.#subjects = new JobSubjects(this.#context, 'carillon-sim');
    const connection = { isClosed: () => false, subscribe: this.#subscribe.bind(this) };
    this.#subjects.use(connection as unknown as NatsConnection);
  }

  /** Like a message, the call waits while the server's thread is blocked, and is lost if the server dies. */
  callHook(call: ApiRequest): Promise<ApiResponse> {
    return new Promise((resolve) => {
      this.#context.clock.after(0, () => resolve(WEBHOOK_HANDLERS.hook(this.#context, call)));
    });
  }

  async feed(view: FedJob, messages: readonly StreamMessage[], signal: AbortSignal): Promise<void> {
    await pauseOn(this.#context.clock, 0);
    const feed = new StreamFeed(this.#context, view, signal);
    await (runningRanges(view.streamLedger ?? null).length > 0 ? feed.runRequested(messages) : feed.add(messages));
  }

  /** Submits the messages that are still buffered. */
  close(): Promise<void> {
    return this.#subjects.close();
  }

  #subscribe(subject: string, { queue = '', callback }: SubscriptionOptions): object {
    const subscription: SimSubscription = {
      subject,
      queue,
      deliver: (sentTo, payload, id) => {
        const headers = natsHeaders();
        if (id !== undefined) headers.set('Nats-Msg-Id', id);
        const message: Partial<Msg> = { subject: sentTo, data: Buffer.from(payload), headers };
        this.#context.clock.after(0, () => {
          if (this.subscriptions.has(subscription)) callback?.(null, message as Msg);
        });
      },
    };
    this.subscriptions.add(subscription);
    return {
      isClosed: () => !this.subscriptions.has(subscription),
      drain: async () => void this.subscriptions.delete(subscription),
      unsubscribe: () => this.subscriptions.delete(subscription),
    };
  }
}
