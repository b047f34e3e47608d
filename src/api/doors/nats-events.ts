/**
 * Events over NATS: one message each, to the subject that the client has named for the answer, and an empty one at the end. The
 * header `Carillon-Event` says where to go on after it. Nobody tells who has stopped listening, so each message names a subject
 * for an answer: NATS itself answers there when nobody has heard it.
 *
 * That fails for a client that makes a plain request: its library keeps one subscription, `_INBOX.x.*`, for the answers to all
 * requests, and drops what comes later. Such a subscription hears the subject beside the reply too, so the server asks there
 * first. If that is heard, events without an end stop after a minute, and a client that still listens asks again.
 */
import type { ServiceMsg } from '@nats-io/services';
import { headers as createHeaders, createInbox, type NatsConnection, nuid } from 'nats';
import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/time.ts';
import type { Answer, AnswerEvent } from '../call.ts';
import { writeJson } from '../json-text.ts';
import { limitHeader } from './header-limit.ts';

export const EVENT_HEADER = 'Carillon-Event';
/** How NATS says that nobody hears a subject. */
export const NOBODY = 503;

/** The default of NATS. */
const PAYLOAD_BYTES = 1024 * 1024;
/** More than those of an event: its id names up to 100 places. */
const HEADERS_BYTES = 4 * 1024;
/** In silence, so that clients wait on. */
const STILL_HERE = '{"type":"waiting"}';
/** For events without an end, if nobody can tell whether the client still listens. */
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

  /** Rejects where the events fail. */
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
        // The client listens to this reply alone, so its end will show.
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
          const detail = `an event is larger than the ${bytesMax} bytes that NATS carries: raise its max_payload, or ask by HTTP`;
          throw new CodedError('too-large', detail);
        }
        connection.publish(reply, text, { reply: inbox + HERE, headers });
        // NATS has it: whatever the client does with it, nothing gathers here.
        await connection.flush();
      }
      if (isHeard) connection.publish(reply, '');
    } finally {
      unsure?.cancel();
      this.#open.delete(request);
      answers.unsubscribe();
    }
  }

  /** Gives the requests whose events end before their time. */
  close(): readonly ServiceMsg[] {
    const requests = [...this.#open.keys()];
    for (const stop of this.#open.values()) stop();
    return requests;
  }
}
