/**
 * Event streams over NATS: one message per event on the client's reply subject, then an empty message. The
 * `Carillon-Event` header holds the resume cursor. Each message asks for a reply, so that NATS reports "no responders"
 * once the client has gone.
 *
 * This fails if the client sent a plain request, because its library keeps a wildcard subscription (`_INBOX.x.*`) open
 * and discards later messages. To detect that, the server first publishes to another subject under the same prefix. If
 * that has a subscriber, an endless stream is closed after a minute; a client that is still listening reconnects.
 */
import { headers as createHeaders, createInbox, type Msg, type NatsConnection, nuid } from 'nats';
import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { writeJson } from '../json.ts';
import type { ApiResponse, StreamEvent } from '../request.ts';
import { limitHeader } from './header-limit.ts';
import { withoutLargeResult } from './truncate-response.ts';

export const EVENT_HEADER = 'Carillon-Event';
/** The NATS "no responders" status. */
export const NO_RESPONDERS = 503;

/** The default `max_payload` of NATS. */
const PAYLOAD_BYTES = 1024 * 1024;
/** Space reserved for an event's headers, whose ID holds up to 100 offsets. */
const HEADERS_BYTES = 4 * 1024;
/** Sent as a heartbeat, which keeps clients from timing out. */
const HEARTBEAT = '{"type":"waiting"}';
/** Lifetime of an endless stream if a client disconnect cannot be detected. */
export const UNMONITORED_STREAM_MS = 60_000;

const PROBE_SUFFIX = '.beside';
const EVENT_SUFFIX = '.here';

export interface NatsRequest extends Pick<Msg, 'subject' | 'data' | 'respond'> {
  readonly reply?: Msg['reply'];
  readonly headers?: Msg['headers'];
}

type StreamResponse = Pick<ApiResponse, 'isEndless' | 'headers'> & { readonly events: AsyncGenerator<StreamEvent> };

export class NatsEvents {
  readonly #clock: Clock;
  readonly #open = new Map<NatsRequest, () => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects if the event stream fails. */
  async send(connection: NatsConnection, request: NatsRequest, answer: StreamResponse): Promise<void> {
    const { events, isEndless = false } = answer;
    const { reply } = request;
    if (reply === undefined || reply === '') return;
    let hasSubscriber = true;
    const end = (): void => void events.return(undefined).catch(() => {});
    const stop = (): void => {
      hasSubscriber = false;
      end();
    };
    this.#open.set(request, stop);
    const expiry = isEndless ? this.#clock.after(UNMONITORED_STREAM_MS, end) : undefined;
    const inbox = createInbox();
    const answers = connection.subscribe(`${inbox}.*`, {
      callback: (error, message) => {
        if (error === null && message.headers?.code !== NO_RESPONDERS) return;
        // The probe found no subscriber, so the client has no wildcard subscription and a disconnect will be detected.
        if (error === null && message.subject.endsWith(PROBE_SUFFIX)) expiry?.cancel();
        else stop();
      },
    });
    if (isEndless) connection.publish(reply.replace(/[^.]*$/, nuid.next()), '', { reply: inbox + PROBE_SUFFIX });
    // As over HTTP, the response headers come once, at the start.
    const unsent = Object.entries(answer.headers);
    try {
      for await (const item of events) {
        if (!hasSubscriber) break;
        const headers = createHeaders();
        for (const [name, value] of unsent.splice(0)) headers.set(name, limitHeader(value));
        if (item !== null && item.id !== '') headers.set(EVENT_HEADER, item.id);
        const bytesMax = connection.info?.max_payload ?? PAYLOAD_BYTES;
        // The id is a cursor that grows with the number of attempts, and cannot be truncated.
        const fits = (json: string) => Buffer.byteLength(json) + (item?.id.length ?? 0) + HEADERS_BYTES <= bytesMax;
        const whole = item === null ? HEARTBEAT : writeJson(item.event);
        const text = item === null || fits(whole) ? whole : writeJson(withoutLargeResult({ ...item.event }));
        if (!fits(text)) {
          const detail = `an event exceeds the NATS message limit of ${bytesMax} bytes: raise max_payload, or use HTTP`;
          throw new CodedError('too-large', detail);
        }
        connection.publish(reply, text, { reply: inbox + EVENT_SUFFIX, headers });
        // Wait until NATS has the message, so that nothing accumulates here.
        await connection.flush();
      }
      if (hasSubscriber) connection.publish(reply, '');
    } finally {
      expiry?.cancel();
      this.#open.delete(request);
      answers.unsubscribe();
    }
  }

  /** Stops all streams and returns their requests. */
  close(): readonly NatsRequest[] {
    const requests = [...this.#open.keys()];
    for (const stop of this.#open.values()) stop();
    return requests;
  }
}
