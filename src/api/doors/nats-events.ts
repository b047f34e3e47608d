/**
 * Event streams over NATS: one message per event on the client's reply subject, then an empty message. The
 * `Carillon-Event` header holds the resume cursor. Each message has its own reply subject, where NATS reports "no
 * responders" once the client has gone.
 *
 * That fails for a client that uses a plain request, whose library keeps one wildcard subscription, `_INBOX.x.*`, and
 * discards later messages. So the server first probes a sibling of the reply subject. If the probe is received, an
 * endless stream stops after a minute, and a client that is still listening reconnects.
 */
import type { ServiceMsg } from '@nats-io/services';
import { headers as createHeaders, createInbox, type NatsConnection, nuid } from 'nats';
import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/time.ts';
import type { Answer, AnswerEvent } from '../call.ts';
import { writeJson } from '../json-text.ts';
import { limitHeader } from './header-limit.ts';

export const EVENT_HEADER = 'Carillon-Event';
/** The NATS "no responders" status. */
export const NOBODY = 503;

/** The default `max_payload` of NATS. */
const PAYLOAD_BYTES = 1024 * 1024;
/** Space reserved for an event's headers, whose ID holds up to 100 offsets. */
const HEADERS_BYTES = 4 * 1024;
/** Heartbeat, which keeps clients from timing out. */
const STILL_HERE = '{"type":"waiting"}';
/** Lifetime of an endless stream if a client disconnect cannot be detected. */
export const UNSURE_MS = 60_000;

const BESIDE = '.beside';
const HERE = '.here';

type Told = Pick<Answer, 'isEndless' | 'headers'> & { readonly events: AsyncGenerator<AnswerEvent> };

export class NatsEvents {
  readonly #clock: Clock;
  readonly #open = new Map<ServiceMsg, () => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects if the event stream fails. */
  async send(connection: NatsConnection, request: ServiceMsg, answer: Told): Promise<void> {
    const { events, isEndless = false } = answer;
    const { reply } = request;
    if (reply === undefined || reply === '') return;
    let isHeard = true;
    const end = (): void => void events.return(undefined).catch(() => {});
    const stop = (): void => {
      isHeard = false;
      end();
    };
    this.#open.set(request, stop);
    const unsure = isEndless ? this.#clock.after(UNSURE_MS, end) : undefined;
    const inbox = createInbox();
    const answers = connection.subscribe(`${inbox}.*`, {
      callback: (error, message) => {
        if (error === null && message.headers?.code !== NOBODY) return;
        // No wildcard subscription, so a disconnect will be detected.
        if (error === null && message.subject.endsWith(BESIDE)) unsure?.cancel();
        else stop();
      },
    });
    if (isEndless) connection.publish(reply.replace(/[^.]*$/, nuid.next()), '', { reply: inbox + BESIDE });
    // As over HTTP, the response headers come once, at the start.
    const unsent = Object.entries(answer.headers);
    try {
      for await (const told of events) {
        if (!isHeard) break;
        const headers = createHeaders();
        for (const [name, value] of unsent.splice(0)) headers.set(name, limitHeader(value));
        if (told !== null && told.id !== '') headers.set(EVENT_HEADER, told.id);
        const text = told === null ? STILL_HERE : writeJson(told.event);
        const bytesMax = connection.info?.max_payload ?? PAYLOAD_BYTES;
        // The id is a cursor that grows with the number of attempts, and cannot be truncated.
        if (Buffer.byteLength(text) + (told?.id.length ?? 0) + HEADERS_BYTES > bytesMax) {
          const detail = `an event exceeds the NATS message limit of ${bytesMax} bytes: raise max_payload, or use HTTP`;
          throw new CodedError('too-large', detail);
        }
        connection.publish(reply, text, { reply: inbox + HERE, headers });
        // Wait until NATS has the message, so that nothing accumulates here.
        await connection.flush();
      }
      if (isHeard) connection.publish(reply, '');
    } finally {
      unsure?.cancel();
      this.#open.delete(request);
      answers.unsubscribe();
    }
  }

  /** Stops all streams and returns their requests. */
  close(): readonly ServiceMsg[] {
    const requests = [...this.#open.keys()];
    for (const stop of this.#open.values()) stop();
    return requests;
  }
}
