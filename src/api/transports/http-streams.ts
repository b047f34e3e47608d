/**
 * Long-running HTTP responses. Events are sent as server-sent events or plain text. For other slow responses, the
 * headers go out early and are followed by spaces, which JSON allows, until the body is ready: proxies time out after
 * 30 to 60 s of silence, and Node's `fetch` after five minutes.
 */

import { PassThrough, Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Clock, Timer } from '../../base/clock.ts';
import { EVENTS_TYPE } from '../http-constants.ts';
import { writeJson } from '../json.ts';
import type { ApiContext, ApiResponse, Query, StreamEvent } from '../request.ts';
import { gapText, OutputLines } from '../runs/output-text.ts';

const TEXT_TYPE = 'text/plain; charset=utf-8';
/** How long an event stream's client may stop reading. This is generous, since a stalled stream costs little. */
export const EVENTS_STALL_MS = 15 * 60_000;
/** Buffer per stream, in addition to the kernel's socket buffer. */
const BUFFER_BYTES = 16 * 1024;

/**
 * Some proxies keep a stream open after their client has left. So once half of the allowed change streams are in use,
 * streams older than this are closed. Clients that are still there reconnect.
 */
const EVENTS_MS = 60 * 60_000;

export class HttpEvents {
  readonly #context: Pick<ApiContext, 'clock' | 'listening'>;
  readonly #open = new Set<FastifyReply['raw']>();

  constructor(context: Pick<ApiContext, 'clock' | 'listening'>) {
    this.#context = context;
  }

  send(
    request: FastifyRequest,
    reply: FastifyReply,
    { events, isEndless = false }: Pick<ApiResponse, 'isEndless'> & { readonly events: AsyncGenerator<StreamEvent> },
    isText: boolean,
  ): FastifyReply {
    // The stream applies backpressure, and closes the generator when the client disconnects.
    const options = { objectMode: false, highWaterMark: BUFFER_BYTES };
    const lines = isText ? plainText(events) : eventLines(events);
    // A HEAD request would never consume the events, which can last for hours.
    const stream = Readable.from(request.method === 'HEAD' ? [] : lines, options);
    // Close the generator directly; the stream would do so only after the next event.
    const end = (): void => void events.return(undefined).catch(() => {});
    const { clock, listening } = this.#context;
    let timer: Timer | undefined;
    const endIfCrowded = (): void => {
      if (listening.count * 2 >= listening.countMax) end();
      else timer = clock.after(EVENTS_MS, endIfCrowded);
    };
    if (isEndless) timer = clock.after(EVENTS_MS, endIfCrowded);
    this.#open.add(reply.raw);
    reply.raw.once('close', () => {
      this.#open.delete(reply.raw);
      timer?.cancel();
      end();
    });
    const type = isText ? TEXT_TYPE : EVENTS_TYPE;
    return reply.headers({ 'Content-Type': type, 'Cache-Control': 'no-cache', 'X-Accel-Buffering': 'no' }).send(stream);
  }

  /** An error aborts the connection, so that a partial file is not mistaken for a complete one. */
  sendFile(request: FastifyRequest, reply: FastifyReply, bytes: AsyncGenerator<Uint8Array>): FastifyReply {
    this.#open.add(reply.raw);
    reply.raw.once('close', () => this.#open.delete(reply.raw));
    return reply.send(Readable.from(request.method === 'HEAD' ? [] : bytes, { objectMode: false }));
  }

  /** Aborts all streams; clients resume on another server. */
  close(): void {
    for (const response of this.#open) response.destroy();
  }
}

export function asksForEvents(request: FastifyRequest, query: Query): boolean {
  return query['follow'] === 'true' || (request.headers.accept ?? '').includes(EVENTS_TYPE);
}

async function* eventLines(events: AsyncGenerator<StreamEvent>): AsyncGenerator<string> {
  for await (const item of events) {
    if (item === null) yield ':\n\n';
    else
      yield `${item.id === '' ? '' : `id: ${item.id}\n`}event: ${item.event.type}\ndata: ${writeJson(item.event)}\n\n`;
  }
}

/** Maximum silence, with a margin below the 30 s timeout of some proxies. */
export const SILENCE_MS = 25_000;

/** Sends the status and headers now, then spaces until `text` resolves. `text` must not reject. */
export function sendWhenReady(clock: Clock, reply: FastifyReply, text: Promise<string>): FastifyReply {
  const body = new PassThrough();
  let timer: Timer | undefined;
  const sendSpace = (): void => {
    body.write(' ');
    timer = clock.after(SILENCE_MS, sendSpace);
  };
  sendSpace();
  // Also fires when the client disconnects.
  body.once('close', () => timer?.cancel());
  void text.then((last) => body.end(last));
  // Otherwise nginx would buffer the spaces.
  return reply.header('X-Accel-Buffering', 'no').send(body);
}

export async function* plainText(events: AsyncGenerator<StreamEvent>): AsyncGenerator<string> {
  let lines = new OutputLines(false);
  for await (const item of events) {
    const event = item?.event;
    if (event?.type === 'run') lines = new OutputLines(event.run.targets > 1);
    if (event?.type === 'output') yield lines.take(event);
    if (event?.type === 'gap') yield lines.take({ ...event, text: `carillon: ${gapText(event)}\n` });
    if (event?.type === 'execution-ended') yield lines.rest(event);
  }
}
